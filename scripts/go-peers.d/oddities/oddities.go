// Package oddities has the odd encodings that Go peers pass on. Each can be applied to any valid message.
package oddities

import (
	_ "embed"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

//go:embed oddities.txt
var table string

// Verdict is what a Go peer with ssv's settings does with a message whose data is valid.
type Verdict string

const (
	// Relayed under the id of its data.
	Relayed Verdict = "relayed"
	// Nameless is relayed under the one id of all messages without a readable author, and so once in 385 s. Glamsterdam ends that.
	Nameless Verdict = "nameless"
	// Penalised for its signature.
	Penalised Verdict = "penalised"
	// Refused together with the sender's stream.
	Refused Verdict = "refused"
)

// Passes says whether the message goes on to other peers.
func (v Verdict) Passes() bool { return v == Relayed || v == Nameless }

// Oddity is a line of oddities.txt.
type Oddity struct {
	Name string
	// Kind is "message" if the line has the bytes of a message, and "rpc" if those of a whole RPC.
	Kind        string
	Ssv, Newest Verdict
	// Hex, HEX*TIMES, or one of {from}, {data}, {topic} and a plain {message}, each behind its length.
	words []string
}

// All gives the oddities in the order of the file.
func All() (all []Oddity) {
	for line := range strings.Lines(table) {
		if w := strings.Fields(line); len(w) > 0 && w[0] != "#" {
			all = append(all, Oddity{w[0], w[1], Verdict(w[2]), Verdict(w[3]), w[4:]})
		}
	}
	return all
}

// Verdict is that of the version in this build.
func (o Oddity) Verdict() Verdict {
	if isNewest {
		return o.Newest
	}
	return o.Ssv
}

// RPC gives an RPC with this message in the odd encoding, without the length that precedes it on a stream.
func (o Oddity) RPC(from, data []byte, topic string) (rpc []byte) {
	values := map[string][]byte{"{from}": from, "{data}": data, "{topic}": []byte(topic)}
	values["{message}"] = slices.Concat([]byte{0x0a}, sized(from), []byte{0x12}, sized(data), []byte{0x22}, sized([]byte(topic)))
	for _, word := range o.words {
		if value, ok := values[word]; ok {
			rpc = append(rpc, sized(value)...)
			continue
		}
		digits, factor, _ := strings.Cut(word, "*")
		times, _ := strconv.Atoi(factor)
		piece, err := hex.DecodeString(digits)
		if err != nil {
			panic(o.Name + ": " + err.Error())
		}
		rpc = append(rpc, slices.Repeat(piece, max(times, 1))...)
	}
	if o.Kind == "message" {
		return append([]byte{0x12}, sized(rpc)...)
	}
	return rpc
}

func sized(value []byte) []byte {
	return append(binary.AppendUvarint(nil, uint64(len(value))), value...)
}
