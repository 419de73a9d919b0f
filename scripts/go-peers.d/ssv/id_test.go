package ssv

import (
	"encoding/hex"
	"testing"
)

// The ids that ssv 3.0 publishes for other implementations.
func TestIDs(t *testing.T) {
	for want, id := range map[string]string{
		"ffaa0039ab94cfaf00000000":                 DataID([]byte("test message")),
		"59b035414a95783d55f13846b194abaecc79f595": TopicID("ssv.v2.42", []byte("ssv msg-id golden payload")),
	} {
		if got := hex.EncodeToString([]byte(id)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
