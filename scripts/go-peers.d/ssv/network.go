// Package ssv has what a peer must know of the SSV protocol to gossip: forks, topics, and which messages are invalid.
package ssv

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// Subnets is how many each fork has.
const Subnets = 128

// Fork is Alan or Boole.
type Fork string

// The forks.
const (
	Alan  Fork = "alan"
	Boole Fork = "boole"
)

// Committee is the ids of its operators, ascending.
type Committee []uint64

// ID is the committee's name in messages.
func (c Committee) ID() [32]byte {
	var ids []byte
	for _, operator := range c {
		ids = binary.LittleEndian.AppendUint32(ids, uint32(operator))
	}
	return sha256.Sum256(ids)
}

// Subnet follows from the committee's id under Alan, and from the smallest hash of an operator under Boole.
func (c Committee) Subnet(fork Fork) int {
	hash := c.ID()
	if fork == Boole {
		var hashes [][32]byte
		for _, operator := range c {
			hashes = append(hashes, sha256.Sum256(binary.LittleEndian.AppendUint64(nil, operator)))
		}
		hash = slices.MinFunc(hashes, func(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) })
	}
	return int(hash[31]) % Subnets
}

// Network is a network that changes from Alan to Boole and, independently, to the message ids of Glamsterdam.
type Network struct {
	Name                      string
	GenesisMillis, SlotMillis int64
	SlotsPerEpoch, BooleSlot  int64
	GlamsterdamSlot           int64
	Domains                   map[Fork]uint32
}

// Start is when a slot begins.
func (n Network) Start(slot int64) time.Time {
	return time.UnixMilli(n.GenesisMillis + slot*n.SlotMillis)
}

// Slot is the current one, and 0 before genesis.
func (n Network) Slot() int64 { return max(0, time.Now().UnixMilli()-n.GenesisMillis) / n.SlotMillis }

// HasGlamsterdam tells whether that fork has begun, by this machine's clock.
func (n Network) HasGlamsterdam() bool { return n.Slot() >= n.GlamsterdamSlot }

// In this epoch a message may come under both of its ids.
func (n Network) isGlamsterdamEpoch() bool {
	return n.HasGlamsterdam() && n.Slot() < n.GlamsterdamSlot+n.SlotsPerEpoch
}

// ForkOf gives the fork whose rules hold for the duties of a slot.
func (n Network) ForkOf(slot int64) Fork {
	if slot < n.BooleSlot {
		return Alan
	}
	return Boole
}

// Topic gives a subnet's name on the wire.
func (n Network) Topic(fork Fork, subnet int) string {
	if fork == Alan {
		return fmt.Sprintf("ssv.v2.%d", subnet)
	}
	return fmt.Sprintf("/ssv/%s/%s/%d", n.Name, fork, subnet)
}
