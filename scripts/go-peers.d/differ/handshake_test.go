package differ

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/record"
)

// What ssv 2.5.2 and Capstan read of a handshake at most.
const maxEnvelopeBytes = 8192

// A peer's description, by the rules of ssv's network/records.
type nodeInfo struct {
	network  string
	metadata struct{ NodeVersion, ExecutionNode, ConsensusNode, Subnets string }
}

func (*nodeInfo) Domain() string                 { return "ssv" }
func (*nodeInfo) Codec() []byte                  { return []byte("ssv/nodeinfo") }
func (*nodeInfo) MarshalRecord() ([]byte, error) { return nil, errors.ErrUnsupported }

func (info *nodeInfo) UnmarshalRecord(payload []byte) error {
	var outer struct{ Entries []string }
	if err := json.Unmarshal(payload, &outer); err != nil || len(outer.Entries) < 2 {
		return errors.New("no network")
	}
	info.network = outer.Entries[1]
	if len(outer.Entries) > 2 && (json.Unmarshal([]byte(outer.Entries[2]), &info.metadata) != nil || len(info.metadata.Subnets) != 32) {
		return errors.New("bad metadata")
	}
	return nil
}

func FuzzHandshake(f *testing.F) {
	f.Add(append([]byte{literal}, new(tape).payload()...))
	fuzz(f, func(input []byte) {
		if t := (&tape{input}); isLiteral(input) {
			compareHandshake(new(tape).envelope(input[1:]))
		} else {
			compareHandshake(t.envelope(t.payload()))
		}
	})
}

func compareHandshake(envelope []byte) {
	if len(envelope) > maxEnvelopeBytes {
		count("longer than either reads")
		return
	}
	ours := ask("handshake %x", envelope)
	theirs, err := readHandshake(envelope)
	if err != nil {
		count("refused by Go")
		return
	}
	count("accepted by Go")
	if len(ours) == 0 {
		defect("a peer is dropped for its handshake")
	} else if ours[0] != theirs {
		defect("a handshake is read differently")
	}
}

// Network, version and subnets, in the words of Capstan's answer.
func readHandshake(envelope []byte) (string, error) {
	info := new(nodeInfo)
	if _, err := record.ConsumeTypedEnvelope(envelope, info); err != nil {
		return "", err
	}
	subnets, err := hex.DecodeString(info.metadata.Subnets)
	if err != nil || len(subnets) != 16 {
		subnets = make([]byte, 16)
	}
	// The two put different numbers of replacement characters for what is no Unicode.
	plain := func(text string) string { return strings.ReplaceAll(text, "\ufffd", "") }
	return fmt.Sprintf("%x %x %x", plain(info.network), plain(info.metadata.NodeVersion), subnets), nil
}

func TestGoAcceptsTheKeptHandshakes(t *testing.T) {
	for line := range strings.Lines(string(must(os.ReadFile("handshakes.txt")))) {
		if w := strings.Fields(line); w[0] != "#" {
			if read, err := readHandshake(must(hex.DecodeString(w[2]))); read != strings.ReplaceAll(w[1], ",", " ") {
				t.Errorf("%s: Go reads %q, %v", w[0], read, err)
			}
		}
	}
}

var signers = sync.OnceValue(func() (all []crypto.PrivKey) {
	for _, kind := range []int{crypto.Secp256k1, crypto.Ed25519, crypto.ECDSA, crypto.RSA} {
		key, _, err := crypto.GenerateKeyPair(kind, 2048)
		all = append(all, must(key, err))
	}
	return all
})

