package differ

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"github.com/ethereum/go-ethereum/p2p/enr"
	"github.com/ethereum/go-ethereum/rlp"
	libp2p "github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

func FuzzRecord(f *testing.F) {
	fuzz(f, func(input []byte) { compareRecord((&tape{input}).nodeRecord()) })
}

// Capstan must learn from a record all that ssv's network/discovery does.
func compareRecord(raw []byte) {
	ours, record := ask("record enr:%s", base64.RawURLEncoding.EncodeToString(raw)), new(enr.Record)
	if rlp.DecodeBytes(raw, record) != nil || record.VerifySignature(enode.ValidSchemes) != nil {
		count("refused by Go")
		return
	}
	count("accepted by Go")
	if len(ours) == 0 {
		if hasMalformedEntry(record) {
			differs("known: the enr crate refuses a record with a malformed entry, where Go skips the entry")
		} else {
			defect("a record is refused")
		}
		return
	}
	node := must(enode.New(enode.ValidSchemes, record))
	key := must(libp2p.UnmarshalSecp256k1PublicKey(crypto.CompressPubkey(node.Pubkey())))
	facts := []string{"peer " + must(peer.IDFromPublicKey(key)).String()}
	var isSSV bool
	if node.Load(enr.WithEntry("ssv", &isSSV)) == nil && isSSV {
		facts = append(facts, "ssv")
	}
	var value []byte
	for _, name := range []string{"domaintype", "next_domaintype"} {
		if node.Load(enr.WithEntry(name, &value)) == nil && len(value) >= 4 {
			facts = append(facts, fmt.Sprintf("%s %x", name, value[:4]))
		}
	}
	if node.Load(enr.WithEntry("subnets", &value)) == nil && len(value) == 16 {
		facts = append(facts, fmt.Sprintf("subnets %x", value))
	}
	if socket, ok := node.TCPEndpoint(); ok {
		facts = append(facts, "tcp "+netip.AddrPortFrom(socket.Addr().Unmap(), socket.Port()).String())
	}
	if slices.ContainsFunc(facts, func(fact string) bool { return !slices.Contains(ours, fact) }) {
		defect("a record is read differently")
	}
}

// Whether Go itself cannot read one of the entries as what its name stands for.
func hasMalformedEntry(record *enr.Record) bool {
	pairs := record.AppendElements(nil)[1:]
	for pair := range slices.Chunk(pairs, 2) {
		name, raw := pair[0].(string), pair[1].(rlp.RawValue)
		var err error
		switch name {
		case "ip":
			err = rlp.DecodeBytes(raw, new(enr.IPv4Addr))
		case "ip6":
			err = rlp.DecodeBytes(raw, new(enr.IPv6Addr))
		case "tcp", "tcp6", "udp", "udp6":
			err = rlp.DecodeBytes(raw, new(uint16))
		case "ed25519":
			err = rlp.DecodeBytes(raw, new([]byte))
		default:
			_, _, _, err = rlp.Split(raw)
		}
		if err != nil {
			return true
		}
	}
	return false
}

var recordKey = must(crypto.ToECDSA(bytes.Repeat([]byte{7}, 32)))

// A signed record; none if it would be too long.
func (t *tape) nodeRecord() []byte {
	var record enr.Record
	set := func(name string, usual any) {
		switch t.below(32) {
		case 28, 29:
		case 30:
			record.Set(enr.WithEntry(name, t.take(t.below(20))))
		case 31:
			raw := oneOf(t, []byte{0x80}, []byte{0}, []byte{2}, []byte{0x81, 1}, []byte{0x82, 0, 1}, []byte{0xc0}, []byte{0xc1, 0xff}, []byte{0xc4, 0, 0, 4, 2})
			record.Set(enr.WithEntry(name, rlp.RawValue(raw)))
		default:
			record.Set(enr.WithEntry(name, usual))
		}
	}
	address := func(all ...string) []byte { return netip.MustParseAddr(oneOf(t, all...)).AsSlice() }
	port := func() uint16 { return mostly[uint16](t, 2, 13001, 1, 127, 128, 65535, 0) }
	set("ssv", true)
	set("domaintype", []byte{0, 0, 4, 2})
	set("next_domaintype", []byte{0, 0, 4, 3})
	set("subnets", t.take(16))
	set("ip", address("203.0.113.7", "10.0.0.1", "127.0.0.1", "0.0.0.0", "224.0.0.1"))
	set("tcp", port())
	set("udp", port())
	if t.oneIn(2) {
		set("ip6", address("2001:db8::7", "::1", "::", "fe80::1", "::ffff:203.0.113.8"))
	}
	for t.oneIn(2) {
		set(oneOf(t, "tcp6", "udp6", "quic", "ed25519", "client", "", "\xff"), port())
	}
	record.SetSeq(oneOf[uint64](t, 1, 0, 1<<64-1))
	if enode.SignV4(&record, recordKey) != nil {
		return nil
	}
	raw := must(rlp.EncodeToBytes(&record))
	raw[t.below(len(raw))] ^= mostly[byte](t, 32, 0, 1, 0x80)
	return raw
}
