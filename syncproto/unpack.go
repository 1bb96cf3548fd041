package syncproto

import (
	"bytes"
	"encoding/binary"

	"github.com/klauspost/compress/zstd"

	"resonate/pkg/encoding/wire"
)

// The codecs of blocks. Part of the format.
const (
	codecNone       = 0
	codecDifference = 2
)

// An inflater reads the frames in the packed messages of one context.
type inflater struct {
	dec    *zstd.Decoder // starts no goroutine
	source bytes.Reader  // the rest of the current message's data
	buf    []byte        // its frames
}

// newDecoder returns a decoder that takes maxWindow bytes and some 500 KB, whatever it reads.
func newDecoder() *zstd.Decoder {
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(maxWindow), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		panic(err) // impossible: the options are constant
	}
	return dec
}

// inflate returns the frames in m, which may have up to limit bytes. They are valid until the next call.
func (f *inflater) inflate(m *packed, limit int) (_ []byte, err error) {
	if m.size > uint64(limit) {
		return nil, &TooLong{kindPacked, m.size, uint64(limit)}
	}
	if f.source.Reset(m.data); m.first {
		if err := f.dec.Reset(&f.source); err != nil {
			return nil, malformed("begin to decompress: %v", err)
		}
	}
	f.buf, err = wire.Fill(f.buf, f.dec, int(m.size), streamBuffer)
	switch {
	case err != nil:
		return nil, malformed("decompress %d bytes: %v", m.size, err)
	case f.source.Len() > 0:
		return nil, malformed("packed message with more than its %d bytes", m.size)
	}
	f.source.Reset(nil)
	return f.buf, nil
}

// nextUnpacked is next for a stream with packed messages. It returns the frames in them, one by one.
func (r *frameReader) nextUnpacked(limit int) ([]byte, error) {
	for len(r.unpacked) == 0 {
		frame, err := r.next(limit)
		if err != nil || Kind(wire.FirstNumber(frame)) != kindPacked {
			return frame, err
		}
		if err := r.unpack(frame, limit); err != nil {
			return nil, err
		}
	}
	size, n := binary.Uvarint(r.unpacked)
	if n <= 0 || size > uint64(len(r.unpacked)-n) {
		return nil, malformed("packed message ends within a frame")
	}
	frame := r.unpacked[n:][:size]
	if r.unpacked = r.unpacked[n+int(size):]; len(r.unpacked) == 0 {
		r.unpacked = nil // the buffer goes with the context
	}
	if Kind(wire.FirstNumber(frame)) == kindPacked {
		return nil, malformed("packed message within another")
	}
	return frame, nil
}

// unpack decompresses the packed message in frame into r.unpacked.
func (r *frameReader) unpack(frame []byte, limit int) error {
	m := new(packed)
	if _, err := decode(frame, func(Kind) Message { return m }); err != nil {
		return err
	}
	switch {
	case m.size == 0:
		r.inflater = nil
		return nil
	case r.inflater == nil && !m.first:
		return malformed("packed message without a context")
	case r.inflater == nil:
		r.inflater = &inflater{dec: newDecoder()}
	}
	var err error
	r.unpacked, err = r.inflater.inflate(m, limit)
	return err
}
