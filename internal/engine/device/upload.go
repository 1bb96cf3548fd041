package device

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"syscall"

	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/folder"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

const (
	roomStep      = 1 << 20 // bytes of the disk that a long upload takes at a time
	writeBackStep = 8 << 20 // bytes after which the system is asked to write, so that little is left for the flush
)

var (
	errInterrupted = errors.New("the last upload of this file was interrupted, and cannot be resumed: upload all of it again")
	errManyStaged  = fmt.Errorf("this device has %d temporary files: rename or remove some", maxStaged)
)

// An upload is a temporary file that becomes the content of a path when its last handle is closed. It belongs to one
// session.
type upload struct {
	d    *device
	path string // "": it was removed
	temp string
	file *os.File

	size, room, unwritten int64

	base    *download // what it has begun as a copy of; nil: nothing
	rewrote bool      // it has changed a part of that
	changed bool
	failed  error
	handles int
}

// mayUpload fails if an upload to a path is bound to be refused. Some apps notice only an error at the start.
func (d *device) mayUpload(path string) error {
	if !isTemporary(path) {
		return d.change(path, safefs.File, "", func() error {
			_, err := d.replaceable(path)
			return err
		})
	}
	if len(d.staged) >= maxStaged {
		return errManyStaged
	}
	return d.onLoop(func() error { return d.checkName(path) })
}

// newUpload starts an upload, as a copy of base unless that is nil. The caller need not hold the mutex.
func (d *device) newUpload(path string, base *download) (_ *upload, err error) {
	u := &upload{d: d, path: path, temp: d.Folder.TempName() + folder.Partial, base: base}
	if err := d.Room.Take(diskspace.Need{}); err != nil {
		return nil, err
	}
	if u.file, err = d.Folder.Root.Create("upload.create", u.temp, fileapi.NewMode); err != nil {
		return nil, err
	}
	if base != nil {
		if err = u.grow(base.info.Size); err == nil && !safefs.Clone(u.file, base.file) {
			err = folder.CopySparse(u.file, io.NewSectionReader(base.file, 0, u.size))
		}
		err = cmp.Or(err, d.Folder.Root.SetMTime("upload.mtime", u.temp, base.info.MTime))
	}
	if err != nil {
		u.discard()
		return nil, err
	}
	return u, nil
}

// grow makes the upload at least so long, if the disk has the room beside its reserve. A hole counts as data.
func (u *upload) grow(size int64) error {
	if size > u.room {
		more := max(size-u.room, min(u.room, roomStep))
		if err := u.d.Room.Take(diskspace.Need{Bytes: more}); err != nil {
			return err
		}
		u.room += more
	}
	u.size = max(u.size, size)
	return nil
}

// modify runs a change of the bytes from an offset up to end. After a failure the upload is never placed.
func (u *upload) modify(offset, end int64, do func() error) error {
	if offset < 0 || end < offset || end > math.MaxInt64/2 {
		u.failed = cmp.Or(u.failed, error(syscall.EFBIG))
	}
	if u.failed == nil && !u.changed {
		u.changed, u.failed = true, u.markCut()
	}
	if u.failed == nil {
		u.failed = u.grow(end)
	}
	if u.failed == nil {
		u.rewrote = u.rewrote || u.base != nil && offset < u.base.info.Size
		u.failed = cmp.Or(u.d.Folder.Root.At("upload.write"), do())
	}
	return u.failed
}

// markCut notes that the upload is incomplete. It stays so if the process ends.
func (u *upload) markCut() error {
	u.d.mu.Lock()
	defer u.d.mu.Unlock()
	if u.path == "" {
		return nil
	}
	return u.d.versions.markCut(u.path)
}

func (u *upload) writeAt(p []byte, offset int64) error {
	return u.modify(offset, offset+int64(len(p)), func() error {
		_, err := u.file.WriteAt(p, offset)
		if u.unwritten += int64(len(p)); u.unwritten >= writeBackStep {
			safefs.StartWriting(u.file)
			u.unwritten = 0
		}
		return err
	})
}

func (u *upload) truncate(size int64) error {
	return u.modify(size, size, func() error {
		u.size = size
		return u.file.Truncate(size)
	})
}

// finish flushes and closes the file.
func (u *upload) finish() (content, error) {
	synced := make(chan error, 1)
	go func() { synced <- cmp.Or(u.d.Folder.Root.At("upload.flush"), u.file.Sync()) }()
	hash, err := u.d.hash(u.file, u.size)
	return content{u.temp, hash}, errors.Join(err, <-synced, u.file.Close())
}

func (u *upload) discard() {
	u.file.Close()
	_ = u.d.Folder.Root.Remove("upload.remove", u.temp) // else the next start does
}

// close ends the upload, and returns when it is in place and on the disk. The caller must not hold the mutex.
func (u *upload) close() error {
	d := u.d
	if u.base != nil {
		defer u.base.file.Close()
	}
	var c content
	if u.changed && u.failed == nil && u.path != "" {
		c, u.failed = u.finish()
	}
	if c.file == "" || u.failed != nil {
		if u.discard(); u.changed {
			_ = u.markCut() // again: another session may have completed an upload there meanwhile
		}
		return u.failed
	}
	if u.base != nil && u.base.path == u.path && (!u.rewrote || u.base.isComplete()) { // it has all of that, or has read it
		u.base.remember()
	}
	var err error
	file := u.path
	d.mu.Lock()
	if isTemporary(u.path) {
		file, err = d.stage(c, u.path)
	} else {
		err = d.placeUpload(c, u.path)
	}
	d.mu.Unlock()
	if err != nil {
		return err
	}
	return d.flush(file)
}
