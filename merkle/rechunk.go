package merkle

import (
	"fmt"
	"io"
	"slices"
)

// A Span is a part of a file: bytes from Start on, up to End.
type Span struct{ Start, End int64 }

// Recut returns the blocks of a file of size bytes that had the blocks old before the given spans were written. The
// result equals that of Split, because a cut depends only on the content of its block. So Recut reads only from each
// written block until a cut coincides with an old one. If r is shorter than size, the error wraps io.EOF.
func Recut(r io.ReaderAt, size int64, old BlockList, written []Span) (BlockList, error) {
	written = slices.Clone(written)
	if was := old.Size(); was != size { // the last block ended at EOF, not at a real cut
		written = append(written, Span{min(was, size) - 1, max(was, size)})
	}
	slices.SortFunc(written, func(a, b Span) int { return int(min(max(a.Start-b.Start, -1), 1)) })
	list := make(BlockList, 0, len(old))
	var buf []byte
	file := newSource(r, size)
	for at, oldAt, dirtyTo := int64(0), int64(0), int64(0); at < size; {
		for len(old) > 0 && oldAt < at {
			oldAt += int64(old[0].Size)
			old = old[1:]
		}
		if len(old) > 0 && oldAt == at {
			end := at + int64(old[0].Size)
			for len(written) > 0 && written[0].Start < end {
				dirtyTo = max(dirtyTo, written[0].End)
				written = written[1:]
			}
			if dirtyTo <= at {
				list, at = append(list, old[0]), end
				continue
			}
		}
		if len(list) > 0 && list[len(list)-1].IsZeros() && file.inHole(at) {
			list, at = append(list, zeroBlock()), at+MaxBlock
			continue
		}
		if buf == nil {
			buf = make([]byte, MaxBlock)
		}
		n, err := r.ReadAt(buf[:min(MaxBlock, size-at)], at)
		if int64(n) < min(MaxBlock, size-at) {
			return nil, fmt.Errorf("split %d bytes again: %w", size, err)
		}
		b := firstBlock(buf[:n])
		list, at = append(list, b), at+int64(b.Size)
	}
	return list, nil
}

// Unmoved returns the spans in which l has the same blocks as old, at the same offsets. They are sorted and not
// adjacent.
func (l BlockList) Unmoved(old BlockList) (spans []Span) {
	var at, oldAt int64
	for _, b := range l {
		for len(old) > 0 && oldAt < at {
			oldAt, old = oldAt+int64(old[0].Size), old[1:]
		}
		end := at + int64(b.Size)
		switch last := len(spans) - 1; {
		case len(old) == 0 || oldAt != at || old[0] != b:
		case last >= 0 && spans[last].End == at:
			spans[last].End = end
		default:
			spans = append(spans, Span{at, end})
		}
		at = end
	}
	return spans
}