func (t *tape) envelope(payload []byte) []byte {
	signer := mostly(t, 8, signers()[0], signers()[1:]...)
	kind := []byte(mostly(t, 16, "ssv/nodeinfo", "", "other"))
	var signed []byte
	for _, part := range [][]byte{[]byte(mostly(t, 64, "ssv", "other")), kind, payload} {
		signed = append(binary.AppendUvarint(signed, uint64(len(part))), part...)
	}
	key, signature := must(signer.GetPublic().Raw()), must(signer.Sign(signed))
	if signer.Type() == crypto.Secp256k1 {
		if t.oneIn(8) {
			// Uncompressed, or in the hybrid form, which also has the parity.
			first := oneOf(t, 4, key[0]+4)
			key = must(secp256k1.ParsePubKey(key)).SerializeUncompressed()
			key[0] = first
		}
		if t.oneIn(8) {
			// The other of the two values of s that fit.
			var pair struct{ R, S *big.Int }
			must(asn1.Unmarshal(signature, &pair))
			pair.S.Sub(secp256k1.Params().N, pair.S)
			signature = must(asn1.Marshal(pair))
		}
	}
	keyType := t.numberField(1, uint64(signer.Type())+mostly[uint64](t, 32, 0, 1<<32, 4))
	keys := [][]byte{t.bytesField(1, t.record(keyType, t.bytesField(2, key)))}
	if t.oneIn(16) {
		// Protobuf merges the two.
		keys = [][]byte{t.bytesField(1, keyType), t.bytesField(1, t.bytesField(2, key))}
	}
	return t.record(append(keys, t.bytesField(2, kind), t.bytesField(3, payload), t.bytesField(5, signature))...)
}

func (t *tape) payload() []byte {
	return []byte(t.object(func(string) string {
		entries := []string{t.text(""), t.text("0x00000402"), t.text(t.metadata())}
		for t.oneIn(8) {
			entries = append(entries, t.text("more"))
		}
		return mostly(t, 32, "["+strings.Join(entries[:mostly(t, 6, len(entries), 2, 1, 0)], ",")+"]", "null", "[null,null]", "[null,null,null]")
	}, "Entries"))
}

func (t *tape) metadata() string {
	return t.object(func(name string) string {
		if name != "Subnets" {
			return t.text("v1")
		}
		digits := hex.EncodeToString(t.take(16))
		return t.text(mostly(t, 6, digits, strings.ToUpper(digits), "0x"+digits[2:], "0x"+digits, digits[1:]+"g", digits[3:]+"\xff", ""))
	}, "NodeVersion", "ExecutionNode", "ConsensusNode", "Subnets")
}

// A JSON object with these members; at times one is missing, repeated or spelled otherwise, or there are others.
func (t *tape) object(value func(name string) string, names ...string) string {
	var members []string
	for _, name := range names {
		for range mostly(t, 6, 1, 2, 3, 0) {
			spelled := mostly(t, 6, name, strings.ToLower(name), strings.ToUpper(name), strings.ReplaceAll(name, "s", "\u017f"),
				strings.ReplaceAll(name, "e", `\u0065`), strings.ReplaceAll(name, "i", "\u0131"), name+" ")
			members = append(members, `"`+spelled+`"`+mostly(t, 16, ":", " :\t", "\r\n:")+value(name))
		}
	}
	for t.oneIn(6) {
		other := oneOf(t, "null", "1e999", "-0", "true", `{"Entries":1}`, t.text(""), strings.Repeat("[", 200)+strings.Repeat("]", 200))
		members = slices.Insert(members, t.below(len(members)+1), t.text("other")+":"+other)
	}
	return "{" + strings.Join(members, ",") + mostly(t, 32, "}", "} \n", ",}", "}}")
}

// A JSON string; at times with something odd at its end, or another value.
func (t *tape) text(content string) string {
	content = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\t", `\t`, "\r", `\r`, "\n", `\n`).Replace(content)
	end := mostly(t, 12, "", `\ud800`, `\udc00`, `\ud800\u0041`, `\ud800\ud800\udc00`, `\ud800\n`, `\ud83d\ude00`, `\u0000`, `\/`, "\xff", "\xed\xa0\x80", "\x7f", "\x01", " ")
	return mostly(t, 16, `"`+content+end+`"`, "null", "null", "null", "1", "[]")
}
