package merkle

import "resonate/pkg/encoding/wire"

// Entries and versions have a codec that is written by hand. Their bytes are hashed, and those of a newer resonate are
// kept as they came. They are encoded for every hash, into buffers on the stack that a wire.Codec would move to the
// heap.

var format = wire.Format{Err: ErrFormat}

// Fields calls each with every field of the protobuf message b, in order. Its own errors wrap ErrFormat.
func Fields(b []byte, each func(wire.Field) error) error { return format.Fields(b, each) }

// EntryField encodes or decodes the canonical bytes of an entry as field n of another message. A nil entry is omitted.
func EntryField(c *wire.Codec, n wire.Number, e **Entry) {
	if c.Writing() && *e != nil {
		c.Write(n, (*e).Append)
	} else if b, read := c.Read(n); read {
		var err error
		*e, err = DecodeEntry(b)
		c.Fail(err)
	}
}

// BlocksField encodes or decodes a block list as field n of another message. An empty list is omitted.
func BlocksField(c *wire.Codec, n wire.Number, list *BlockList) {
	if c.Writing() && len(*list) > 0 {
		c.Write(n, list.Append)
	} else if b, read := c.Read(n); read && len(b) == 0 {
		*list = nil
	} else if read {
		var err error
		*list, err = DecodeBlockList(b)
		c.Fail(err)
	}
}

// VectorField encodes or decodes the components of a vector as the repeated field n of another message.
func VectorField(c *wire.Codec, n wire.Number, v *Vector) {
	c.WriteFields(func(b []byte) []byte { return AppendVector(b, n, *v) })
	for b, read := c.ReadItem(n); read; b, read = c.ReadItem(n) {
		var err error
		*v, err = addComponent(*v, b)
		c.Fail(err)
	}
}
