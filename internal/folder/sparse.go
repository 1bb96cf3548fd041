package folder

import (
	"bytes"
	"io"
	"os"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// page is the unit of holes in bytes. Nearly all file systems allocate in this unit.
const page = 4 << 10

var zeroPage [page]byte

// WriteSparse writes data at an offset of a new file. It skips pages of zeros, which stay holes if nothing else was
// written there. EndSparse completes the file. Several goroutines may write different parts at once.
func WriteSparse(f *os.File, data []byte, offset int64) error {
	for len(data) > 0 {
		n, hole := run(data, offset)
		if !hole {
			if _, err := f.WriteAt(data[:n], offset); err != nil {
				return err
			}
		}
		data, offset = data[n:], offset+int64(n)
	}
	return nil
}

// run returns the length of the first run in data, and whether it is a hole. A run is either whole pages of zeros, or
// the bytes up to the next such page. offset is the place of data in the file.
func run(data []byte, offset int64) (n int, hole bool) {
	for n < len(data) {
		end := min(len(data), n+page-int((offset+int64(n))%page))
		zero := end-n == page && bytes.Equal(data[n:end], zeroPage[:])
		if n > 0 && zero != hole {
			break
		}
		n, hole = end, zero
	}
	return n, hole
}

// CopySparse copies a file into a new one.
func CopySparse(to *os.File, from io.Reader) error {
	buf := make([]byte, 32*page)
	for offset := int64(0); ; {
		n, err := io.ReadFull(from, buf)
		if err := WriteSparse(to, buf[:n], offset); err != nil {
			return err
		}
		offset += int64(n)
		switch {
		case err == io.EOF || err == io.ErrUnexpectedEOF:
			_, err := EndSparse(to, offset)
			return err
		case err != nil:
			return err
		}
	}
}

// EndSparse extends a file that WriteSparse has written to its size, since holes at the end leave it short. It returns
// the file's info from before that.
func EndSparse(f *os.File, size int64) (safefs.Info, error) {
	info, err := safefs.Fstat(f)
	if err == nil && info.Size < size {
		err = f.Truncate(size)
	}
	return info, err
}

// IsHole reports whether a block is part of a long run of zeros. Such a block need not be fetched.
func IsHole(b merkle.Block) bool { return b.IsZeros() }

// HolesOf returns which blocks of list are runs of zeros for which f has a hole at the same offset.
func HolesOf(f *os.File, list merkle.BlockList) []bool {
	holes := make([]bool, len(list))
	var at, end int64
	for i, b := range list {
		if IsHole(b) && at >= end {
			end = holeEnd(f, at)
		}
		at += int64(b.Size)
		holes[i] = IsHole(b) && at <= end
	}
	return holes
}

// SparseWriter returns a writer that fills a new file from its start, with holes. EndSparse completes the file.
func SparseWriter(f *os.File) io.Writer { return &sparseWriter{f: f} }

type sparseWriter struct {
	f  *os.File
	at int64
}

func (s *sparseWriter) Write(p []byte) (int, error) {
	if err := WriteSparse(s.f, p, s.at); err != nil {
		return 0, err
	}
	s.at += int64(len(p))
	return len(p), nil
}

// BlocksWithin returns which blocks of list are entirely within one of spans, which must be sorted.
func BlocksWithin(list merkle.BlockList, spans []merkle.Span) []bool {
	within, at := make([]bool, len(list)), int64(0)
	for i, b := range list {
		end := at + int64(b.Size)
		for len(spans) > 0 && spans[0].End < end {
			spans = spans[1:]
		}
		within[i] = len(spans) > 0 && spans[0].Start <= at
		at = end
	}
	return within
}
