package fileapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// This file receives the content that a script uploads into a temporary file, and prepares that file for the swap in
// put.go.

// maxReceiving is how many contents are received at a time: each takes a buffer of some MiB.
const maxReceiving = 16

// A Content is a file that a script has uploaded: a temporary file on the folder's file system, with its block hashes.
// Only one goroutine uses it at a time.
type Content struct {
	s      *Server
	Temp   string // "" once it is in place
	Blocks merkle.BlockList
	Data   []byte // of a small file

	// These are set for each attempt to put it in place.
	Attrs merkle.Attributes
	Disk  index.Disk
}

// Receive reads a script's upload into a temporary file. It closes the file, because many uploads may wait long for
// their locks. The caller must call Discard on the result, even after a successful Put.
func (s *Server) Receive(ctx context.Context, content io.Reader) (*Content, error) {
	select {
	case s.receiving <- struct{}{}:
		defer func() { <-s.receiving }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	c := &Content{s: s, Temp: s.Folder.TempName() + intent.UploadSuffix + folder.Partial}
	f, err := s.Folder.Root.Create("put.create", c.Temp, 0o600)
	if err != nil {
		return nil, DiskError(err)
	}
	if err := errors.Join(c.readInto(f, content), f.Close()); err != nil {
		c.Discard()
		return nil, fmt.Errorf("receive the content: %w", DiskError(err))
	}
	return c, nil
}

// A roomWriter retries a write that has failed on a full disk, after space was freed in the history. The offset of w
// must not advance when a write fails.
type roomWriter struct {
	w       io.Writer
	room    *diskspace.Reservations
	written int64
}

func (r *roomWriter) Write(p []byte) (n int, err error) {
	err = r.room.Retry(r.written, int64(len(p)), func() (err error) {
		n, err = r.w.Write(p)
		return err
	})
	r.written += int64(n)
	return n, err
}

func (c *Content) readInto(f *os.File, content io.Reader) (err error) {
	c.Blocks, _, err = merkle.Split(io.TeeReader(content, &roomWriter{w: folder.SparseWriter(f), room: c.s.Room}), nil)
	if c.Blocks == nil {
		c.Blocks = merkle.BlockList{}
	}
	if err == nil {
		_, err = folder.EndSparse(f, c.Blocks.Size())
	}
	if err == nil && c.Blocks.Size() <= syncproto.MaxInline {
		c.Data = make([]byte, c.Blocks.Size())
		_, err = f.ReadAt(c.Data, 0)
	}
	return err
}

// open opens the temporary file again, which Receive has closed.
func (c *Content) open() (*os.File, error) {
	if c.Temp == "" {
		return nil, errors.New("the file was changed locally right after it was written: upload it again")
	}
	_ = c.s.Folder.Root.Chmod("put.open", c.Temp, 0o600) // an earlier attempt may have set a mode that forbids opening
	return c.s.Folder.Root.Reopen("put.open", c.Temp)
}

// Discard removes the temporary file. If Put has moved it into the folder, Discard writes the index's log instead, so
// that the new version survives a kill once the script has its answer.
func (c *Content) Discard() {
	_ = c.s.Loop.Do(context.Background(), func() { // else it is removed at the next start
		switch {
		case c.Temp == "" && c.s.Folder.Marker.Folder.Shared:
			_ = c.s.Catalog.WriteAhead()
		case c.Temp != "" && !c.s.Temps.IsPending(c.Temp): // else it now holds the displaced file
			c.s.Temps.RemoveOrRetry("put.remove", c.Temp)
		}
	})
}

// DiskError marks an error of the file system, so that scripts can recognise a full disk.
func DiskError(err error) error {
	if folder.NoRoom(err) {
		return fmt.Errorf("%w: %w", control.ErrNoSpace, err)
	}
	return err
}

// Inherit copies to a the attributes that a script's upload keeps from the file that it replaces: the mode, the owner
// and the extended attributes. Like a write, it drops setuid, setgid and capabilities.
func Inherit(a *merkle.Attributes, old merkle.Attributes) {
	a.Mode, a.Owner = old.Mode&keptMode, old.Owner
	for _, x := range old.Xattrs {
		if x.Name != safefs.XattrCapability {
			a.Xattrs = append(a.Xattrs, x)
		}
	}
}

// prepare gives the temporary file the attributes that it needs to replace mine, and syncs it to disk.
func (c *Content) prepare(mine *merkle.Entry) (err error) {
	c.Attrs = merkle.Attributes{
		Kind: merkle.File, Mode: NewMode, Size: c.Blocks.Size(), MTime: time.Now().UnixNano(), Content: c.Blocks.Root(), Owner: c.s.Folder.OwnOwner(),
	}
	if mine.Live() && mine.Kind == merkle.File {
		Inherit(&c.Attrs, mine.Attributes)
	}
	f, err := c.open()
	if err != nil {
		return DiskError(err)
	}
	if c.Disk, err = c.s.Folder.SetMetadata(f, &merkle.Entry{Attributes: c.Attrs}); err == nil {
		err = f.Sync()
	}
	return DiskError(errors.Join(err, f.Close()))
}
