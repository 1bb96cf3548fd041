package syncproto

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"

	testlevel "resonate/internal/test/level"
	"resonate/merkle"
)

// zstdOf compresses data as whoever means harm may do it: with any window, whatever its size.
func zstdOf(t testing.TB, data []byte) []byte {
	t.Helper()
	enc, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer enc.Close()
	return enc.EncodeAll(data, nil)
}

// packedOf returns a packed message that begins a context, and holds data.
func packedOf(t testing.TB, data []byte) *packed {
	t.Helper()
	e := takeEncoder(levelFastest)
	defer e.release()
	if _, err := e.Write(data); err != nil || e.Flush() != nil {
		t.Fatal("cannot compress")
	}
	return &packed{size: uint64(len(data)), first: true, data: bytes.Clone(e.out.Bytes())}
}

// readAll reads frames until an error, which it returns.
func readAll(t *testing.T, stream []byte) error {
	for r := newFrameReader(bytes.NewReader(stream)); ; {
		frame, err := r.nextUnpacked(maxBlockFrame)
		if err != nil {
			return err
		}
		if len(frame) > maxBlockFrame || r.inflater != nil && cap(r.inflater.buf) > 2*maxBlockFrame {
			t.Errorf("a frame of %d bytes, or too large a buffer", len(frame))
		}
	}
}

func badPacked(t testing.TB) map[string][]byte {
	ack := frames(&Ack{Seqs: []uint64{1, 2, 3}})
	good, bomb := packedOf(t, ack), packedOf(t, make([]byte, 64<<20))
	hugeWindow := bytes.Clone(good.data)
	hugeWindow[5] = 12 << 3 // 4 MiB: RFC 8878, section 3.1.1.1.2
	return map[string][]byte{
		"bomb":              frames(bomb),
		"understated bomb":  frames(&packed{size: 1000, first: true, data: bomb.data}),
		"too few bytes":     frames(&packed{size: good.size + 1, first: true, data: good.data}),
		"window too large":  frames(&packed{size: good.size, first: true, data: hugeWindow}),
		"no context":        frames(&packed{size: good.size, data: good.data}),
		"after the end":     frames(good, &packed{}, &packed{size: good.size, data: append([]byte{byte(len(ack) << 3), 0, 0}, ack...)}),
		"garbage":           frames(&packed{size: 7, first: true, data: []byte("garbage")}),
		"half a frame":      frames(packedOf(t, ack[:len(ack)-1])),
		"overstated frame":  frames(packedOf(t, binary.AppendUvarint(nil, 1<<63))),
		"packed once again": frames(packedOf(t, frames(good))),
	}
}

func TestPackedIsRefused(t *testing.T) {
	if testlevel.RanAlone(t) {
		return
	}
	for name, stream := range badPacked(t) {
		var err error
		if n := allocatedBy(func() { err = readAll(t, stream) }); n > 2*maxWindow {
			t.Errorf("%s: %d bytes allocated", name, n)
		}
		if !errors.Is(err, merkle.ErrFormat) && !errors.As(err, new(*TooLong)) {
			t.Errorf("%s: got %v, want ErrFormat or TooLong", name, err)
		}
	}
}

// FuzzPacked takes bytes for a stream with packed messages.
func FuzzPacked(f *testing.F) {
	ack := frames(&Ack{Seqs: []uint64{1, 2, 3}})
	f.Add(frames(packedOf(f, bytes.Repeat(ack, 100)), &Ack{}, &packed{}, packedOf(f, ack)))
	for _, stream := range badPacked(f) {
		f.Add(stream)
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		err := readAll(t, stream)
		if err != io.EOF && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, merkle.ErrFormat) && !errors.As(err, new(*TooLong)) {
			t.Errorf("got %v, want the end of the stream, ErrFormat or TooLong", err)
		}
	})
}
