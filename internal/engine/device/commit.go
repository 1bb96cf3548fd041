package device

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A content is a complete file on the disk: an upload, or a file of the folder that the device renames.
type content struct {
	file     string
	hash     merkle.Hash
	uploaded bool   // the device has written it
	newMode  uint32 // see pathRecord
}

// placeTries is how often a put is tried while the file that it replaces keeps changing.
const placeTries = 5

var errChanging error = failure("it keeps changing on the server: try again")

// place moves a content to a path. A version there that the device does not know becomes a conflict copy. The content
// always gets the name, because an app that checks its upload deletes any other file that it finds there.
func (d *device) place(c *content, path, action string) (err error) {
	for range placeTries {
		if err = d.tryPlace(c, path, action); err != errChanging {
			break
		}
	}
	if err == nil {
		delete(d.hidden, path)
		d.versions.set(path, pathRecord{content: c.hash, wrote: c.uploaded, newMode: c.newMode})
		if c.uploaded && isTemporaryName(path) {
			d.recent[path] = time.Now()
		}
	}
	return err
}

func (d *device) tryPlace(c *content, path, action string) error {
	old, err := d.version(path)
	newMode := d.versions.known[path].newMode
	if c.newMode = 0; err == nil && old.Kind == 0 {
		isNew := c.uploaded && folder.IsOurs(c.file) && (newMode != 0 || d.former(path).Kind != safefs.File)
		if err = d.succeed(c, path); err == nil && isNew {
			err = d.setNewMode(c, path)
		}
	} else if err == nil {
		if old.Mode == newMode && folder.IsOurs(c.file) {
			c.newMode = newMode
		}
		if err = d.checkDatabase(path, false); err == nil {
			err = d.prepareSwap(c, path, old.Info)
		}
	}
	if err != nil {
		return err
	}
	p := Put{File: c.file, Path: path, Content: c.hash, Old: old}
	p.Conflict = old.Kind != 0 && old.Content != c.hash && old.Content != d.versions.known[path].content
	return d.change(path, safefs.File, action, func() error {
		if now, _ := d.Folder.Root.Lstat(path); now != old.Info {
			return errChanging
		}
		copyPath, err := d.Writer.Put(p)
		if copyPath != "" {
			d.logConflict(path, copyPath)
		}
		return err
	})
}

func (d *device) logConflict(path, copyPath string) {
	d.log.Info("conflict: a device has saved over a version that it had not read; both are kept", "path", path, "copy", copyPath)
}

// version returns the file at a path, or zero. It fails unless a device may replace that.
func (d *device) version(path string) (v Version, err error) {
	err = d.onLoop(func() (err error) {
		if v.Info, err = d.replaceable(path); err == nil && v.Kind != 0 {
			v.Content = d.Host.Content(path, v.Info)
		}
		return err
	})
	if err != nil || v.Kind == 0 || !v.Content.IsZero() {
		return v, err
	}
	v.Content, err = d.hashAt(path, v.Size)
	return v, err
}

func (s *Server) hashAt(file string, size int64) (merkle.Hash, error) {
	f, err := s.Folder.Root.OpenFile(file)
	if err != nil {
		return merkle.Hash{}, err
	}
	defer f.Close()
	return s.hash(f, size)
}

// prepareSwap gives a content the mode, owner and attributes of the file that it replaces, unless it is no upload and
// has a mode of its own. If oldFile is "", only the mode is known. A temporary file also gets a name under which the
// recovery keeps the displaced file.
func (d *device) prepareSwap(c *content, oldFile string, old safefs.Info) error {
	root := d.Folder.Root
	info, err := root.Lstat(c.file)
	hasOwnMode := !folder.IsOurs(c.file) && info.Mode != fileapi.NewMode && info.Mode != d.versions.known[c.file].newMode
	if err != nil || hasOwnMode && !c.uploaded {
		return err
	}
	if hasOwnMode { // that of a umask or a setting, or one that a user has narrowed since the upload
		old.Mode &= info.Mode | 0o111
	}
	if folder.IsOurs(c.file) {
		temp := d.Folder.TempName()
		if err := root.Move("upload.whole", c.file, temp); err != nil {
			return err
		}
		c.file = temp
	}
	var had folder.Attributes
	if oldFile == "" {
		old.UID, old.GID = info.UID, info.GID
	} else if had, err = d.Folder.AttributesAt(oldFile); err != nil {
		return err
	}
	e := &merkle.Entry{Kind: merkle.File, Size: info.Size, MTime: info.MTime}
	fileapi.Inherit(&e.Attributes, merkle.Attributes{Mode: old.Mode, Owner: had.Name, Xattrs: had.Xattrs})
	_ = root.Chmod("upload.open", c.file, folder.Unlocked) // an earlier try may have set a mode that forbids opening
	// If the upload is in the folder already, the scan may hold a lease on it for an instant.
	f, err := safefs.PastLease(func() (*os.File, error) { return root.Reopen("upload.open", c.file) })
	if err != nil {
		return err
	}
	if info.UID != old.UID || info.GID != old.GID {
		_ = safefs.Fchown(f, old.UID, old.GID) // as far as this user may
	}
	_, err = d.Folder.SetMetadata(f, e)
	return errors.Join(err, f.Close())
}

// placeUpload is place for a complete upload. If that cannot be placed, it goes to the history of the path. When the
// replica is stopping, the next start disposes of it.
func (d *device) placeUpload(c content, path string) error {
	err := d.place(&c, path, "uploaded")
	if err == nil || errors.Is(err, loop.ErrStopped) && isStagedFile(c.file) {
		return err
	}
	if failed := folder.IgnoreMissing(d.ToHistory(c.file, path)); failed != nil {
		d.log.Warn("cannot move an upload to the history", "path", path, "file", c.file, "cause", failed)
		return err
	}
	d.log.Info("an upload cannot be put in place, and is kept in the history", "path", path, "cause", err)
	return fmt.Errorf("%w; the upload is kept in the history", err)
}

// longFile is the size from which all processors hash a file.
const longFile = 16 << 20

var hashBuffers = sync.Pool{New: func() any { return new([]byte) }}

// hash returns the hash of a file's content.
func (s *Server) hash(f *os.File, size int64) (_ merkle.Hash, err error) {
	var blocks merkle.BlockList
	if reader := s.Folder.Reader(s.Loop.Context(), f, false); size >= longFile {
		blocks, err = s.Folder.SplitLong(reader, size, nil)
	} else {
		buf := hashBuffers.Get().(*[]byte)
		defer hashBuffers.Put(buf)
		blocks, *buf, err = merkle.SplitFile(reader, *buf)
	}
	if blocks.Size() != size {
		err = cmp.Or(err, errChanging)
	}
	return blocks.Root(), err
}
