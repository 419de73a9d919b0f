package differ

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio"

	"capstan/gopeers/oddities"
	"capstan/gopeers/ssv"
)

// The topic and the peers of node/services/network/src/gossip/router/probe.rs, and ssv's limit.
const (
	topic       = "ssv.v2.0"
	maxRPCBytes = 9_613_394
	namelessID  = "invalid:peer_id_error"
)

var own, forwarder, listener, stranger = peerID(1), peerID(2), peerID(3), peerID(4)

func peerID(n byte) []byte { return append([]byte{0x12, 32}, bytes.Repeat([]byte{n}, 32)...) }

// A side of the fork Glamsterdam, as the question that puts Capstan's router there.
type era string

const (
	beforeFork era = "hear"
	afterFork  era = "hear-glamsterdam"
)

// The id that ssv gives to a message with data (network/topics/msg_id.go).
func (e era) messageID(m *pb.Message) string {
	if e == afterFork {
		return ssv.TopicID(m.GetTopic(), m.GetData())
	}
	if _, err := peer.IDFromBytes(m.GetFrom()); err != nil {
		return namelessID
	}
	return ssv.DataID(m.GetData())
}

// Any data counts as valid, on both sides.
func isOurs(m *pb.Message) bool { return m.GetTopic() == topic && len(m.GetData()) > 0 }

func verdict(m *pb.Message) oddities.Verdict {
	switch {
	case m.Signature != nil:
		return oddities.Penalised
	case beforeFork.messageID(m) == namelessID:
		return oddities.Nameless
	default:
		return oddities.Relayed
	}
}

func TestTheOdditiesHaveGosVerdicts(t *testing.T) {
	for _, odd := range oddities.All() {
		got := []oddities.Verdict{oddities.Refused}
		if rpc, err := decode(odd.RPC(stranger, []byte("data"), topic)); err == nil {
			got = nil
			for _, m := range rpc.Publish {
				if isOurs(m) && string(m.Data) == "data" {
					got = append(got, verdict(m))
				}
			}
		}
		if !slices.Equal(got, []oddities.Verdict{odd.Verdict()}) || !(odd.Ssv.Passes() || odd.Newest.Passes()) {
			t.Errorf("%s: Go's verdict is %v, the file's %s", odd.Name, got, odd.Verdict())
		}
	}
}

func FuzzGossip(f *testing.F) {
	for _, odd := range oddities.All() {
		if rpc := odd.RPC(stranger, []byte("data"), topic); len(rpc) < 256 {
			f.Add(append([]byte{literal}, rpc...))
		}
	}
	fuzz(f, func(input []byte) {
		if isLiteral(input) {
			compareRPC(input[1:])
		} else {
			compareRPC((&tape{input}).rpc())
		}
	})
}

func compareRPC(raw []byte) {
	// Whatever a neighbour sends us, Go must take what we make of it.
	beforeFork.relayedMessages(beforeFork.hear(raw))
	afterFork.relayedMessages(afterFork.hear(raw))
	rpc, err := decode(raw)
	if err != nil {
		count("refused by Go")
		return
	}
	if !slices.Equal(ask("read %x", raw), parts(rpc)) {
		defect("an RPC is read differently")
	}
	passing := slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool { return !isOurs(m) || !verdict(m).Passes() })
	if len(passing) > 0 {
		count("passed on by Go")
		beforeFork.compareRelay(passing)
		afterFork.compareRelay(passing)
	}
}

// A Go peer forwards these messages to Capstan, which has another Go peer in its mesh.
func (e era) compareRelay(messages []*pb.Message) {
	heard := e.hear(must(encode(&pb.RPC{Publish: messages})))
	if slices.Contains(heard, "ended") {
		defect("a forwarder loses its stream")
		return
	}
	if slices.Contains(heard, "penalised") {
		defect("a forwarder loses score")
		return
	}
	relayed := e.relayedMessages(heard)
	for _, m := range messages {
		hasItsData := func(other *pb.Message) bool { return bytes.Equal(other.Data, m.Data) }
		copies := slices.DeleteFunc(slices.Clone(messages), func(other *pb.Message) bool { return !hasItsData(other) })
		named := slices.DeleteFunc(slices.Clone(copies), func(m *pb.Message) bool { return e.messageID(m) == namelessID })
		isListeners := slices.ContainsFunc(copies, func(m *pb.Message) bool { return bytes.Equal(m.From, listener) })
		taken := fmt.Sprintf("taken %x ", m.Data)
		at := slices.IndexFunc(heard, func(item string) bool { return strings.HasPrefix(item, taken) })
		switch isRelayed := slices.ContainsFunc(relayed, hasItsData); {
		case at < 0:
			defect("a message is not taken")
		case len(named) > 0 && heard[at] != taken+hex.EncodeToString([]byte(e.messageID(named[0]))):
			defect("a message has another id")
		case len(named) == 0 && isRelayed:
			// ssv validates it again under that id, and rejects a duplicate.
			defect("a message without a readable author is relayed under a second id")
		case len(named) == len(copies) && !isListeners && !isRelayed:
			defect("a message is not relayed")
		}
	}
}

func (e era) hear(rpc []byte) []string {
	return ask("%s %x", e, append(binary.AppendUvarint(nil, uint64(len(rpc))), rpc...))
}

