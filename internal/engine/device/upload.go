package device

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"syscall"
	"time"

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
	errInterrupted = failure("the last upload of this file was interrupted, and cannot be resumed: upload all of it again")
	errTakenOver   = failure("another connection of this device has uploaded the file meanwhile")
	errManyStaged  = failure(fmt.Sprintf("this device has %d temporary files: rename or remove some", maxStaged))
)

// An upload is a temporary file that becomes the content of a path when it is closed. It belongs to the device: see
// sharing.go. The caller of a method holds the upload's mutex, and not the device's.
type upload struct {
	d     *device
	temp  string
	begun time.Time

	// These belong to the device's mutex.
	path    string // "": it was removed
	started bool   // temp has its first content
	marked  bool   // the record of the path says that it is incomplete

	mu   sync.Mutex
	file *os.File

	size, room, unwritten int64

	base    *download // what it has begun as a copy of; nil: nothing
	rewrote bool      // it has changed a part of that
	changed bool
	ended   bool
	failed  error
	users   map[*session]*user
	steps   int // counts the opens and the changes
}

// mayUpload fails if an upload to a path is bound to be refused. Some apps notice only an error at the start.
func (d *device) mayUpload(path string) error {
	if !d.stages(path) {
		return d.mayReplace(path)
	}
	if len(d.staged) >= maxStaged {
		return errManyStaged
	}
	return d.onLoop(func() error { return d.checkName(path) })
}

func (d *device) mayReplace(path string) error {
	err := d.change(path, safefs.File, "", func() error {
		_, err := d.replaceable(path)
		return err
	})
	if err != nil {
		return err
	}
	return d.checkDatabase(path, false)
}

// newUpload returns an upload that is to start as a copy of base, unless that is nil.
func (d *device) newUpload(path string, base *download) *upload {
	return &upload{d: d, path: path, temp: d.Folder.TempName() + folder.Partial, begun: time.Now(), base: base, users: make(map[*session]*user)}
}

// start creates the file.
func (u *upload) start() (err error) {
	d := u.d
	if err := d.Room.Demand(diskspace.Need{}); err != nil {
		return err
	}
	if u.file, err = d.Folder.Root.Create("upload.create", u.temp, fileapi.NewMode); err != nil || u.base == nil {
		return err
	}
	if err = u.grow(0, u.base.info.Size); err == nil && !safefs.Clone(u.file, u.base.file) {
		err = folder.CopySparse(u.file, io.NewSectionReader(u.base.file, 0, u.size))
	}
	if err = cmp.Or(err, d.Folder.Root.SetMTime("upload.mtime", u.temp, u.base.info.MTime)); err != nil {
		u.discard()
	}
	return err
}

// grow makes the upload at least so long, if the disk has the room beside its reserve. A hole counts as data.
// written is as for Reservations.Retry.
func (u *upload) grow(written, size int64) error {
	if size > u.room {
		more := max(size-u.room, min(u.room, roomStep))
		take := func() error { return u.d.Room.Take(diskspace.Need{Bytes: more}) }
		if err := u.d.Room.Retry(written, more, take); err != nil {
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
	if u.ended {
		u.failed = cmp.Or(u.failed, error(errTakenOver))
	}
	if u.failed == nil && !u.changed {
		u.changed, u.failed = true, u.markCut()
	}
	written := u.size
	if offset == end { // the device announces the size
		written = 0
	}
	if u.failed == nil {
		u.failed = u.grow(written, end)
	}
	if u.failed == nil {
		u.rewrote = u.rewrote || u.base != nil && offset < u.base.info.Size
		// Only the write itself finds a quota.
		u.failed = cmp.Or(u.d.Folder.Root.At("upload.write"), u.d.Room.Retry(written, end-offset, do))
	}
	return u.failed
}

// markCut notes that the upload is incomplete. It stays so if the process ends.
func (u *upload) markCut() error {
	u.d.mu.Lock()
	defer u.d.mu.Unlock()
	if u.marked = true; u.path == "" {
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
	return content{file: u.temp, hash: hash, uploaded: true}, errors.Join(err, <-synced, u.file.Close())
}

func (u *upload) discard() {
	u.file.Close()
	_ = u.d.Folder.Root.Remove("upload.remove", u.temp) // else the next start does
}

// end places the upload unless it has failed, and returns when it is on the disk. Until it is in place, the device sees
// its temporary file, and whoever opens the path waits for the mutex.
func (u *upload) end() error {
	d := u.d
	if u.ended = true; u.base != nil {
		defer u.base.file.Close()
	}
	path := u.currentPath()
	var c content
	if u.changed && u.failed == nil && path != "" {
		c, u.failed = u.finish()
	}
	whole := c.file != "" && u.failed == nil
	if whole && u.base != nil && u.base.path == path && (!u.rewrote || u.base.isComplete()) { // it has all of that, or has read it
		u.base.remember()
	}

	d.mu.Lock()
	file := u.path
	delete(d.uploads, file)
	d.noteUpload(u.begun)
	switch whole = whole && file != ""; {
	case whole && d.stages(file):
		file, u.failed = d.stage(c, file)
	case whole:
		u.failed = d.placeUpload(c, file)
	}
	u.path = ""
	d.mu.Unlock()

	if !whole {
		u.discard()
	} else if u.failed == nil {
		u.failed = d.flush(file)
	}
	return u.failed
}
