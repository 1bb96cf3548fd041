package checkpoint

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"resonate/internal/test/level"
	"resonate/internal/test/walfile"
	"resonate/merkle"
)

func noise(rng *rand.Rand, size int) []byte {
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	return data
}

func TestPredictionHasTheBlocksOfTheResult(t *testing.T) {
	rng := rand.New(rand.NewPCG(uint64(level.Seed(t)), 0))
	all := append(noise(rng, 1<<20), make([]byte, 1<<20)...) // zeros make blocks of the greatest size
	for round := range 40 {
		before := all[:(1+rng.IntN(len(all)/walfile.PageSize))*walfile.PageSize]
		pages := len(before) / walfile.PageSize
		if round%2 == 1 {
			pages = 1 + rng.IntN(pages+2000)
		}
		want := make([]byte, pages*walfile.PageSize)
		copy(want, before)
		var log []byte
		for range 1 + rng.IntN(6) {
			page, data := rng.IntN(pages), noise(rng, walfile.PageSize)
			log = walfile.Append(log, page+1, data, pages)
			copy(want[page*walfile.PageSize:], data)
		}
		commits, _ := ParseWAL(log)
		p := prediction{blocks: merkle.BlocksIn(before)}
		if got, err := p.apply(bytes.NewReader(before), commits); err != nil || got.Root() != merkle.BlocksIn(want).Root() {
			t.Fatalf("round %d, from %d to %d bytes: other blocks than the result has; error: %v", round, len(before), len(want), err)
		}
	}
}

func TestPredictionReadsLittleAndVerifiesIt(t *testing.T) {
	before := noise(rand.New(rand.NewPCG(1, 2)), 4<<20)
	commits, _ := ParseWAL(walfile.Append(nil, 1, []byte("new"), len(before)/walfile.PageSize))
	p := prediction{blocks: merkle.BlocksIn(before)}
	if _, err := p.apply(bytes.NewReader(before), commits); err != nil || p.read > 2*merkle.MaxBlock {
		t.Errorf("read %d bytes, want at most two blocks; error: %v", p.read, err)
	}
	before[1000]++
	if _, err := p.apply(bytes.NewReader(before), commits); !errors.Is(err, errChanged) {
		t.Errorf("of a changed database: got %v, want %v", err, errChanged)
	}
}

func TestPagesIn(t *testing.T) {
	data := append(noise(rand.New(rand.NewPCG(1, 2)), 1<<20), make([]byte, 1<<20)...)
	for _, size := range []int64{0, 512, 4096, 1 << 20, 3 << 19, 2 << 20} {
		copy(data, walfile.FirstPage(int(size/walfile.PageSize)))
		want := pages{merkle.BlocksIn(data[:size]).Root(), size}
		if got, err := pagesIn(bytes.NewReader(data), merkle.BlocksIn(data)); err != nil || got != want {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
	blocks := merkle.BlocksIn(data)
	data[5000]++
	if _, err := pagesIn(bytes.NewReader(data), blocks); !errors.Is(err, errChanged) {
		t.Errorf("of a changed file: got %v, want %v", err, errChanged)
	}
}
