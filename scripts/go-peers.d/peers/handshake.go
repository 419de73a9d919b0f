package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"

	"capstan/gopeers/ssv"
)

const handshakeProtocol = "/ssv/info/0.0.1"

// The entries are an empty one, the network's domain, and metadata in JSON.
type nodeInfo struct{ Entries []string }

type metadata struct{ NodeVersion, ExecutionNode, ConsensusNode, Subnets string }

func (*nodeInfo) Domain() string                      { return "ssv" }
func (*nodeInfo) Codec() []byte                       { return []byte("ssv/nodeinfo") }
func (n *nodeInfo) MarshalRecord() ([]byte, error)    { return json.Marshal(n) }
func (n *nodeInfo) UnmarshalRecord(text []byte) error { return json.Unmarshal(text, n) }

func (p *plan) fork() ssv.Fork { return p.Chain.ForkOf(p.Chain.Slot()) }

func (p *plan) networkID() string { return fmt.Sprintf("0x%08x", p.Chain.Domains[p.fork()]) }

func (p *plan) sealedInfo() []byte {
	subnets, subnet := make([]byte, ssv.Subnets/8), p.Committee.Subnet(p.fork())
	subnets[subnet/8] |= 1 << (subnet % 8)
	about := must(json.Marshal(metadata{NodeVersion: "go-peers", Subnets: hex.EncodeToString(subnets)}))
	return must(must(record.Seal(&nodeInfo{[]string{"", p.networkID(), string(about)}}, keyOf(p.self))).Marshal())
}

func (p *plan) checkInfo(sealed []byte) error {
	var info nodeInfo
	var about metadata
	if _, err := record.ConsumeTypedEnvelope(sealed, &info); err != nil {
		return err
	}
	if len(info.Entries) < 3 || info.Entries[1] != p.networkID() {
		return fmt.Errorf("it is not of this network: %q", info.Entries)
	}
	if json.Unmarshal([]byte(info.Entries[2]), &about) != nil || len(about.Subnets) != ssv.Subnets/4 {
		return errors.New("it names no subnets")
	}
	return nil
}

func (h *peerHost) beginHandshake(id peer.ID) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(context.Background(), "handshake"), requestTimeout)
	defer cancel()
	stream, err := h.NewStream(ctx, id, handshakeProtocol)
	if err == nil {
		defer stream.Close()
		stream.Write(h.sealedInfo())
		stream.CloseWrite()
		err = h.readInfo(stream)
	}
	h.endHandshake(id, err)
}

func (h *peerHost) answerHandshake(stream network.Stream) {
	defer stream.Close()
	err := h.readInfo(stream)
	stream.Write(h.sealedInfo())
	h.endHandshake(stream.Conn().RemotePeer(), err)
}

func (h *peerHost) readInfo(stream network.Stream) error {
	stream.SetDeadline(time.Now().Add(requestTimeout))
	sealed, err := io.ReadAll(stream)
	if err != nil {
		return err
	}
	return h.checkInfo(sealed)
}

func (h *peerHost) endHandshake(id peer.ID, err error) {
	if err != nil {
		h.lost(id, "handshake: "+err.Error())
		h.Network().ClosePeer(id)
	}
}

func (p *plan) lost(id peer.ID, what string) { tell("lost", fields{"peer": p.name(id), "what": what}) }
