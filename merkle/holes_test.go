package merkle

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"resonate/internal/test/level"
)

// A holey is a sparse file in memory.
type holey struct {
	content []byte
	data    []Span // sorted; all else is holes
	unit    int64  // holes are reported in multiples of it, as by a file system with large blocks
	read    atomic.Int64
}

func (h *holey) ReadAt(p []byte, at int64) (int, error) {
	n, err := bytes.NewReader(h.content).ReadAt(p, at)
	h.read.Add(int64(n))
	return n, err
}

func (h *holey) HoleEnd(at int64) int64 {
	end := int64(len(h.content))
	if i := slices.IndexFunc(h.data, func(s Span) bool { return s.End > at }); i >= 0 {
		end = h.data[i].Start / h.unit * h.unit
	}
	return max(at, end)
}

// plainSplit is the definition of a file's blocks, without any shortcut.
func plainSplit(data []byte) (list BlockList) {
	for len(data) > 0 {
		n := Cut(data)
		list, data = append(list, Block{HashBlock(data[:n]), uint32(n)}), data[n:]
	}
	return list
}

func randomHoley(rnd *rand.Rand) *holey {
	near := func(n int64) int64 {
		return max(0, rnd.Int64N(n)*MaxBlock+[]int64{-1, 0, 0, 1, rnd.Int64N(MaxBlock)}[rnd.IntN(5)])
	}
	h := &holey{content: make([]byte, near(24)), unit: []int64{1, 4096, 2 << 20}[rnd.IntN(3)]}
	for at, size := near(6), int64(len(h.content)); at < size; at += near(10) {
		s := Span{at, min(size, at+1+[]int64{0, 4095, near(3)}[rnd.IntN(3)])}
		if rnd.IntN(4) > 0 { // else zeros that were written
			for i := s.Start; i < s.End; i++ {
				h.content[i] = byte(rnd.Uint32())
			}
		}
		h.data, at = append(h.data, s), s.End
	}
	return h
}

func TestHolesDoNotChangeBlocks(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	rnd := rand.New(rand.NewPCG(uint64(level.Seed(t)), 0))
	rounds := 20
	if testing.Short() {
		rounds = 6
	}
	for range rounds {
		h := randomHoley(rnd)
		size, want := int64(len(h.content)), plainSplit(h.content)
		check := func(how string, got BlockList, err error) {
			t.Helper()
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("%s of %d bytes with data at %v: got %d other blocks, error %v; want %d", how, size, h.data, len(got), err, len(want))
			}
		}
		got, _, err := Split(bytes.NewReader(h.content), nil)
		check("Split", got, err)
		got, _, err = SplitFile(h, nil)
		check("SplitFile", got, err)
		got, err = SplitAt(h, size, 1+rnd.IntN(4), nil)
		check("SplitAt", got, err)
		got, err = Recut(h, size, plainSplit(make([]byte, size)), h.data)
		check("Recut", got, err)
	}
}

func TestHolesAreNotRead(t *testing.T) {
	t.Parallel()
	const size = 128 << 20
	h := &holey{content: make([]byte, size), data: []Span{{size / 3, size/3 + MaxBlock}}, unit: 4096}
	_, _ = rand.NewChaCha8([32]byte{}).Read(h.content[size/3:][:MaxBlock])
	for name, split := range map[string]func(){
		"SplitFile": func() { _, _, _ = SplitFile(h, nil) },
		"SplitAt":   func() { _, _ = SplitAt(h, size, 2, nil) },
		"Recut":     func() { _, _ = Recut(h, size, slices.Repeat(BlockList{zeroBlock()}, size/MaxBlock), h.data) },
	} {
		h.read.Store(0)
		if split(); h.read.Load() > 8<<20 {
			t.Errorf("%s has read %d bytes, want at most 8 MiB", name, h.read.Load())
		}
	}
	if _, err := SplitAt(h, size+MaxBlock, 2, nil); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a file that has shrunk: got error %v, want %v", err, io.ErrUnexpectedEOF)
	}
}
