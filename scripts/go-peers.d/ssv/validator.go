package ssv

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync"
)

// Refusal is why a message is not passed on. The empty one accepts it.
type Refusal string

// The Go node ignores these, which costs the forwarder nothing. It rejects all others.
const (
	UnknownOperator Refusal = "unknown operator"
	WrongDomain     Refusal = "wrong domain"
	WrongTopic      Refusal = "wrong topic"
	RepeatedAtFork  Refusal = "repeated at the fork"
)

// IsIgnored tells the refusals without a penalty.
func (r Refusal) IsIgnored() bool {
	return slices.Contains([]Refusal{UnknownOperator, WrongDomain, WrongTopic, RepeatedAtFork}, r)
}

const committeeRole = 0

var roles = map[Fork][]uint32{Alan: {0, 1, 2, 3, 4, 5}, Boole: {0, 2, 4, 5, 6}}

// Validator has those of ssv 2.3's rules that need neither duties nor their times: form, signatures, fork, and no step twice.
type Validator struct {
	Network Network
	// All committees are on the subnets of this one.
	Committee Committee
	Keys      map[uint64]*rsa.PublicKey
	steps     sync.Map
}

// What a signer may do once. The Go node keeps this apart for each forwarder; without one, it is what any has brought.
type step struct {
	forwarder, id            string
	slot                     int64
	kind, phase, round, from uint64
}

// Validate also gives the message, if it can be read, and its fork.
func (v *Validator) Validate(forwarder, topic string, data []byte) (*Message, Fork, Refusal) {
	m := Decode(data)
	if m == nil {
		return nil, "", "malformed"
	}
	it, refusal := m.step()
	if refusal != "" {
		return m, "", refusal
	}
	fork := v.Network.ForkOf(it.slot)
	switch {
	case binary.BigEndian.Uint32(m.id) != v.Network.Domains[fork]:
		return m, fork, WrongDomain
	case !slices.Contains(roles[fork], little.Uint32(m.id[4:])):
		return m, fork, "invalid role"
	case topic != v.Network.Topic(fork, v.Committee.Subnet(fork)):
		return m, fork, WrongTopic
	}
	if refusal := v.verify(m); refusal != "" || len(m.Signers) > 1 {
		return m, fork, refusal
	}
	it.id, it.kind, it.from = string(m.id), m.kind, m.Signers[0]
	if _, isKnown := v.steps.LoadOrStore(it, true); isKnown && v.Network.isGlamsterdamEpoch() {
		return m, fork, RepeatedAtFork
	}
	it.forwarder = forwarder
	if _, isRepeated := v.steps.LoadOrStore(it, true); isRepeated {
		return m, fork, "step repeated"
	}
	return m, fork, ""
}

func (v *Validator) verify(m *Message) Refusal {
	digest := sha256.Sum256(m.signed)
	for n, signer := range m.Signers {
		switch key := v.Keys[signer]; {
		case n > 0 && signer <= m.Signers[n-1]:
			return "signers do not ascend"
		case key == nil:
			return UnknownOperator
		case len(m.signatures[n]) != signatureSize || rsa.VerifyPKCS1v15(key, crypto.SHA256, digest[:], m.signatures[n]) != nil:
			return "bad signature"
		}
	}
	return ""
}

func (m *Message) step() (step, Refusal) {
	switch m.kind {
	case consensus:
		return m.consensusStep()
	case partialSignatures:
		return m.partialStep()
	}
	return step{}, "unknown kind"
}

func (m *Message) consensusStep() (it step, _ Refusal) {
	parts := split(m.data, consensusHead, 24, 68, 72)
	if parts == nil {
		return it, "malformed consensus message"
	}
	it = step{phase: little.Uint64(m.data), slot: int64(little.Uint64(m.data[8:])), round: little.Uint64(m.data[16:])}
	isDecided, hasValue := len(m.Signers) > 1, len(m.fullData) > 0
	switch {
	case it.phase > RoundChange || it.round == 0:
		return it, "no such step"
	case isDecided && (it.phase != Commit || len(m.Signers) < 3):
		return it, "several signers, but no decision"
	case hasValue && !isDecided && (it.phase == Prepare || it.phase == Commit):
		return it, "prepare or commit with full data"
	case hasValue && sha256.Sum256(m.fullData) != [32]byte(m.data[28:]):
		return it, "root is not that of the full data"
	case !bytes.Equal(parts[0], m.id):
		return it, "mismatched identifier"
	case len(parts[1]) > 0 && it.phase != Proposal && it.phase != RoundChange, len(parts[2]) > 0 && it.phase != Proposal:
		return it, "unexpected justifications"
	}
	return it, ""
}

func (m *Message) partialStep() (it step, _ Refusal) {
	parts := split(m.data, partialHead, 16)
	if parts == nil || len(parts[0]) == 0 || len(parts[0])%partialSize != 0 || len(m.Signers) > 1 || len(m.fullData) > 0 {
		return it, "malformed partial signatures"
	}
	for entry := range slices.Chunk(parts[0], partialSize) {
		if little.Uint64(entry[128:]) != m.Signers[0] {
			return it, "inconsistent signers"
		}
	}
	// Kind 0 follows consensus; all others precede it.
	return step{phase: min(little.Uint64(m.data), 1), slot: int64(little.Uint64(m.data[8:]))}, ""
}
