package main

import (
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"os"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"capstan/gopeers/ssv"
)

// The file that all peers share, written by scripts/devnet.d/scenarios/go-peers/peers.mjs.
type plan struct {
	Chain     ssv.Network
	Committee ssv.Committee
	// Of the operators, as they are registered.
	PublicKeys map[uint64]string
	Nodes      map[string]node
	Links      []link
	Loss       float64
	Odd        oddPlan

	self  string
	ids   map[string]peer.ID
	names map[peer.ID]string
}

type node struct {
	Port int
	// Only operators have an id here: the key of a Go peer follows from its name.
	ID string
	// Of go-libp2p-pubsub: "ssv" or "newest".
	Version string
	// "operator", "core", "gateway", "forwarder" or "odd".
	Role string
}

// From dials To.
type link struct {
	From, To    string
	DelayMillis int
}

func readPlan(file, self string) *plan {
	p := &plan{self: self, ids: map[string]peer.ID{}, names: map[peer.ID]string{}}
	check(json.Unmarshal(must(os.ReadFile(file)), p))
	for name, node := range p.Nodes {
		if node.ID == "" {
			p.ids[name] = must(peer.IDFromPrivateKey(keyOf(name)))
		} else {
			p.ids[name] = must(peer.Decode(node.ID))
		}
		p.names[p.ids[name]] = name
	}
	return p
}

func keyOf(name string) crypto.PrivKey {
	secret := sha256.Sum256([]byte(name))
	return must(crypto.UnmarshalSecp256k1PrivateKey(secret[:]))
}

func (p *plan) name(id peer.ID) string {
	if name, ok := p.names[id]; ok {
		return name
	}
	return id.String()
}

func (p *plan) isOperator(id peer.ID) bool { return p.Nodes[p.names[id]].Role == "operator" }

// dialled gives the nodes that this peer dials.
func (p *plan) dialled() (names []string) {
	for _, link := range p.Links {
		if link.From == p.self {
			names = append(names, link.To)
		}
	}
	return names
}

func (p *plan) topic(fork ssv.Fork) string { return p.Chain.Topic(fork, p.Committee.Subnet(fork)) }

func (p *plan) operatorKeys() map[uint64]*rsa.PublicKey {
	keys := map[uint64]*rsa.PublicKey{}
	for operator, text := range p.PublicKeys {
		block, _ := pem.Decode(must(base64.StdEncoding.DecodeString(text)))
		keys[operator] = must(x509.ParsePKIXPublicKey(block.Bytes)).(*rsa.PublicKey)
	}
	return keys
}
