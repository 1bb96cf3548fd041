package folder

import (
	"context"
	"errors"
	"io"
	"runtime"

	"resonate/merkle"
)

// SplitLong reads a long file on all processors, where no other file is being read so: then on one. One that is shorter
// than it was is as if it had no blocks: it is read again. grown is as merkle.SplitAt has it.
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

// File is a file open for reading: an os.File, or a beneath.Reader.
type File interface {
	io.Reader
	io.ReaderAt
}

// A Reader ends reading a long file when its context does.
type Reader struct {
	ctx  context.Context
	f    File
	turn *DiskTurn // nil: it has its usual turn at the disk
}

// Reader returns a reader of f. With last, each goroutine that reads it comes last at the disk.
func (fo *Folder) Reader(ctx context.Context, f File, last bool) Reader {
	if last {
		return Reader{ctx, f, &fo.Turn}
	}
	return Reader{ctx, f, nil}
}

func (c Reader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.f.Read(p)
}

func (c Reader) ReadAt(p []byte, at int64) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	if c.turn != nil {
		defer c.turn.Last()()
	}
	return c.f.ReadAt(p, at)
}
