package main

import (
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"capstan/gopeers/ssv"
)

const samplePause = time.Second

// An honest peer: it validates and relays, and has no messages of its own.
type router struct {
	*plan
	gossip    *pubsub.PubSub
	validator ssv.Validator
	watch     *watch
}

func newRouter(h *peerHost) *router {
	r := &router{plan: h.plan, watch: newWatch(h), validator: ssv.Validator{Network: h.Chain, Committee: h.Committee, Keys: h.operatorKeys()}}
	started := make(chan struct{})
	sample := func(scores map[peer.ID]*pubsub.PeerScoreSnapshot) {
		<-started
		r.watch.sample(scores, r.gossip.ListPeers(r.topic(r.fork())))
	}
	options := append(h.gossipOptions(), pubsub.WithPeerScoreInspect(sample, samplePause), pubsub.WithRawTracer(r.watch))
	r.gossip = must(pubsub.NewGossipSub(context.Background(), watchedHost{h.Host, h.plan}, options...))
	close(started)
	return r
}

// followForks is on Boole's topic from an epoch before the fork, and on Alan's until its last messages are too old.
func (r *router) followForks() {
	network, leave := r.Chain, func() {}
	joining, leaving := network.Start(network.BooleSlot-network.SlotsPerEpoch), network.Start(network.BooleSlot+network.SlotsPerEpoch+2)
	if time.Now().Before(leaving) {
		leave = r.join(ssv.Alan)
	}
	time.Sleep(time.Until(joining))
	r.join(ssv.Boole)
	time.Sleep(time.Until(leaving))
	leave()
}

func (r *router) join(fork ssv.Fork) (leave func()) {
	check(r.gossip.RegisterTopicValidator(r.topic(fork), r.validate))
	return must(must(r.gossip.Join(r.topic(fork))).Relay())
}

func (r *router) validate(_ context.Context, from peer.ID, m *pubsub.Message) pubsub.ValidationResult {
	message, fork, refusal := r.validator.Validate(string(from), m.GetTopic(), m.GetData())
	if refusal == "" {
		r.watch.accepted(fork, message.Signers)
		return pubsub.ValidationAccept
	}
	tell("refused", fields{"peer": r.name(from), "why": refusal})
	if refusal.IsIgnored() {
		return pubsub.ValidationIgnore
	}
	return pubsub.ValidationReject
}
