package folder

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"runtime"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// SplitLong splits a large file into blocks. It uses all CPUs, or one if another call is using them. It returns no
// blocks if the file has shrunk, so that the caller reads it again. For grown, see merkle.SplitAt.
func (fo *Folder) SplitLong(source io.ReaderAt, size int64, grown func(merkle.BlockList)) (merkle.BlockList, error) {
	workers := 1
	if fo.splitting.TryLock() {
		defer fo.splitting.Unlock()
		workers = runtime.NumCPU()
	}
	list, err := merkle.SplitAt(source, size, workers, grown)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, nil
	}
	return list, err
}

// File is a file open for reading: an os.File, or a safefs.Reader.
type File interface {
	io.Reader
	io.ReaderAt
}

// A Reader reads a large file, and fails once its context is done. It knows the file's holes, so merkle.SplitFile and
// merkle.SplitAt skip them.
type Reader struct {
	ctx      context.Context
	f        File
	priority *IOPriority // nil for the normal I/O priority
}

var _ merkle.Sparse = Reader{}

// Reader returns a reader of f. With last, its ReadAt has the lowest I/O priority.
func (fo *Folder) Reader(ctx context.Context, f File, last bool) Reader {
	if last {
		return Reader{ctx, f, &fo.Turn}
	}
	return Reader{ctx, f, nil}
}

// Read implements io.Reader.
func (c Reader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.f.Read(p)
}

// ReadAt implements io.ReaderAt.
func (c Reader) ReadAt(p []byte, at int64) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	if c.priority != nil {
		defer c.priority.Last()()
	}
	return c.f.ReadAt(p, at)
}

// HoleEnd implements merkle.Sparse. It may change the offset for Read.
func (c Reader) HoleEnd(at int64) int64 { return holeEnd(c.f, at) }

// holeEnd is safefs.HoleEnd for any file.
func holeEnd(f io.ReaderAt, at int64) int64 {
	switch f := f.(type) {
	case *safefs.Reader:
		return safefs.HoleEnd(f.Descriptor(), at)
	case interface{ Fd() uintptr }:
		defer runtime.KeepAlive(f)
		return safefs.HoleEnd(int(f.Fd()), at)
	}
	return at
}

// Counting returns a reader that calls count with the size of each read, and fails if count does.
func (c Reader) Counting(count func(bytes int) error) io.ReaderAt { return countingReader{c, count} }

type countingReader struct {
	Reader
	count func(int) error
}

func (c countingReader) ReadAt(p []byte, at int64) (int, error) {
	n, err := c.Reader.ReadAt(p, at)
	return n, cmp.Or(c.count(n), err)
}

// PastCache returns a reader of f that bypasses the page cache, on Linux. If the file system has no direct I/O,
// PastCache drops the file's clean pages from the cache instead. The reader is not safe for concurrent use.
func PastCache(f *os.File) File { return pastCache(f) }
