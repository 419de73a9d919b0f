package main

import (
	"slices"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"capstan/gopeers/line"
	"capstan/gopeers/ssv"
)

// watchedHost tells when a gossip stream that another peer opened ends; the library tells only of its own.
type watchedHost struct {
	host.Host
	plan *plan
}

func (w watchedHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	w.Host.SetStreamHandler(id, func(stream network.Stream) {
		handle(stream)
		w.plan.lost(stream.Conn().RemotePeer(), "inbound stream")
	})
}

// What a sample says of a neighbour. The counts are since this peer's start.
type neighbour struct {
	Score       float64 `json:"score"`
	Connections int     `json:"connections"`
	// On the topic of the current fork.
	IsSubscribed bool `json:"isSubscribed"`
	Received     int  `json:"received"`
	Sent         int  `json:"sent"`
	// Messages that it announced and was asked for, by their ids before Glamsterdam and from then on.
	RequestedByOldID int `json:"requestedByOldId"`
	RequestedByNewID int `json:"requestedByNewId"`
}

// watch is the router's tracer, for both versions of the library.
type watch struct {
	host       *peerHost
	lock       sync.Mutex
	neighbours map[peer.ID]*neighbour
	// Signatures in accepted messages, by fork and operator.
	signatures map[ssv.Fork]map[uint64]int
}

func newWatch(h *peerHost) *watch {
	return &watch{host: h, neighbours: map[peer.ID]*neighbour{}, signatures: map[ssv.Fork]map[uint64]int{ssv.Alan: {}, ssv.Boole: {}}}
}

func (w *watch) note(id peer.ID, change func(*neighbour)) {
	w.lock.Lock()
	defer w.lock.Unlock()
	if w.neighbours[id] == nil {
		w.neighbours[id] = &neighbour{}
	}
	change(w.neighbours[id])
}

func (w *watch) accepted(fork ssv.Fork, signers []uint64) {
	w.lock.Lock()
	defer w.lock.Unlock()
	for _, signer := range signers {
		w.signatures[fork][signer]++
	}
}

func (w *watch) sample(scores map[peer.ID]*pubsub.PeerScoreSnapshot, subscribed []peer.ID) {
	for id, snapshot := range scores {
		w.note(id, func(n *neighbour) { n.Score = snapshot.Score })
	}
	w.lock.Lock()
	defer w.lock.Unlock()
	named := map[string]*neighbour{}
	for id, n := range w.neighbours {
		n.Connections, n.IsSubscribed = len(w.host.Network().ConnsToPeer(id)), slices.Contains(subscribed, id)
		named[w.host.name(id)] = n
	}
	tell("sample", fields{"neighbours": named, "signatures": w.signatures, "lostSegments": line.Lost.Load()})
}

// follow writes down where a message of the odd peer goes.
func (w *watch) follow(kind string, id peer.ID, data []byte) {
	if m := ssv.Decode(data); m != nil && m.Signers[0] == w.host.Odd.Signer {
		tell(kind, fields{"peer": w.host.name(id), "tag": tagOf(data)})
	}
}

func (n *neighbour) count(sent *pubsub.RPC) {
	n.Sent += len(sent.GetPublish())
	for _, request := range sent.GetControl().GetIwant() {
		for _, id := range request.GetMessageIDs() {
			if len(id) == ssv.TopicIDSize {
				n.RequestedByNewID++
			} else {
				n.RequestedByOldID++
			}
		}
	}
}

func (w *watch) DeliverMessage(m *pubsub.Message) {
	w.note(m.ReceivedFrom, func(n *neighbour) { n.Received++ })
	w.follow("accepted", m.ReceivedFrom, m.GetData())
}

func (w *watch) DuplicateMessage(m *pubsub.Message) {
	w.note(m.ReceivedFrom, func(n *neighbour) { n.Received++ })
	if w.host.isOperator(m.ReceivedFrom) {
		w.follow("copy", m.ReceivedFrom, m.GetData())
	}
}

func (w *watch) SendRPC(rpc *pubsub.RPC, to peer.ID) {
	w.note(to, func(n *neighbour) { n.count(rpc) })
	if w.host.isOperator(to) {
		for _, m := range rpc.GetPublish() {
			w.follow("forwarded", to, m.GetData())
		}
	}
}

func (w *watch) RemovePeer(id peer.ID)             { w.host.lost(id, "outbound stream") }
func (w *watch) OnClosedOutboundStream(id peer.ID) { w.RemovePeer(id) }

func (*watch) AddPeer(peer.ID, protocol.ID)                         {}
func (*watch) OnNewOutboundStream(peer.ID, protocol.ID)             {}
func (*watch) Join(string)                                          {}
func (*watch) Leave(string)                                         {}
func (*watch) Graft(peer.ID, string)                                {}
func (*watch) Prune(peer.ID, string)                                {}
func (*watch) RecvRPC(*pubsub.RPC)                                  {}
func (*watch) ValidateMessage(*pubsub.Message)                      {}
func (*watch) RejectMessage(*pubsub.Message, string)                {}
func (*watch) ThrottlePeer(peer.ID)                                 {}
func (*watch) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
func (*watch) DropRPC(*pubsub.RPC, peer.ID)                         {}
func (*watch) UndeliverableMessage(*pubsub.Message)                 {}