// What the listener reads on Capstan's stream. None of it may cost Capstan anything.
func (e era) relayedMessages(heard []string) (all []*pb.Message) {
	stream := must(hex.DecodeString(strings.TrimPrefix(heard[0], "sent ")))
	for reader := msgio.NewVarintReaderSize(bytes.NewReader(stream), maxRPCBytes); ; {
		raw, err := reader.ReadMsg()
		if err == io.EOF {
			return all
		}
		rpc, undecodable := decode(raw)
		if err != nil || undecodable != nil {
			defect("we lose our stream at a Go peer")
			return all
		}
		for _, m := range rpc.Publish {
			if m.Signature != nil || bytes.Equal(m.From, listener) {
				defect("we lose score at a Go peer")
			} else if len(m.Data) > 0 && e.messageID(m) == namelessID {
				defect("we relay a message that Go knows by another id")
			}
			all = append(all, m)
		}
	}
}

// An RPC in the words and the order of Capstan's answer to `read`.
func parts(rpc *pb.RPC) (all []string) {
	add := func(form string, values ...any) { all = append(all, fmt.Sprintf(form, values...)) }
	ids := func(ids []string) (text string) {
		for _, id := range ids {
			// No message has any other.
			if len(id) == ssv.TopicIDSize || len(id) == 12 && id[8:] == "\x00\x00\x00\x00" {
				text += hex.EncodeToString([]byte(id))
			}
		}
		return text
	}
	control := rpc.GetControl()
	for _, one := range control.GetGraft() {
		add("graft %x", one.GetTopicID())
	}
	for _, one := range control.GetIdontwant() {
		add("idontwant %s", ids(one.MessageIDs))
	}
	for _, one := range control.GetIhave() {
		add("ihave %x %s", one.GetTopicID(), ids(one.MessageIDs))
	}
	for _, one := range control.GetIwant() {
		add("iwant %s", ids(one.MessageIDs))
	}
	for _, m := range rpc.Publish {
		_, err := peer.IDFromBytes(m.From)
		add("message %x %t %x %x %x %t", m.From, err == nil, m.Data, m.Seqno, m.GetTopic(), m.Signature != nil)
	}
	for _, one := range control.GetPrune() {
		add("prune %x %d", one.GetTopicID(), one.GetBackoff())
	}
	for _, one := range rpc.Subscriptions {
		add("subscription %x %t", one.GetTopicid(), one.GetSubscribe())
	}
	return all
}

func (t *tape) rpc() []byte {
	fields := [][]byte{t.bytesField(2, t.message())}
	for t.oneIn(3) {
		switch t.below(3) {
		case 0:
			fields = append(fields, t.bytesField(1, t.record(t.numberField(1, oneOf[uint64](t, 1, 0, 2, 1<<32)), t.topic(2))))
		case 1:
			fields = append(fields, t.bytesField(2, t.message()))
		default:
			fields = append(fields, t.bytesField(3, t.record(t.control(), t.control())))
		}
	}
	return t.record(fields...)
}

func (t *tape) topic(number uint64) []byte {
	return t.bytesField(number, []byte(mostly(t, 16, topic, "", "ssv.v2.1", topic+"\x00", "\xff\xfe")))
}

func (t *tape) message() []byte {
	fields := [][]byte{t.bytesField(1, t.author()), t.bytesField(2, append([]byte("data"), t.take(t.below(3))...)), t.topic(4)}
	for t.oneIn(3) {
		number := oneOf[uint64](t, 3, 3, 3, 6, 6, 1, 2, 4, 5)
		fields = slices.Insert(fields, t.below(len(fields)+1), t.bytesField(number, t.some()))
	}
	return t.record(fields...)
}

// A peer's id, or a multihash that is more or less one.
func (t *tape) author() []byte {
	if !t.oneIn(3) {
		return mostly(t, 4, stranger, own, forwarder, listener, nil)
	}
	number := func(n uint64) []byte {
		if t.oneIn(8) {
			// The same in its low 64 bits.
			return slices.Concat([]byte{byte(n) | 0x80}, bytes.Repeat([]byte{0x80}, oneOf(t, 8, 7, 0)), oneOf(t, []byte{2}, []byte{1}, []byte{0}))
		}
		return t.varint(n)
	}
	size := oneOf(t, 32, 0, 1, 37, 42, 43, 64, 65, 200)
	digest := bytes.Repeat([]byte{oneOf[byte](t, 4, 3)}, size+mostly(t, 16, 0, 1))
	return slices.Concat(number(oneOf[uint64](t, 0x12, 0, 0x11, 0xb220, 1<<62, 1<<63)), number(uint64(size)), digest)
}

func (t *tape) control() []byte {
	id := func(number uint64) []byte {
		return t.bytesField(number, mostly(t, 4, append(t.take(8), 0, 0, 0, 0), nil, []byte(namelessID), bytes.Repeat([]byte{0xff}, 12), bytes.Repeat([]byte{0xff}, ssv.TopicIDSize)))
	}
	switch kind := uint64(1 + t.below(6)); kind {
	case 1:
		return t.bytesField(kind, t.record(t.topic(1), id(2), id(2)))
	case 3:
		return t.bytesField(kind, t.record(t.topic(1)))
	case 4:
		exchanged := t.bytesField(2, t.record(t.bytesField(1, t.some())))
		return t.bytesField(kind, t.record(t.topic(1), exchanged, t.numberField(3, oneOf[uint64](t, 60, 0, 1<<64-1))))
	default:
		return t.bytesField(kind, t.record(id(1), id(1)))
	}
}
