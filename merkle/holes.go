package merkle

import (
	"bytes"
	"io"
	"sync"
)

// Sparse is implemented by a file that knows where its holes are. They are not read. The blocks are the same either
// way.
type Sparse interface {
	// HoleEnd returns an offset up to which the file certainly has only zeros, from at on. That is at itself if there
	// is data, or if it cannot tell. A hole ends at the end of the file at the latest.
	HoleEnd(at int64) int64
}

// zeroBlock returns the block that a long run of zeros is cut into. Zeros never meet a cut mask.
var zeroBlock = sync.OnceValue(func() Block { return Block{HashBlock(make([]byte, MaxBlock)), MaxBlock} })

// IsZeros reports whether b consists of MaxBlock zeros.
func (b Block) IsZeros() bool { return b.Size == MaxBlock && b == zeroBlock() }

// firstBlock returns the first block of data, which must hold MaxBlock bytes or the rest of the file.
func firstBlock(data []byte) Block {
	const step = 64 // bytes; data is all zeros if it begins so, and repeats at this distance
	var zeros [step]byte
	if len(data) >= MaxBlock && [step]byte(data) == zeros && bytes.Equal(data[:MaxBlock-step], data[step:MaxBlock]) {
		return zeroBlock()
	}
	n := Cut(data)
	return Block{HashBlock(data[:n]), uint32(n)}
}

// A source is a file that is being split. It is safe for concurrent use.
type source struct {
	r      io.ReaderAt
	sparse Sparse // nil if r is not
	size   int64  // bytes beyond it are not read

	mu   sync.Mutex
	hole Span // the last one found: finding its end again may cost as much as its length
}

func newSource(r io.ReaderAt, size int64) *source {
	sparse, _ := r.(Sparse)
	return &source{r: r, sparse: sparse, size: size}
}

// inHole reports whether the MaxBlock bytes from at on are in a hole.
func (s *source) inHole(at int64) bool {
	if s.sparse == nil || s.size-at < MaxBlock {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if at < s.hole.Start || at >= s.hole.End {
		end := s.sparse.HoleEnd(at)
		if end <= at {
			return false
		}
		s.hole = Span{at, end}
	}
	return s.hole.End-at >= MaxBlock
}

// split returns the blocks from start on, until one reaches limit or the file ends. For buf, see Split. It always reads
// the first block of a file, so a small file costs no search for holes.
func (s *source) split(start, limit int64, buf []byte) (list BlockList, _ []byte, err error) {
	for at, more := start, true; more && at < limit; {
		if at > 0 && s.inHole(at) {
			list, at = append(list, zeroBlock()), at+MaxBlock
			continue
		}
		var part BlockList
		more = false
		part, buf, err = splitUntil(io.NewSectionReader(s.r, at, s.size-at), buf, func(done int64, last Block) bool {
			more = last.IsZeros() && s.inHole(at+done)
			return more || at+done >= limit
		})
		if err != nil {
			return nil, buf, err
		}
		list, at = append(list, part...), at+part.Size()
	}
	return list, buf, nil
}
