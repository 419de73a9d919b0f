// Package line makes a connection over loopback behave like one across the internet, without privileges.
//
// TCP hides loss from its user: a lost segment is sent again, and what follows waits for it. So loss is a stall here.
// The congestion window, which a real loss also narrows, is not imitated.
package line

import (
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	segmentSize = 1448
	// Linux sends a segment again after a round trip and this, unless later ones have shown the loss sooner.
	retransmission = 200 * time.Millisecond
	// Writes under way in each direction; further ones wait.
	underWay = 1024
)

// Quality is that of each direction. Loss is the share of lost segments.
type Quality struct {
	Delay time.Duration
	Loss  float64
}

// Lost counts the lost segments of all lines.
var Lost atomic.Int64

type parcel struct {
	due   time.Time
	bytes []byte
	err   error
}

// Line delays both directions of a connection, so one of its ends suffices.
type Line struct {
	net.Conn
	quality atomic.Pointer[Quality]
	in, out chan parcel
	rest    parcel
	isCut   atomic.Bool
	closed  chan struct{}
	closing sync.Once
}

// New gives a line without delay and loss.
func New(socket net.Conn) *Line {
	l := &Line{Conn: socket, in: make(chan parcel, underWay), out: make(chan parcel, underWay), closed: make(chan struct{})}
	l.Set(Quality{})
	go l.receive()
	go l.send()
	return l
}

// Set applies to what is sent from now on.
func (l *Line) Set(quality Quality) { l.quality.Store(&quality) }

// Cut ends the connection for the other end alone. For this one it stays open and silent, as when the other has lost power or its address.
func (l *Line) Cut() {
	l.isCut.Store(true)
	l.Conn.Close()
}

func (l *Line) post(queue chan parcel, bytes []byte, err error) error {
	quality := l.quality.Load()
	took := quality.Delay
	for range slices.Chunk(bytes, segmentSize) {
		if rand.Float64() < quality.Loss {
			Lost.Add(1)
			took = 3*quality.Delay + retransmission
		}
	}
	select {
	case queue <- parcel{time.Now().Add(took), slices.Clone(bytes), err}:
		return nil
	case <-l.closed:
		return net.ErrClosed
	}
}

func (l *Line) await(queue chan parcel) parcel {
	select {
	case next := <-queue:
		time.Sleep(time.Until(next.due))
		return next
	case <-l.closed:
		return parcel{err: net.ErrClosed}
	}
}

func (l *Line) receive() {
	buffer := make([]byte, 1<<16)
	for {
		n, err := l.Conn.Read(buffer)
		if l.isCut.Load() || l.post(l.in, buffer[:n], err) != nil || err != nil {
			return
		}
	}
}

func (l *Line) send() {
	for next := l.await(l.out); next.err == nil; next = l.await(l.out) {
		// If the other end is gone, the reader tells of it.
		l.Conn.Write(next.bytes)
	}
}

func (l *Line) Read(into []byte) (int, error) {
	if len(l.rest.bytes) == 0 && l.rest.err == nil {
		l.rest = l.await(l.in)
	}
	if len(l.rest.bytes) == 0 {
		return 0, l.rest.err
	}
	n := copy(into, l.rest.bytes)
	l.rest.bytes = l.rest.bytes[n:]
	return n, nil
}

func (l *Line) Write(bytes []byte) (int, error) {
	if err := l.post(l.out, bytes, nil); err != nil {
		return 0, err
	}
	return len(bytes), nil
}

// SetWriteDeadline does nothing: the socket's answer would give a cut away.
func (l *Line) SetWriteDeadline(time.Time) error { return nil }

// Close drops what is under way.
func (l *Line) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return l.Conn.Close()
}
