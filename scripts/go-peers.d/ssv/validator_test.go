package ssv

import (
	"crypto/rand"
	"crypto/rsa"
	"slices"
	"testing"
	"time"
)

func TestVerdicts(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	const alan, boole = "ssv.v2.114", "/ssv/local/boole/11"
	network := Network{Name: "local", GenesisMillis: time.Now().UnixMilli(), SlotMillis: time.Hour.Milliseconds(), SlotsPerEpoch: 8,
		BooleSlot: 16, GlamsterdamSlot: 8, Domains: map[Fork]uint32{Alan: 0x402, Boole: 0x403}}
	neverForks := network
	neverForks.BooleSlot = 1000
	validator := Validator{Network: network, Committee: Committee{1, 2, 3, 4}, Keys: map[uint64]*rsa.PublicKey{1: &key.PublicKey}}
	sign := func(on Network, slot int64, round, signer uint64) []byte {
		data, err := on.Sign(Step{validator.Committee, slot, Prepare, round, signer}, key)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	good := sign(network, 15, 1, 1)
	for _, test := range []struct {
		forwarder, topic string
		data             []byte
		want             Refusal
	}{
		{"a", alan, good, ""},
		{"b", alan, good, ""},
		{"a", alan, good, "step repeated"},
		{"a", boole, sign(network, 16, 1, 1), ""},
		{"a", alan, sign(network, 17, 1, 1), WrongTopic},
		{"a", boole, sign(neverForks, 17, 1, 1), WrongDomain},
		{"a", alan, sign(network, 15, 1, 2), UnknownOperator},
		{"a", alan, sign(network, 15, 0, 1), "no such step"},
		{"c", alan, append(slices.Clone(good), 0), "prepare or commit with full data"},
	} {
		if _, _, got := validator.Validate(test.forwarder, test.topic, test.data); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
	for at := range good {
		changed := slices.Clone(good)
		changed[at] ^= 1
		for _, data := range [][]byte{changed, good[:at]} {
			if _, _, got := validator.Validate("d", alan, data); got == "" || got == "step repeated" {
				t.Errorf("a message that is changed or ends at byte %d passes", at)
			}
		}
	}
	for _, want := range []Refusal{RepeatedAtFork, "step repeated"} {
		validator.Network.GlamsterdamSlot -= network.SlotsPerEpoch
		if _, _, got := validator.Validate("a", alan, good); got != want {
			t.Errorf("with Glamsterdam in slot %d: got %q, want %q", validator.Network.GlamsterdamSlot, got, want)
		}
	}
}
