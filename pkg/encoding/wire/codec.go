package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Codec is passed to the method that defines the fields of a message. It either writes or reads them. It is valid
// until that method returns.
type Codec struct {
	buf     []byte // the output so far, or the whole input
	writing bool

	format *Format
	text   string // buf as a string, if the format shares text
	err    error
	skim   bool
	end    int    // where in buf the innermost message ends
	seen   uint64 // bit n: field n of that message was read

	// The field that is to be read next. Its number is 0 at the end of a message, after an error, and while writing.
	number      Number
	typ         protowire.Type
	uint        uint64
	start, stop int // the range of its bytes in buf; the field ends at stop
}

// codecs saves an allocation for each message: a Codec escapes to the heap, because it is passed to a function value.
var codecs = sync.Pool{New: func() any { return new(Codec) }}

func (c *Codec) release() {
	*c = Codec{}
	codecs.Put(c)
}

// Append appends the fields of a message to b.
func Append(b []byte, fields func(*Codec)) []byte {
	c := codecs.Get().(*Codec)
	c.buf, c.writing = b, true
	fields(c)
	b = c.buf
	c.release()
	return b
}

// AppendEnvelope appends a message as the field n, even if it is empty.
func AppendEnvelope(b []byte, n Number, fields func(*Codec)) []byte {
	return Append(b, func(c *Codec) { Always(c, n, fields) })
}

// Decode reads the fields of the message b.
func (f *Format) Decode(b []byte, fields func(*Codec)) error {
	c := codecs.Get().(*Codec)
	c.format, c.buf, c.end = f, b, len(b)
	if f.SharedText {
		c.text = string(b)
	}
	c.readFields(fields)
	err := c.err
	c.release()
	return err
}

// Writing reports whether c encodes.
func (c *Codec) Writing() bool { return c.writing }

// Next returns the number of the field that is to be read next, or 0 if there is none.
func (c *Codec) Next() Number { return c.number }

// Seen returns a bit for each known field of the current message that was read so far: bit n for field n.
func (c *Codec) Seen() uint64 { return c.seen }

// Skim sets whether the decoder skips the values of the fields that are defined from now on. It still checks their wire
// types, and that they occur once.
func (c *Codec) Skim(on bool) { c.skim = on }

// Fail ends the decoding with err, unless err is nil. Only the first error is kept.
func (c *Codec) Fail(err error) {
	if err != nil && c.err == nil {
		c.err, c.number = err, 0
	}
}

func (c *Codec) failf(format string, args ...any) {
	c.Fail(fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), c.format.Err))
}

// Varint writes u as the field n. While decoding it returns the value of that field, if it is the next one.
func (c *Codec) Varint(n Number, u uint64) (value uint64, read bool) {
	if c.writing {
		c.buf = AppendUint(c.buf, n, u)
	} else if c.number == n && c.accept(protowire.VarintType, false) {
		value, read = c.uint, true
		c.advance()
	}
	return value, read
}

// Write writes the field n with the bytes that body appends, even if there are none. It does nothing while decoding.
func (c *Codec) Write(n Number, body func([]byte) []byte) {
	if c.writing {
		start := c.open(n)
		c.buf = body(c.buf)
		c.close(start)
	}
}

// WriteFields writes the whole fields that add appends.
func (c *Codec) WriteFields(add func([]byte) []byte) {
	if c.writing {
		c.buf = add(c.buf)
	}
}

// Read returns the bytes of the field n, if it is the next one. They alias the message.
func (c *Codec) Read(n Number) (b []byte, read bool) {
	if c.number != n {
		return nil, false
	}
	return c.read(false)
}

// ReadItem is Read for a repeated field.
func (c *Codec) ReadItem(n Number) (b []byte, read bool) {
	if c.number != n {
		return nil, false
	}
	return c.read(true)
}

func (c *Codec) read(repeated bool) ([]byte, bool) {
	if !c.accept(protowire.BytesType, repeated) {
		return nil, false
	}
	b := c.bytes()
	c.advance()
	return b, true
}

