package differ

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

// An input, read as choices. Zeros choose what is ordinary, and follow its end.
type tape struct{ left []byte }

// An input that begins with this byte is no tape: the rest is taken as it is.
const literal = 0xff

func isLiteral(input []byte) bool { return len(input) > 0 && input[0] == literal }

// Tapes to begin with, the same each time.
func tapes() [][]byte {
	all, random := [][]byte{{}}, rand.NewChaCha8([32]byte{})
	for range 32 {
		one := make([]byte, 256)
		must(random.Read(one))
		all = append(all, one)
	}
	return all
}

func (t *tape) take(n int) []byte {
	taken := make([]byte, n)
	t.left = t.left[copy(taken, t.left):]
	return taken
}

func (t *tape) below(n int) int  { return int(t.take(1)[0]) % n }
func (t *tape) oneIn(n int) bool { return t.below(n) == n-1 }
func (t *tape) some() []byte     { return t.take(t.below(12)) }

func oneOf[T any](t *tape, all ...T) T { return all[t.below(len(all))] }

// The first, and one time in n any of the others.
func mostly[T any](t *tape, n int, usual T, others ...T) T {
	if t.oneIn(n) {
		return oneOf(t, others...)
	}
	return usual
}

// Protobuf's wire types.
const (
	wireNumber, wireFixed64, wireBytes, wireGroup, wireGroupEnd, wireFixed32 = 0, 1, 2, 3, 4, 5
)

// A number; seldom with needless bytes, of which the tenth may have bits beyond the 64th.
func (t *tape) varint(n uint64) []byte {
	out := binary.AppendUvarint(nil, n)
	if t.oneIn(48) {
		for size := oneOf(t, 2, 3, 5, 9, 10, 10, 11); len(out) < size; {
			out[len(out)-1] |= 0x80
			out = append(out, 0)
		}
		if len(out) == 10 {
			out[9] |= oneOf[byte](t, 0, 0, 1, 2, 0x7e)
		}
	}
	return out
}

func (t *tape) key(number, wire uint64) []byte {
	return t.varint((number+mostly[uint64](t, 64, 0, 1<<29, 1<<31, 1<<32, 1<<60))<<3 | wire)
}

func (t *tape) bytesField(number uint64, value []byte) []byte {
	return slices.Concat(t.key(number, wireBytes), t.varint(uint64(len(value))), value)
}

func (t *tape) numberField(number, value uint64) []byte {
	return slices.Concat(t.key(number, wireNumber), t.varint(value))
}

// A field of any number and wire type.
func (t *tape) strayField(depth int) []byte {
	number := mostly[uint64](t, 2, 15, 1, 2, 3, 4, 5, 6, 7, 10, 16, 6492434, 1<<29-1, 0)
	switch wire := mostly(t, 32, oneOf[uint64](t, wireNumber, wireFixed64, wireBytes, wireGroup, wireFixed32), wireGroupEnd, 6, 7); wire {
	case wireNumber:
		return t.numberField(number, oneOf[uint64](t, 0, 1, 300, 1<<63))
	case wireFixed64:
		return append(t.key(number, wire), t.take(8)...)
	case wireFixed32:
		return append(t.key(number, wire), t.take(4)...)
	case wireBytes:
		return t.bytesField(number, t.some())
	case wireGroup:
		var within []byte
		for range t.below(3) {
			if depth < 4 {
				within = append(within, t.strayField(depth+1)...)
			}
		}
		times := 1
		if depth == 0 && t.oneIn(16) {
			// prost stops at 100 levels, and Go's newer decoder at 10,000.
			times = mostly(t, 32, oneOf(t, 2, 101), 9_990, 10_010)
		}
		end := t.key(mostly(t, 8, number, 1, 14), wireGroupEnd)
		return slices.Concat(slices.Repeat(t.key(number, wire), times), within, slices.Repeat(end, times))
	default:
		return t.key(number, wire)
	}
}

// A protobuf message of these fields; at times one is missing or moved, there are stray ones, or the end is cut off.
func (t *tape) record(fields ...[]byte) []byte {
	if len(fields) > 0 && t.oneIn(8) {
		at := t.below(len(fields))
		field := fields[at]
		fields = slices.Delete(fields, at, at+1)
		for range t.below(3) {
			fields = slices.Insert(fields, t.below(len(fields)+1), field)
		}
	}
	for t.oneIn(4) {
		fields = slices.Insert(fields, t.below(len(fields)+1), t.strayField(0))
	}
	out := slices.Concat(fields...)
	return out[:max(0, len(out)-mostly(t, 128, 0, 1, 2, 9))]
}
