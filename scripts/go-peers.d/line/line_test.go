package line

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestALostSegmentComesLateAndHoldsUpTheNext(t *testing.T) {
	socket, far := net.Pipe()
	near := New(socket)
	defer near.Close()
	begun := time.Now()
	near.Set(Quality{Delay: time.Millisecond, Loss: 1})
	near.Write([]byte("a"))
	near.Set(Quality{Delay: 50 * time.Millisecond})
	near.Write([]byte("b"))
	got := make([]byte, 2)
	io.ReadFull(far, got)
	far.Write(got)
	io.ReadFull(near, got)
	if took := time.Since(begun); string(got) != "ab" || took < retransmission+50*time.Millisecond || Lost.Load() != 1 {
		t.Errorf("%q came back after %v, with %d segments lost", got, took, Lost.Load())
	}
}

func TestOnlyTheOtherEndSeesACut(t *testing.T) {
	socket, far := net.Pipe()
	near := New(socket)
	near.Cut()
	if _, err := far.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the other end reads %v", err)
	}
	if _, err := near.Write([]byte("a")); err != nil {
		t.Errorf("this end cannot write: %v", err)
	}
	time.AfterFunc(50*time.Millisecond, func() { near.Close() })
	if _, err := near.Read(make([]byte, 1)); err != net.ErrClosed {
		t.Errorf("this end reads %v before it is closed", err)
	}
}
