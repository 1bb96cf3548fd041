package merkle

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"sync"
)

// Split reads r to its end and returns its blocks. buf is scratch space. It is grown as needed, and returned for the
// next call.
func Split(r io.Reader, buf []byte) (BlockList, []byte, error) {
	return splitUntil(r, buf, func(int64, Block) bool { return false })
}

// SplitFile is Split for a file from its start. If r is Sparse, it skips the holes.
func SplitFile(r io.ReaderAt, buf []byte) (BlockList, []byte, error) {
	return newSource(r, math.MaxInt64).split(0, math.MaxInt64, buf)
}

// splitUntil is like Split, but stops after a block for which stop is true. done is the size of all blocks so far.
func splitUntil(r io.Reader, buf []byte, stop func(done int64, last Block) bool) (BlockList, []byte, error) {
	if cap(buf) < MinBlock {
		buf = make([]byte, MinBlock)
	}
	buf = buf[:cap(buf)]
	var list BlockList
	var done int64
	start, end := 0, 0
	for eof := false; ; {
		for !eof && end-start < MaxBlock {
			if end == len(buf) {
				buf, start, end = makeRoom(buf, start, end)
			}
			n, err := r.Read(buf[end:min(len(buf), end+MaxBlock)]) // no more: a hole may follow
			end += n
			if err == io.EOF {
				eof = true
			} else if err != nil {
				return nil, buf, err
			}
		}
		if start == end {
			return list, buf, nil
		}
		b := firstBlock(buf[start:end])
		list = append(list, b)
		start += int(b.Size)
		if done += int64(b.Size); stop(done, b) {
			return list, buf, nil
		}
	}
}

// makeRoom moves buf[start:end] to the front, into a larger buffer if it fills this one.
func makeRoom(buf []byte, start, end int) ([]byte, int, int) {
	to := buf
	if start < len(buf)/2 && len(buf) < 4*MaxBlock {
		to = make([]byte, min(4*len(buf), 4*MaxBlock))
	}
	n := copy(to, buf[start:end])
	return to, 0, n
}

// The regions of a large file are split in parallel, each as if a block began at its start. That is rarely true, but
// the cuts coincide with the real ones after a few blocks, and only the part before is cut again. Sizes are in bytes.
const (
	minRegion = 4 << 20
	maxRegion = 16 << 20
)

// scratch are the buffers of SplitAt.
var scratch = sync.Pool{New: func() any { return new(make([]byte, 4*MaxBlock)) }}

// SplitAt returns the same blocks as Split for the first size bytes of r, using up to workers goroutines. Each has a
// buffer of 2 MiB, and exits before SplitAt returns. If r is shorter than size, the error is io.ErrUnexpectedEOF.
// grown, if not nil, is called with the new blocks whenever the known prefix of the list grows. Its calls are
// serialized, and block the other workers. If r is Sparse, SplitAt skips the holes.
func SplitAt(r io.ReaderAt, size int64, workers int, grown func(BlockList)) (BlockList, error) {
	region := min(max((size/int64(max(workers, 1))+MaxBlock-1)/MaxBlock*MaxBlock, minRegion), maxRegion)
	count := int(max((size+region-1)/region, 1))
	s := stitcher{source: newSource(r, size), region: region, ready: make([]BlockList, count)}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var failed error
	next := 0
	take := func() (i int, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		next++
		return next - 1, next <= count && failed == nil
	}
	put := func(i int, list BlockList, err error) {
		mu.Lock()
		defer mu.Unlock()
		before := len(s.list)
		if err == nil && failed == nil {
			err = s.add(i, list)
		}
		if failed = cmp.Or(failed, err); failed == nil && grown != nil && len(s.list) > before {
			grown(s.list[before:len(s.list):len(s.list)])
		}
	}
	for range min(max(workers, 1), count) {
		wg.Go(func() {
			for i, ok := take(); ok; i, ok = take() {
				list, err := s.splitFrom(int64(i)*region, region)
				put(i, list, err)
			}
		})
	}
	wg.Wait()
	if failed != nil {
		return nil, failed
	}
	return s.list, nil
}

// splitFrom splits the file from start on, until at least region bytes are covered.
func (s *source) splitFrom(start, region int64) (BlockList, error) {
	buf := scratch.Get().(*[]byte)
	defer scratch.Put(buf)
	list, _, err := s.split(start, start+region, *buf)
	if err != nil {
		return nil, err
	}
	if list.Size() < min(region, s.size-start) {
		return nil, fmt.Errorf("split %d bytes: %w", s.size, io.ErrUnexpectedEOF)
	}
	return list, nil
}

// A stitcher joins the block lists of regions into that of the file, as they become ready.
type stitcher struct {
	*source
	region int64
	ready  []BlockList // of regions that are split but not yet joined; empty only for an empty file
	next   int         // the first region that is not joined
	list   BlockList   // the joined blocks
	at     int64       // where that ends
}

// add records the list of region i, and joins all regions that are ready in order.
func (s *stitcher) add(i int, list BlockList) error {
	s.ready[i] = list
	for s.next < len(s.ready) && s.ready[s.next] != nil {
		rest := s.ready[s.next]
		s.ready[s.next] = nil
		if err := s.join(int64(s.next)*s.region, rest); err != nil {
			return err
		}
		s.next++
	}
	return nil
}

// join appends the list of the region that begins at start. If start is inside the last joined block, it cuts new
// blocks until a cut coincides with one of the region's.
func (s *stitcher) join(start int64, rest BlockList) error {
	end := start + s.region
	for s.at < s.size && s.at < end {
		for len(rest) > 0 && start < s.at {
			start += int64(rest[0].Size)
			rest = rest[1:]
		}
		if start == s.at && len(rest) > 0 {
			s.list = append(s.list, rest...)
			s.at += rest.Size()
			return nil
		}
		one, err := s.splitFrom(s.at, 1)
		if err != nil {
			return err
		}
		s.list = append(s.list, one...)
		s.at += one.Size()
	}
	return nil
}
