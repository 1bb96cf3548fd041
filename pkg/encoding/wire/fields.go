package wire

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Uint defines a varint field. The decoder refuses a value that T cannot hold.
func Uint[T ~uint8 | ~uint32 | ~uint64 | ~int64](c *Codec, n Number, v *T) {
	if c.writing {
		c.buf = AppendUint(c.buf, n, uint64(*v))
	} else if c.number == n && c.accept(protowire.VarintType, false) {
		if *v = T(c.uint); uint64(*v) != c.uint {
			c.failf("field %d: %d is out of range", n, c.uint)
		}
		c.advance()
	}
}

// Bool defines a varint field that is written as 1. The decoder reads any nonzero value as true.
func Bool(c *Codec, n Number, v *bool) {
	if u, read := c.Varint(n, protowire.EncodeBool(*v)); read {
		*v = u != 0
	}
}

// Fixed defines a fixed64 field in two's complement. It is not for a lenient format, which skips such fields.
func Fixed(c *Codec, n Number, v *int64) {
	if c.writing {
		c.buf = AppendFixed(c.buf, n, *v)
	} else if c.number == n && c.accept(protowire.Fixed64Type, false) {
		*v = int64(c.uint)
		c.advance()
	}
}

// String defines a bytes field that is stored in a string.
func String[T ~string](c *Codec, n Number, v *T) {
	if c.writing {
		c.buf = AppendBytes(c.buf, n, *v)
	} else if c.number == n && c.accept(protowire.BytesType, false) {
		*v = T(c.readString())
	}
}

// Strings defines a repeated field of at most limit strings. Empty ones are not written.
func Strings(c *Codec, n Number, list *[]string, limit int) {
	if c.writing {
		for _, s := range *list {
			c.buf = AppendBytes(c.buf, n, s)
		}
	}
	for c.number == n && c.accept(protowire.BytesType, true) && c.hasRoom(len(*list), limit) {
		*list = append(*list, c.readString())
	}
}

func (c *Codec) readString() (s string) {
	if c.format.SharedText {
		s = c.text[c.start:c.stop]
	} else {
		s = string(c.bytes())
	}
	c.advance()
	return s
}

// Bytes defines a bytes field. The decoder copies the value, and yields nil for an empty one.
func Bytes(c *Codec, n Number, v *[]byte) {
	if c.writing {
		c.buf = AppendBytes(c.buf, n, *v)
	} else if b, read := c.Read(n); read {
		*v = slices.Clone(b)
	}
}

// Alias is Bytes without the copy: the decoded value aliases the message.
func Alias(c *Codec, n Number, v *[]byte) {
	if c.writing {
		c.buf = AppendBytes(c.buf, n, *v)
	} else if b, read := c.Read(n); read {
		*v = b
	}
}

// Array defines a field of exactly len(v) bytes, such as an ID or a hash. It is omitted if all of them are 0.
func Array(c *Codec, n Number, v []byte) {
	if c.number == n || c.writing && !allZero(v) {
		FullArray(c, n, v)
	}
}

func allZero(v []byte) bool {
	var zero [32]byte
	for len(v) > len(zero) && [32]byte(v) == zero {
		v = v[len(zero):]
	}
	return len(v) <= len(zero) && string(v) == string(zero[:len(v)])
}

// FullArray is Array for a field that is written even if all its bytes are 0.
func FullArray(c *Codec, n Number, v []byte) {
	if c.writing {
		c.buf = AppendBytes(c.buf, n, v)
	} else if b, read := c.Read(n); read {
		if copy(v, b); len(b) != len(v) {
			c.failf("field %d of %d bytes, not %d", n, len(b), len(v))
		}
	}
}

// Message defines a field that holds a message. It is omitted if the message is empty.
func Message(c *Codec, n Number, fields func(*Codec)) {
	before := len(c.buf)
	if Always(c, n, fields); c.writing && len(c.buf) == before+Size(n, 0) {
		c.buf = c.buf[:before]
	}
}

// Always is Message for a field that is written even if the message is empty.
func Always(c *Codec, n Number, fields func(*Codec)) {
	if c.writing {
		start := c.open(n)
		fields(c)
		c.close(start)
	} else if c.number == n && c.accept(protowire.BytesType, false) {
		c.readMessage(fields)
	}
}

// Optional defines a field that holds a message, and is present unless the pointer is nil.
func Optional[T any](c *Codec, n Number, v **T, fields func(*T, *Codec)) {
	if c.number == n {
		*v = new(T)
	}
	if *v != nil {
		Always(c, n, func(c *Codec) { fields(*v, c) })
	}
}

// List defines a repeated field of at most limit messages.
func List[T any](c *Codec, n Number, list *[]T, limit int, fields func(*T, *Codec)) {
	writeList(c, n, *list, fields)
	for c.number == n && c.accept(protowire.BytesType, true) && c.hasRoom(len(*list), limit) {
		readItem(c, list, fields)
	}
}

// CheckedList defines a repeated field of any number of messages. The decoder checks each one as it is read, so that
// empty messages cannot grow the list.
func CheckedList[T any](c *Codec, n Number, list *[]T, fields func(*T, *Codec), check func(*T) error) {
	writeList(c, n, *list, fields)
	for c.number == n && c.accept(protowire.BytesType, true) {
		if item := readItem(c, list, fields); c.err == nil {
			c.Fail(check(item))
		}
	}
}

// Each defines a repeated field of messages that are not stored in a slice. The encoder writes items. The decoder
// passes each message to take, which must limit what it keeps.
func Each[T any](c *Codec, n Number, items iter.Seq[*T], fields func(*T, *Codec), take func(*T) error) {
	if c.writing {
		for item := range items {
			Always(c, n, func(c *Codec) { fields(item, c) })
		}
	}
	for c.number == n && c.accept(protowire.BytesType, true) {
		item := new(T)
		if c.readMessage(func(c *Codec) { fields(item, c) }); c.err == nil {
			c.Fail(take(item))
		}
	}
}

func writeList[T any](c *Codec, n Number, list []T, fields func(*T, *Codec)) {
	for i := 0; c.writing && i < len(list); i++ {
		start := c.open(n)
		fields(&list[i], c)
		c.close(start)
	}
}

func readItem[T any](c *Codec, list *[]T, fields func(*T, *Codec)) *T {
	var zero T
	*list = append(*list, zero)
	item := &(*list)[len(*list)-1]
	c.readMessage(func(c *Codec) { fields(item, c) })
	return item
}

// hasRoom ends the decoding if a list has reached its limit.
func (c *Codec) hasRoom(length, limit int) bool {
	if length >= limit {
		c.failf("field %d more than %d times", c.number, limit)
	}
	return length < limit
}