// open writes the tag of the field n and one byte for its length. It returns where the value begins.
func (c *Codec) open(n Number) int {
	c.buf = append(appendTag(c.buf, n, protowire.BytesType), 0)
	return len(c.buf)
}

// close writes the length of the value that begins at start. It moves the value if the length needs more than a byte.
func (c *Codec) close(start int) {
	size := len(c.buf) - start
	if more := protowire.SizeVarint(uint64(size)) - 1; more > 0 {
		c.buf = append(c.buf, make([]byte, more)...)
		copy(c.buf[start+more:], c.buf[start:start+size])
	}
	binary.PutUvarint(c.buf[start-1:], uint64(size))
}

// readFields reads from stop to end. A field is unknown if a whole call of fields does not consume it.
func (c *Codec) readFields(fields func(*Codec)) {
	for c.advance(); c.number != 0; {
		at := c.stop
		if fields(c); c.number != 0 && c.stop == at {
			c.advance()
		}
	}
}

// readMessage reads the next field, which was accepted, as a message.
func (c *Codec) readMessage(fields func(*Codec)) {
	end, seen, stop := c.end, c.seen, c.stop
	c.end, c.seen, c.stop = stop, 0, c.start
	c.readFields(fields)
	c.end, c.seen, c.stop, c.skim = end, seen, stop, false
	c.advance()
}

// accept checks the next field against the wire type t, and reports whether its value should be read.
func (c *Codec) accept(t protowire.Type, repeated bool) bool {
	bit := uint64(1) << uint(c.number)
	if c.typ != t && !c.format.Lenient || c.seen&bit != 0 && c.format.Once && !repeated {
		c.failf("field %d has the wrong wire type, or is repeated", c.number)
		return false
	}
	c.seen |= bit
	if c.skim {
		c.advance()
	}
	return !c.skim
}

// bytes returns the bytes of the next field; nil if it has none.
func (c *Codec) bytes() []byte {
	if c.start == c.stop {
		return nil
	}
	return c.buf[c.start:c.stop:c.stop]
}

// advance makes the field that begins at stop the next one.
func (c *Codec) advance() {
	for c.number = 0; c.number == 0 && c.stop < c.end && c.err == nil; {
		b := c.buf[c.stop:c.end]
		tag, n := uint64(b[0]), 1
		if tag >= 0x80 {
			tag, n = protowire.ConsumeVarint(b)
		}
		number := tag >> 3
		if n < 0 || number == 0 || number > math.MaxInt32 ||
			number > uint64(protowire.MaxValidNumber) && c.format.LowNumbers {
			c.failf("protobuf field without a valid tag")
			return
		}
		c.number, c.typ = Number(number), protowire.Type(tag&7)
		c.stop += n
		c.scanValue(b[n:])
	}
}

// scanValue finds the value of the next field at the beginning of b. It clears the number of a field that is skipped.
func (c *Codec) scanValue(b []byte) {
	var u, length uint64
	n := -1
	switch {
	case c.typ == protowire.VarintType:
		u, n = protowire.ConsumeVarint(b)
	case c.typ == protowire.BytesType && len(b) > 0 && b[0] < 0x80:
		length, n = uint64(b[0]), 1
	case c.typ == protowire.BytesType:
		length, n = protowire.ConsumeVarint(b)
	case c.format.Lenient:
		if n = protowire.ConsumeFieldValue(c.number, c.typ, b); n >= 0 {
			c.number = 0
		}
	case c.typ == protowire.Fixed64Type:
		u, n = protowire.ConsumeFixed64(b)
	case c.typ == protowire.Fixed32Type && len(b) >= 4:
		u, n = uint64(binary.LittleEndian.Uint32(b)), 4
	}
	if n < 0 || length > uint64(len(b)-n) {
		c.failf("protobuf field %d is truncated, or has an unknown wire type", c.number)
		return
	}
	c.uint, c.start = u, c.stop+n
	c.stop = c.start + int(length)
}
