package ssv

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Kinds of messages, and the steps of consensus.
const (
	consensus, partialSignatures = 0, 1

	Proposal, Prepare, Commit, RoundChange = 0, 1, 2, 3
)

// Sizes in SSZ: of the fixed parts of containers, and of items.
const (
	signedHead, innerHead, consensusHead, partialHead = 16, 68, 76, 20
	idSize, signatureSize, partialSize                = 56, 256, 144
)

var little = binary.LittleEndian

// Message is a SignedSSVMessage.
type Message struct {
	Signers    []uint64
	signatures [][]byte
	// What the signatures are of, and its parts.
	signed   []byte
	kind     uint64
	id, data []byte
	fullData []byte
}

// split gives the variable parts of a container, whose offsets stand at these places of its head. It gives nil if they do not fit.
func split(container []byte, head int, places ...int) (parts [][]byte) {
	if len(container) < head || len(places) == 0 || int(little.Uint32(container[places[0]:])) != head {
		return nil
	}
	for n, place := range places {
		from, to := int(little.Uint32(container[place:])), len(container)
		if n+1 < len(places) {
			to = int(little.Uint32(container[places[n+1]:]))
		}
		if from > to || to > len(container) {
			return nil
		}
		parts = append(parts, container[from:to])
	}
	return parts
}

// Decode gives nil for what is no signed message of one to thirteen signers.
func Decode(data []byte) *Message {
	parts := split(data, signedHead, 0, 4, 8, 12)
	if parts == nil || len(parts[1])%8 != 0 || len(parts[1]) > 13*8 {
		return nil
	}
	m := &Message{signed: parts[2], fullData: parts[3]}
	var places []int
	for id := range slices.Chunk(parts[1], 8) {
		places = append(places, 4*len(places))
		m.Signers = append(m.Signers, little.Uint64(id))
	}
	m.signatures = split(parts[0], 4*len(places), places...)
	inner := split(m.signed, innerHead, 8+idSize)
	if m.signatures == nil || inner == nil {
		return nil
	}
	m.kind, m.id, m.data = little.Uint64(m.signed), m.signed[8:8+idSize], inner[0]
	return m
}

// Step is a prepare or commit of a committee's attestation.
type Step struct {
	Committee           Committee
	Slot                int64
	Kind, Round, Signer uint64
}

// Sign gives the step as it goes into gossip.
func (n Network) Sign(step Step, key *rsa.PrivateKey) ([]byte, error) {
	u32 := func(number int) []byte { return little.AppendUint32(nil, uint32(number)) }
	u64 := func(number uint64) []byte { return little.AppendUint64(nil, number) }
	committee, root := step.Committee.ID(), sha256.Sum256(nil)
	id := slices.Concat(binary.BigEndian.AppendUint32(nil, n.Domains[n.ForkOf(step.Slot)]), u32(committeeRole), make([]byte, 16), committee[:])
	end := u32(consensusHead + idSize)
	signed := slices.Concat(u64(consensus), id, u32(innerHead),
		u64(step.Kind), u64(uint64(step.Slot)), u64(step.Round), u32(consensusHead), root[:], u64(0), end, end, id)
	digest := sha256.Sum256(signed)
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])
	signers := signedHead + 4 + len(signature)
	return slices.Concat(u32(signedHead), u32(signers), u32(signers+8), u32(signers+8+len(signed)), u32(4), signature, u64(step.Signer), signed), err
}
