package main

import (
	"encoding/json"
	"os"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
)

type fields = map[string]any

// tell writes a line of the log; scripts/devnet.d/scenarios/go-peers/judge.mjs has their types.
func tell(kind string, line fields) {
	line["type"], line["millis"] = kind, time.Now().UnixMilli()
	must(os.Stdout.Write(append(must(json.Marshal(line)), '\n')))
}

// tagOf names a message in the logs, whatever its author and its encoding.
func tagOf(data []byte) string { return strconv.FormatUint(xxhash.Sum64(data), 16) }

// libraryVersion is that of go-libp2p-pubsub in this program.
func libraryVersion() string {
	build, _ := debug.ReadBuildInfo()
	for _, module := range build.Deps {
		if module.Path == "github.com/libp2p/go-libp2p-pubsub" {
			return module.Version
		}
	}
	return ""
}
