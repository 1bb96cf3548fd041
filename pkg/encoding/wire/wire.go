// Package wire reads and writes the fields of protobuf messages (https://protobuf.dev/programming-guides/encoding).
//
// A message has one method that defines its fields, in the order in which they are written:
//
//	func (m *Renew) fields(c *wire.Codec) {
//		wire.Uint(c, 1, &m.Number)
//		wire.Array(c, 2, m.Request[:])
//	}
//
// [Append] calls that method to encode the message, and [Format.Decode] calls it to decode one. A field that is 0 or
// empty is omitted, unless its function says otherwise. Unknown fields are skipped.
//
// The decoder reads the fields in their order on the wire. One call of the method reads all that appear in the method's
// order. The decoder calls it again for the rest, so the method must not depend on the number of calls, and must do no
// work for an absent field. While it writes, the method must not change the message: other goroutines may read it.
//
// A hand-written codec uses [Format.Fields] and the Append functions.
package wire

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Number identifies a field within its message.
type Number = protowire.Number

// A Format says what the decoder of one family of messages accepts. Every decoder refuses truncated fields and the
// number 0. Unless the format says otherwise, it refuses groups and known fields of a wrong wire type, too.
type Format struct {
	Err error // every error of the decoder wraps it

	Once       bool // a known, non-repeated field may occur only once; otherwise the last one wins
	SharedText bool // strings are parts of one copy of the message, which saves an allocation for each
	LowNumbers bool // field numbers end at 2^29-1, as in protobuf; otherwise at 2^31-1
	// Lenient skips groups and fields of fixed size. It reads a varint in the place of bytes as no bytes, and bytes in
	// the place of a varint as 0.
	Lenient bool
}

// A Field is one field of a message. Its slices alias the message.
type Field struct {
	Number Number
	Type   protowire.Type
	Uint   uint64 // of a varint, or a field of fixed size
	Bytes  []byte // of a field that has a length
	Raw    []byte // the whole field, with its tag
}

// HasBytes reports whether f has the length-delimited wire type.
func (f Field) HasBytes() bool { return f.Type == protowire.BytesType }

// Fields calls each with every field of the message b, in order, until it returns an error.
func (f *Format) Fields(b []byte, each func(Field) error) error {
	c := Codec{format: f, buf: b, end: len(b)}
	for begin := 0; ; begin = c.stop {
		if c.advance(); c.number == 0 {
			return c.err
		}
		if err := each(Field{c.number, c.typ, c.uint, c.bytes(), b[begin:c.stop]}); err != nil {
			return err
		}
	}
}

// Envelope returns the field of a message that must have exactly one. The field's number identifies the kind of message
// in it.
func (f *Format) Envelope(b []byte) (Field, error) {
	c := Codec{format: f, buf: b, end: len(b)}
	if c.advance(); c.number == 0 || c.stop != len(b) {
		c.failf("envelope does not have exactly one field")
	}
	if c.err != nil {
		return Field{}, c.err
	}
	return Field{c.number, c.typ, c.uint, c.bytes(), b}, nil
}

// FirstNumber returns the number of the field with which b begins, or 0 if b does not hold a whole tag.
func FirstNumber(b []byte) Number {
	n, _, _ := protowire.ConsumeTag(b)
	return n
}

// Size returns how many bytes the field n takes if its value has length bytes.
func Size(n Number, length int) int { return protowire.SizeTag(n) + protowire.SizeBytes(length) }

// AppendUint appends a varint field, or nothing if u is 0.
func AppendUint(b []byte, n Number, u uint64) []byte {
	if u == 0 {
		return b
	}
	return binary.AppendUvarint(appendTag(b, n, protowire.VarintType), u)
}

// AppendFixed appends a fixed64 field in two's complement, or nothing if v is 0.
func AppendFixed(b []byte, n Number, v int64) []byte {
	if v == 0 {
		return b
	}
	return binary.LittleEndian.AppendUint64(appendTag(b, n, protowire.Fixed64Type), uint64(v))
}

// AppendBytes appends a field of bytes, or nothing if v is empty.
func AppendBytes[T ~string | ~[]byte](b []byte, n Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	return append(binary.AppendUvarint(appendTag(b, n, protowire.BytesType), uint64(len(v))), v...)
}

func appendTag(b []byte, n Number, t protowire.Type) []byte {
	return binary.AppendUvarint(b, protowire.EncodeTag(n, t))
}
