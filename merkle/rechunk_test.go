package merkle

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"resonate/internal/test/level"
)

// A counted is a file that counts what is read of it.
type counted struct {
	*bytes.Reader
	read int
}

func (c *counted) ReadAt(p []byte, at int64) (int, error) {
	n, err := c.Reader.ReadAt(p, at)
	c.read += n
	return n, err
}

// TestRecut changes a file again and again, and compares what is cut again with what is cut as a whole.
func TestRecut(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("computes for seconds in one goroutine")
	}
	t.Parallel()
	random, source := rand.New(rand.NewPCG(1, 2)), rand.NewChaCha8([32]byte{1})
	noise := func(n int) []byte {
		b := make([]byte, n)
		source.Read(b) // never fails
		return b
	}
	data := noise(8 << 20)
	old, _, err := Split(bytes.NewReader(data), nil)
	if err != nil {
		t.Fatal(err)
	}
	for round := range 50 {
		var written []Span
		for range random.IntN(4) {
			at := random.IntN(len(data) + 1)
			some := noise(random.IntN(10_000))
			if random.IntN(4) == 0 {
				some = make([]byte, random.IntN(1<<20)) // zeros have no cuts but at most
			}
			written = append(written, Span{int64(at), int64(at + len(some))})
			data = append(data[:at], append(some, data[min(at+len(some), len(data)):]...)...)
		}
		if random.IntN(5) == 0 {
			data = data[:random.IntN(len(data)+1)]
		}
		want, _, err := Split(bytes.NewReader(data), nil)
		if err != nil {
			t.Fatal(err)
		}
		file := &counted{Reader: bytes.NewReader(data)}
		got, err := Recut(file, int64(len(data)), old, written)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("round %d, %d bytes, written %v: got %d blocks, %v; want the %d of Split",
				round, len(data), written, len(got), err, len(want))
		}
		if len(written) == 0 && file.read > 2*MaxBlock {
			t.Errorf("round %d: %d bytes were read though nothing was written", round, file.read)
		}
		if old = got; len(data) < 1<<20 {
			data = append(data, noise(8<<20)...)
			old, _, _ = Split(bytes.NewReader(data), nil)
		}
	}
}
