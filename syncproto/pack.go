package syncproto

import (
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"resonate/merkle"
)

// The codecs of blocks. Part of the format.
const (
	codecNone = 0
	codecZstd = 1
)

// Blocks are compressed only on a slow stream, and only while that shrinks the file's blocks by an eighth. A stream is
// slow if it carries less than 50 MB/s, and compression is at least twice as fast. On faster streams, four of which run
// at once, the CPU would become the bottleneck.
const (
	slowStream = 20        // nanoseconds per byte
	packGain   = 8         // a block must shrink by 1/packGain
	packTries  = 2         // consecutive incompressible blocks after which a file is sent as it is
	meterStart = 512 << 10 // too few bytes to judge by: they may only have filled buffers
	meterSpan  = 4 << 20   // bytes over which speed is averaged
)

// A meter keeps a moving average of the time per byte.
type meter struct {
	bytes int64
	took  time.Duration
}

func (m *meter) add(n int, d time.Duration) {
	m.bytes += int64(n)
	m.took += d
	if m.bytes > meterSpan {
		m.bytes /= 2
		m.took /= 2
	}
}

// perByte returns how many nanoseconds a byte takes.
func (m *meter) perByte() float64 { return float64(m.took) / float64(max(m.bytes, 1)) }

// slow reports whether the measurements show a slow stream.
func (m *meter) slow() bool { return m.bytes >= meterStart && m.perByte() > slowStream }

// A timedWriter measures the speed of writes.
type timedWriter struct {
	w     io.Writer
	meter meter
}

func (t *timedWriter) Write(b []byte) (int, error) {
	start := time.Now()
	n, err := t.w.Write(b)
	t.meter.add(n, time.Since(start))
	return n, err
}

// A packer compresses the blocks of one file at a time, if that pays off. The zero value is ready to use.
type packer struct {
	enc            *zstd.Encoder
	packing        meter
	incompressible int // consecutive incompressible blocks of this file
	out            []byte
}

// reset prepares p for the next file.
func (p *packer) reset() { p.incompressible = 0 }

// pack returns the bytes to send for data, and their codec. They are valid until the next call.
func (p *packer) pack(data []byte, stream *meter) ([]byte, uint32) {
	if !stream.slow() || stream.perByte() < 2*p.packing.perByte() || p.incompressible >= packTries {
		return data, codecNone
	}
	if p.enc == nil {
		p.enc = newEncoder()
	}
	start := time.Now()
	p.out = p.enc.EncodeAll(data, p.out[:0])
	p.packing.add(len(data), time.Since(start))
	if len(p.out) > len(data)-len(data)/packGain {
		p.incompressible++
		return data, codecNone
	}
	p.incompressible = 0
	return p.out, codecZstd
}

// newEncoder returns an encoder for whole blocks. It starts no goroutine, and allocates 1.3 MB on first use.
func newEncoder() *zstd.Encoder {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(merkle.MaxBlock), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
	if err != nil {
		panic(err) // impossible: the options are constant
	}
	return enc
}

// An unpacker decompresses blocks. Its zero value is ready.
type unpacker struct {
	dec *zstd.Decoder // starts no goroutine, because it decodes whole blocks
	buf []byte
}

// unpack decompresses a block of exactly size bytes, or returns ErrWrongHash. The result is valid until the next call.
// Memory use is limited to one block plus a window of the same size.
func (u *unpacker) unpack(packed []byte, size int) ([]byte, error) {
	if u.dec == nil {
		dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(merkle.MaxBlock), zstd.WithDecoderMaxWindow(merkle.MaxBlock), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			panic(err) // impossible: the options are constant
		}
		u.dec = dec
	}
	if cap(u.buf) < size {
		u.buf = make([]byte, size)
	}
	data, err := u.dec.DecodeAll(packed, u.buf[:0:size])
	if err != nil || len(data) != size {
		return nil, ErrWrongHash
	}
	return data, nil
}
