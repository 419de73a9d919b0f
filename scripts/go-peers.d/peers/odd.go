package main

import (
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"capstan/gopeers/oddities"
	"capstan/gopeers/ssv"
)

const (
	gossipProtocol = "/meshsub/1.2.0"
	// A prepare and a commit in each round that the clock allows a slot later.
	maxStepsInSlot = 16
	// The first byte of the first signature of a message.
	signatureAt = 20
)

// The odd peer is the operator Signer of a committee that shares the subnets of the one at work, and so can make valid messages that are new.
type oddPlan struct {
	Name      string
	Committee ssv.Committee
	Signer    uint64
	KeyFile   string
	// From slot From to slot To it goes through all oddities so many times. Then it sends one invalid message.
	From, To, Passes int64
}

// An oddity, and the neighbours that get it.
type errand struct {
	oddity oddities.Oddity
	route  string
	to     []string
}

// It has no router: it relays nothing, and writes its own bytes to gossip streams.
type oddPeer struct {
	*peerHost
	key     *rsa.PrivateKey
	streams sync.Map
}

func newOddPeer(h *peerHost) *oddPeer {
	block, _ := pem.Decode(must(os.ReadFile(h.Odd.KeyFile)))
	o := &oddPeer{peerHost: h, key: must(x509.ParsePKCS1PrivateKey(block.Bytes))}
	watchedHost{h.Host, h.plan}.SetStreamHandler(gossipProtocol, func(stream network.Stream) {
		io.Copy(io.Discard, stream)
		stream.Reset()
	})
	for _, name := range h.dialled() {
		go o.keepStream(name)
	}
	return o
}

func (o *oddPeer) keepStream(name string) {
	for ; ; time.Sleep(redialPause) {
		stream, err := o.NewStream(network.WithNoDial(context.Background(), "dialled elsewhere"), o.ids[name], gossipProtocol)
		if err != nil {
			continue
		}
		o.streams.Store(name, stream)
		// Nothing comes this way but the stream's end.
		io.Copy(io.Discard, stream)
		o.streams.Delete(name)
		stream.Reset()
		o.lost(o.ids[name], "outbound stream")
	}
}

func (o *oddPeer) neighbours(role string) []string {
	return slices.DeleteFunc(o.dialled(), func(name string) bool { return o.Nodes[name].Role != role })
}

// errands gives each oddity the longest way that it can take.
func (o *oddPeer) errands() (once, repeated []errand) {
	for _, oddity := range oddities.All() {
		throughCore := errand{oddity, "core", o.neighbours("core")}
		switch {
		case oddity.Kind == "rpc":
			repeated = append(repeated, errand{oddity, "operator", o.neighbours("operator")})
		case oddity.Ssv == oddities.Relayed && oddity.Newest == oddities.Relayed:
			repeated = append(repeated, throughCore)
		default:
			// In the core, one version would end the other's streams for it, or it would be taken for a duplicate.
			// Each forwarder gets a message of its own, which no other operator's plain copy can overtake.
			verdicts := map[string]oddities.Verdict{"ssv": oddity.Ssv, "newest": oddity.Newest}
			for _, name := range o.neighbours("forwarder") {
				if version := o.Nodes[name].Version; verdicts[version].Passes() {
					repeated = append(repeated, errand{oddity, "forwarder " + version, []string{name}})
				}
			}
			if len(once) == 0 && oddity.Ssv == oddities.Nameless && oddity.Newest == oddities.Nameless {
				once = append(once, throughCore)
			}
		}
	}
	return once, repeated
}

func (o *oddPeer) run() {
	once, repeated := o.errands()
	for _, e := range slices.Concat(once, repeated) {
		isNameless := e.oddity.Ssv == oddities.Nameless || e.oddity.Newest == oddities.Nameless
		tell("errand", fields{"oddity": e.oddity.Name, "route": e.route, "isNameless": isNameless})
	}
	all := slices.Concat(once, slices.Repeat(repeated, int(o.Odd.Passes)))
	slots, chain := o.Odd.To-o.Odd.From+1, o.Chain
	for n := range slots {
		slot, share := o.Odd.From+n, all[int64(len(all))*n/slots:int64(len(all))*(n+1)/slots]
		if len(share) > maxStepsInSlot {
			check(fmt.Errorf("%d oddities do not fit into a slot: give the scenario more slots or fewer passes", len(share)))
		}
		for step, e := range share {
			time.Sleep(time.Until(chain.Start(slot).Add(time.Duration(chain.SlotMillis) * time.Millisecond * time.Duration(step) / time.Duration(len(share)))))
			data, topic := o.sign(slot-1, uint64(step))
			written := o.write(e.to, e.oddity.RPC([]byte(o.ID()), data, topic))
			tell("odd", fields{"oddity": e.oddity.Name, "route": e.route, "tag": tagOf(data), "to": written})
		}
	}
	time.Sleep(time.Until(chain.Start(o.Odd.To + 1)))
	data, topic := o.sign(o.Odd.To, 0)
	data[signatureAt+1] ^= 1
	o.write(o.dialled(), field(2, slices.Concat(field(1, []byte(o.ID())), field(2, data), field(4, []byte(topic)))))
}

// sign gives the signer's step of this number in the consensus of a slot.
func (o *oddPeer) sign(slot int64, number uint64) (data []byte, topic string) {
	step := ssv.Step{Committee: o.Odd.Committee, Slot: slot, Kind: ssv.Prepare + number%2, Round: 1 + number/2, Signer: o.Odd.Signer}
	return must(o.Chain.Sign(step, o.key)), o.topic(o.Chain.ForkOf(slot))
}

// write gives the neighbours whose streams took the RPC.
func (o *oddPeer) write(to []string, rpc []byte) []string {
	written := []string{}
	for _, name := range to {
		if stream, ok := o.streams.Load(name); ok {
			if _, err := stream.(network.Stream).Write(sized(rpc)); err == nil {
				written = append(written, name)
			}
		}
	}
	return written
}

func sized(bytes []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(bytes))), bytes...)
}

func field(number byte, bytes []byte) []byte { return append([]byte{number<<3 | 2}, sized(bytes)...) }
