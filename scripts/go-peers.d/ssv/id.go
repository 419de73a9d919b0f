package ssv

import (
	"crypto/sha256"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// TopicIDSize is the length of a message's id from Glamsterdam on.
const TopicIDSize = 20

// DataID is the id of a message that has an author, before Glamsterdam.
func DataID(data []byte) string {
	return string(append(little.AppendUint64(nil, xxhash.Sum64(data)), 0, 0, 0, 0))
}

// TopicID is the id of every message from Glamsterdam on.
func TopicID(topic string, data []byte) string {
	head := little.AppendUint64([]byte("SSV_GOSSIP_MSG_ID_V2"), uint64(len(topic)))
	hash := sha256.Sum256(slices.Concat(head, []byte(topic), data))
	return string(hash[:TopicIDSize])
}
