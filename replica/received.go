package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// maxReceiving is how many contents of scripts are received at a time: each takes a buffer of some MiB.
const maxReceiving = 16

// ofPut ends the name of a script's temporary file, before folder.Partial. It shows that an intent is about a script's
// content.
const ofPut = ".put"

// A Received is a script's content that is to be put at some path: a temporary file on the folder's file system, with
// its blocks. Only one goroutine uses it at a time.
type Received struct {
	r      *Replica
	temp   string // until it is in place
	blocks merkle.BlockList
	data   []byte // of a small one

	attrs merkle.Attributes // with which it is to be put in place
	disk  index.Disk
}

// Receive reads content to its end, into a file that is not kept open: it may wait for long, and there may be many. The
// caller discards it in any case.
func (r *Replica) Receive(ctx context.Context, content io.Reader) (*Received, error) {
	select {
	case r.receiving <- struct{}{}:
		defer func() { <-r.receiving }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	w := &Received{r: r, temp: r.folder.TempName() + ofPut + folder.Partial}
	f, err := r.root.Create("put.create", w.temp, 0o600)
	if err != nil {
		return nil, ofScript(err)
	}
	if err := errors.Join(w.readInto(f, content), f.Close()); err != nil {
		w.Discard()
		return nil, fmt.Errorf("receive the content: %w", ofScript(err))
	}
	return w, nil
}

func (w *Received) readInto(f *os.File, content io.Reader) (err error) {
	w.blocks, _, err = merkle.Split(io.TeeReader(content, folder.SparseWriter(f)), nil)
	if w.blocks == nil {
		w.blocks = merkle.BlockList{}
	}
	if err == nil {
		_, err = folder.EndSparse(f, w.blocks.Size())
	}
	if err == nil && w.blocks.Size() <= inlineData {
		w.data = make([]byte, w.blocks.Size())
		_, err = f.ReadAt(w.data, 0)
	}
	return err
}

// open opens the file again.
func (w *Received) open() (*os.File, error) {
	if w.temp == "" {
		return nil, errors.New("the file was changed locally right after it was written: upload it again")
	}
	_ = w.r.root.Chmod("put.open", w.temp, 0o600) // it may be dressed already as one that cannot be opened
	return w.r.root.Reopen("put.open", w.temp)
}

// Discard removes what was received. If it is in place, that is written down: from then on somebody may be told that it
// is, and after a kill it stays.
func (w *Received) Discard() {
	gone := func() {
		if w.temp == "" {
			if w.r.folder.Marker.Folder.Shared {
				_ = w.r.catalog.WriteAhead()
			}
			return
		}
		if !w.r.temps.IsPending(w.temp) { // else it is by now what was displaced
			w.r.temps.RemoveOrRetry("put.remove", w.temp)
		}
	}
	if w.r.loop.Do(context.Background(), gone) != nil {
		return // it is removed at the next start
	}
}

// ofScript is an error of the file system as scripts can tell it from others.
func ofScript(err error) error {
	if noRoom(err) {
		return fmt.Errorf("%w: %w", control.ErrNoSpace, err)
	}
	return err
}
