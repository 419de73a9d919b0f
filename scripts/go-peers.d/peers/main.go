// Command peers is one peer of the scenario go-peers: `peers PLAN NAME`. It writes what it sees to standard output, as JSON lines.
// SIGUSR1 cuts its connections to operators, so that only these notice.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: peers PLAN NAME")
		os.Exit(2)
	}
	cuts := make(chan os.Signal, 1)
	signal.Notify(cuts, syscall.SIGUSR1)
	p := readPlan(os.Args[1], os.Args[2])
	h := newHost(p)
	if p.self == p.Odd.Name {
		go newOddPeer(h).run()
	} else {
		go newRouter(h).followForks()
	}
	h.open()
	for range cuts {
		h.cutOperators()
	}
}

// check ends a peer that cannot work. The scenario finds the reason in its log.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
