package main

import (
	"math"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"capstan/gopeers/ssv"
)

// The Go node's figures on the public networks. Scores decay by their epoch, so that no penalty fades within a run.
const (
	epoch            = 384 * time.Second
	seenFor          = 385 * time.Second
	meshDegree       = 8
	maxRPCSize       = 9_613_394
	maxSubscriptions = ssv.Subnets + 1
	// A second, on a topic of the main network.
	expectedMessages = 14
)

func (p *plan) messageID(m *pb.Message) string {
	if len(m.GetData()) == 0 {
		return "invalid:empty"
	}
	if p.Chain.HasGlamsterdam() {
		return ssv.TopicID(m.GetTopic(), m.GetData())
	}
	// Messages without an author share one id, so a Go node passes on one in 385 s. A forwarder acts as if that time were always over.
	if _, err := peer.IDFromBytes(m.GetFrom()); err != nil && p.Nodes[p.self].Role != "forwarder" {
		return "invalid:peer_id_error"
	}
	return ssv.DataID(m.GetData())
}

// decay is the factor that leaves a hundredth after so many epochs.
func decay(epochs float64) float64 { return math.Pow(0.01, 1/epochs) }

func scoreParams(topics ...string) *pubsub.PeerScoreParams {
	params := &pubsub.PeerScoreParams{
		Topics: map[string]*pubsub.TopicScoreParams{}, TopicScoreCap: 32.72,
		DecayInterval: epoch, DecayToZero: 0.01, RetainScore: 100 * epoch, SeenMsgTTL: seenFor,
		AppSpecificScore:            func(peer.ID) float64 { return 0 },
		IPColocationFactorThreshold: 10, IPColocationFactorWeight: -32.72,
		BehaviourPenaltyThreshold: 6, BehaviourPenaltyDecay: decay(10), BehaviourPenaltyWeight: -8.986961,
	}
	firstDeliveries := 2 * expectedMessages * epoch.Seconds() / meshDegree / (1 - decay(4))
	for _, topic := range topics {
		params.Topics[topic] = &pubsub.TopicScoreParams{
			TopicWeight:      4.0 / ssv.Subnets,
			TimeInMeshWeight: 10.0 / 300, TimeInMeshQuantum: 12 * time.Second, TimeInMeshCap: 300,
			FirstMessageDeliveriesWeight: 80 / firstDeliveries, FirstMessageDeliveriesDecay: decay(4), FirstMessageDeliveriesCap: firstDeliveries,
			InvalidMessageDeliveriesWeight: -1280, InvalidMessageDeliveriesDecay: decay(100),
		}
	}
	return params
}

func (p *plan) gossipOptions() []pubsub.Option {
	mesh := pubsub.DefaultGossipSubParams()
	mesh.D, mesh.Dlo, mesh.Dhi, mesh.HeartbeatInterval = meshDegree, 6, 12, 700*time.Millisecond
	mesh.HistoryLength, mesh.HistoryGossip, mesh.MaxIHaveLength, mesh.MaxIHaveMessages = 6, 4, 1500, 32
	var known []string
	for subnet := range ssv.Subnets {
		known = append(known, p.Chain.Topic(ssv.Alan, subnet), p.Chain.Topic(ssv.Boole, subnet))
	}
	return []pubsub.Option{
		pubsub.WithGossipSubParams(mesh),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithMessageIdFn(p.messageID),
		pubsub.WithMaxMessageSize(maxRPCSize),
		pubsub.WithSeenMessagesTTL(seenFor),
		pubsub.WithPeerOutboundQueueSize(512),
		pubsub.WithValidateQueueSize(512),
		pubsub.WithValidateThrottle(8192),
		pubsub.WithSubscriptionFilter(pubsub.WrapLimitSubscriptionFilter(pubsub.NewAllowlistSubscriptionFilter(known...), maxSubscriptions)),
		pubsub.WithPeerScore(scoreParams(p.topic(ssv.Alan), p.topic(ssv.Boole)), &pubsub.PeerScoreThresholds{
			GossipThreshold: -4000, PublishThreshold: -8000, GraylistThreshold: -16000, AcceptPXThreshold: 100, OpportunisticGraftThreshold: 5,
		}),
	}
}
