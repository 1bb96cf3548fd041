package syncproto

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A packed message holds other frames, compressed. The packed messages of a stream continue one zstd frame, the
// context, so that each file is compressed with the help of those before it. Plain frames may come in between.
//
// A context takes megabytes at both ends, so it exists only during a burst: a single edit is sent plain, and a stream
// at rest keeps nothing.
type packed struct {
	size  uint64 // bytes of the frames; 0 ends the context
	first bool   // data begins a new context
	data  []byte // whole zstd blocks; aliases the frame
}

func (m *packed) kind() Kind { return kindPacked }

func (m *packed) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.size)
	wire.Bool(c, 2, &m.first)
	wire.Alias(c, 3, &m.data)
}

func (m *packed) check() error { return nil }

const (
	maxWindow  = 2 << 20  // bytes of history in a context; part of the format
	packMargin = 1 << 10  // bytes by which packing can lengthen a frame of up to MaxFrame
	minPacked  = 512      // shorter writes are sent plain, and do not prolong a burst
	minBurst   = 64 << 10 // bytes that a burst must have before it is compressed

	// burstPause is the silence that ends a burst. It is shorter than the time after which an idle replica returns its
	// garbage to the system.
	burstPause = 250 * time.Millisecond

	// maxContexts is how many streams of this process keep an encoder between writes. Any others begin a context for
	// each write. So the memory for encoders, up to 9 MB each, does not grow with the number of peers.
	maxContexts = 12
)

// An encoder is a zstd context, with the buffer that it writes to.
type encoder struct {
	*zstd.Encoder
	level level
	out   bytes.Buffer
}

var (
	encoders     [levelBetter + 1]sync.Pool // of idle encoders, by level
	encodersUsed atomic.Int32
)

// takeEncoder returns an encoder at the start of a context. It starts no goroutine.
func takeEncoder(l level) *encoder {
	encodersUsed.Add(1)
	e, ok := encoders[l].Get().(*encoder)
	if !ok {
		// An encoder takes twice its window, and a decoder once.
		window := map[level]int{levelFastest: merkle.MaxBlock, levelDefault: maxWindow / 2, levelBetter: maxWindow}[l]
		speed := map[level]zstd.EncoderLevel{
			levelFastest: zstd.SpeedFastest, levelDefault: zstd.SpeedDefault, levelBetter: zstd.SpeedBetterCompression,
		}[l]
		z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithWindowSize(window),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
		if err != nil {
			panic(err) // impossible: the options are constant
		}
		e = &encoder{Encoder: z, level: l}
	}
	e.out.Reset()
	e.Reset(&e.out)
	return e
}

func (e *encoder) release() {
	encodersUsed.Add(-1)
	encoders[e.level].Put(e)
}

// A packer writes frames to a stream, and compresses them if that pays off. Its owner calls rest after burstPause
// without a write, and at the end.
type packer struct {
	w      io.Writer
	line   Line // may be nil
	limit  int  // of a frame
	bare   bool // the next write has no contents of files
	effort levelTuner
	burst  int       // bytes since the last pause, up to minBurst
	last   time.Time // when the last of them was written
	counts bool      // the next write is part of the burst
	enc    *encoder  // nil: the next packed message begins a context
	open   bool      // the reader has a context
	frame  []byte    // scratch
}

func newPacker(w io.Writer, limit int) *packer {
	return &packer{w: w, limit: limit, effort: newEffort()}
}

// level returns the level for the next n bytes.
func (p *packer) level(n int) level {
	if time.Since(p.last) >= burstPause {
		p.burst = 0
	}
	p.last, p.counts = time.Now(), true
	if p.burst = min(p.burst+n, minBurst); p.burst < minBurst {
		return levelOff
	}
	if p.bare { // an announcement takes a hundred times longer to apply than to compress, however fast the line
		return max(p.effort.level, levelFastest)
	}
	return p.effort.next(n)
}

// write writes whole frames with one Write. With pack, it may compress them.
func (p *packer) write(frames []byte, pack bool) (err error) {
	if n := len(frames); pack && n >= minPacked && n <= p.limit-packMargin {
		if l := p.level(n); l != levelOff {
			if frames, err = p.pack(frames, l); err != nil {
				return err
			}
			p.effort.packed(n, len(frames))
		}
	}
	if !p.counts {
		_, err = p.w.Write(frames)
		return err
	}
	var backlog, rate int64
	known := false
	if p.line != nil {
		backlog, rate, known = p.line.Backlog()
	}
	began := time.Now()
	_, err = p.w.Write(frames)
	p.last, p.counts = time.Now(), false
	if known {
		p.effort.waited(backlog, rate, p.last)
	} else {
		p.effort.wrote(p.last.Sub(began))
	}
	return err
}

// pack returns a frame that holds frames. It is valid until the next call.
func (p *packer) pack(frames []byte, l level) (_ []byte, err error) {
	m := &packed{size: uint64(len(frames)), first: p.enc == nil || p.enc.level != l}
	if m.first {
		p.restart()
		p.enc, p.open = takeEncoder(l), true
	}
	p.enc.out.Reset()
	if _, err = p.enc.Write(frames); err == nil {
		err = p.enc.Flush()
	}
	if err == nil {
		m.data = p.enc.out.Bytes()
		p.frame, err = appendFrame(p.frame[:0], m, p.limit)
	}
	if encodersUsed.Load() > maxContexts {
		p.restart()
	}
	return p.frame, err
}

// restart makes the next packed message begin a context.
func (p *packer) restart() {
	if p.enc != nil {
		p.enc.release()
		p.enc = nil
	}
}

// rest frees the memory of a burst.
func (p *packer) rest() {
	p.restart()
	p.open, p.frame = false, nil
}
