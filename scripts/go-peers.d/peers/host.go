package main

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/multiformats/go-multiaddr"

	"capstan/gopeers/line"
)

const (
	redialPause = 500 * time.Millisecond
	// The Go node's, for dialling and for a handshake.
	requestTimeout = 10 * time.Second
)

// A libp2p host like ssv 3.0's, but without discovery: it has the links of the plan and no others.
type peerHost struct {
	host.Host
	*plan
	// The lines to operators, for a cut.
	toOperators sync.Map
}

func newHost(p *plan) *peerHost {
	h := &peerHost{plan: p}
	secure := func(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (*overLines, error) {
		transport, err := noise.New(id, key, muxers)
		return &overLines{transport, h}, err
	}
	h.Host = must(libp2p.New(libp2p.Identity(keyOf(p.self)), libp2p.NoListenAddrs, libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()),
		libp2p.Security(noise.ID, secure), libp2p.Ping(true), libp2p.DisableMetrics()))
	h.SetStreamHandler(handshakeProtocol, h.answerHandshake)
	h.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, connection network.Conn) {
		if connection.Stat().Direction == network.DirOutbound {
			go h.beginHandshake(connection.RemotePeer())
		}
	}})
	return h
}

func (h *peerHost) addressOf(name string) multiaddr.Multiaddr {
	return multiaddr.StringCast(fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", h.Nodes[name].Port))
}

// open listens, and keeps dialling.
func (h *peerHost) open() {
	check(h.Network().Listen(h.addressOf(h.self)))
	for _, name := range h.dialled() {
		go func() {
			for ; ; time.Sleep(redialPause) {
				// A forced dial knows no backoff. It fails while the other is down.
				ctx, cancel := context.WithTimeout(network.WithForceDirectDial(context.Background(), "planned"), requestTimeout)
				if h.Network().Connectedness(h.ids[name]) != network.Connected {
					h.Connect(ctx, peer.AddrInfo{ID: h.ids[name], Addrs: []multiaddr.Multiaddr{h.addressOf(name)}})
				}
				cancel()
			}
		}()
	}
	tell("started", fields{"id": h.ID(), "library": libraryVersion()})
}

func (h *peerHost) cutOperators() {
	for connection := range h.toOperators.Range {
		connection.(*line.Line).Cut()
		h.toOperators.Delete(connection)
	}
}

// overLines puts a line under each connection: at the end that was dialled, unless that is an operator.
type overLines struct {
	sec.SecureTransport
	host *peerHost
}

func (o *overLines) SecureInbound(ctx context.Context, socket net.Conn, id peer.ID) (sec.SecureConn, error) {
	return o.over(ctx, socket, id, o.SecureTransport.SecureInbound)
}

func (o *overLines) SecureOutbound(ctx context.Context, socket net.Conn, id peer.ID) (sec.SecureConn, error) {
	if !o.host.isOperator(id) {
		return o.SecureTransport.SecureOutbound(ctx, socket, id)
	}
	return o.over(ctx, socket, id, o.SecureTransport.SecureOutbound)
}

func (o *overLines) over(ctx context.Context, socket net.Conn, id peer.ID, secure func(context.Context, net.Conn, peer.ID) (sec.SecureConn, error)) (sec.SecureConn, error) {
	h, under := o.host, line.New(socket)
	connection, err := secure(ctx, under, id)
	if err != nil {
		under.Close()
		return nil, err
	}
	other := h.name(connection.RemotePeer())
	for _, link := range h.Links {
		if link.From == h.self && link.To == other || link.From == other && link.To == h.self {
			under.Set(line.Quality{Delay: time.Duration(link.DelayMillis) * time.Millisecond, Loss: h.Loss})
		}
	}
	if h.isOperator(connection.RemotePeer()) {
		h.toOperators.Store(under, true)
	}
	return connection, nil
}
