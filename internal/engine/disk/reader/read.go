package reader

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// LongFile is the size in bytes from which on several goroutines read a file.
const LongFile = 8 << 20

// A worker is the state of one goroutine. It uses only those fields of the pool that never change.
type worker struct {
	pool *Pool
	buf  []byte
}

// readBatch reads files of one lane. It stores the results of groups, and returns the others.
func (w *worker) readBatch(batch []task) (single []Result) {
	fo := w.pool.folder
	if batch[0].Trigger == changecheck.ByScan {
		defer fo.Turn.Last()()
	}
	for i, t := range batch {
		res := Result{Job: t.Job}
		f, err := fo.Root.Open(t.Path)
		if err == nil {
			err = w.read(f, &res)
			f.Close()
		}
		if err != nil {
			res = Result{Job: t.Job, Err: err}
		}
		if t.group != nil {
			t.group.Results[t.at] = res
		} else {
			single = append(slices.Grow(single, len(batch)-i), res)
		}
	}
	return single
}

// read fills in res from the open file of its job.
func (w *worker) read(f *safefs.Reader, res *Result) (err error) {
	p, fo := w.pool, w.pool.folder
	res.Begun, res.Open = time.Now().UnixNano(), fo.Root.BusyWritingTo(f)
	before := fo.Shown.Of(f.Opened()) // if a locked file is made writable again now, the read counts as unstable
	tracked := p.spans.BeginRead(f, res.Recorded)
	switch source := fo.Reader(p.loop.Context(), f, res.Trigger == changecheck.ByScan); {
	case before.Size <= syncproto.MaxInline:
		res.Data, err = readShort(f, before.Size)
		res.Blocks = transfer.BlocksIn(res.Data)
	case tracked.IsPartial():
		res.Blocks, err = tracked.Recut(source, before.Size)
	case before.Size < LongFile:
		res.Blocks, w.buf, err = merkle.Split(source, w.buf)
	default:
		res.Blocks, err = p.long.SplitLong(res.Path, source, before)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", res.Path, err)
	}
	if res.Attributes, err = fo.AttributesOf(before, f.Xattrs); err != nil {
		return err
	}
	res.Info, err = fo.Unmarked(f.Stat)
	stable := err == nil && before == res.Info && res.Blocks.Size() == res.Info.Size
	res.Stable = p.spans.EndRead(tracked, res.Info, res.Blocks, stable)
	return err
}

// readShort reads a file of size bytes, or fewer if it has shrunk. If it has grown, a later stat shows that.
func readShort(f io.Reader, size int64) ([]byte, error) {
	data := make([]byte, size)
	n, err := io.ReadFull(f, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return data[:n], err
}
