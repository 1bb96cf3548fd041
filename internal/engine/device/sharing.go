package device

import (
	"cmp"
	"io/fs"
	"syscall"

	"github.com/pkg/sftp"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// All handles of a path share one upload, because an app may send the parts of a file over several connections. It is
// placed when the last is closed, and discarded if a connection is lost.
//
// But a phone that changes networks leaves a connection whose loss is noticed only much later. That must neither block
// its next upload, nor take it along. So a session that truncates the file starts another upload. And one that has
// changed the file does not wait for sessions that have done nothing since it has opened it.

// A user is a session that has an upload open.
type user struct {
	handles     int
	first, last int // its steps of the upload
	changed     bool
}

// openUpload opens a file for writing.
func (s *session) openUpload(path string, flags sftp.FileOpenFlags) (h *writer, err error) {
	if s.d.ReadOnly {
		return nil, errReadOnly
	}
	for h == nil && err == nil {
		u, isNew, failed := s.d.lockUpload(path, flags)
		if failed != nil {
			return nil, failed
		}
		if h, err = u.join(s, flags, isNew); h != nil {
			h.name = path
		}
		u.mu.Unlock()
	}
	return h, err
}

// lockUpload returns the upload of a path with its mutex locked, and starts one if need be. The caller must not hold
// the device's mutex.
func (d *device) lockUpload(path string, flags sftp.FileOpenFlags) (u *upload, isNew bool, err error) {
	d.mu.Lock()
	if u = d.uploads[path]; u != nil {
		d.mu.Unlock()
		u.mu.Lock()
		return u, false, nil
	}
	base, err := d.baseOf(path, flags)
	if err != nil {
		d.mu.Unlock()
		return nil, false, err
	}
	u = d.newUpload(path, base)
	u.mu.Lock()
	d.uploads[path] = u
	d.mu.Unlock()
	if u.failed = u.start(); u.failed != nil {
		defer u.mu.Unlock()
		return nil, false, u.end()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	u.started = true
	return u, true, nil
}

// baseOf checks that a path may be opened for writing, and opens the file that the upload starts from, if any.
func (d *device) baseOf(path string, flags sftp.FileOpenFlags) (*download, error) {
	if err := d.mayUpload(path); err != nil {
		return nil, err
	}
	info, err := d.stat(path)
	switch exists := err == nil; {
	case !exists && (!flags.Creat || !folder.Absent(err)):
		return nil, err
	case exists && flags.Excl:
		return nil, fs.ErrExist
	case info.Kind == safefs.Dir:
		return nil, syscall.EISDIR
	case flags.Trunc, flags.Excl:
		return nil, nil
	case d.versions.known[path].cut:
		return nil, errInterrupted
	case !exists:
		return nil, nil
	}
	return d.openDownload(path)
}

// join gives a session a handle. It returns neither a handle nor an error if the upload has ended.
func (u *upload) join(s *session, flags sftp.FileOpenFlags, isNew bool) (*writer, error) {
	switch byOthers := len(u.users) > 1 || len(u.users) == 1 && u.users[s] == nil; {
	case u.ended:
		return nil, nil
	case flags.Excl && !isNew:
		return nil, fs.ErrExist
	case flags.Trunc && (byOthers || u.failed != nil):
		u.failed = cmp.Or(u.failed, error(errTakenOver))
		_ = u.end() // its handles report that
		return nil, nil
	case flags.Append && byOthers && u.changed: // the app may take the end of a lost upload for that of the file
		return nil, errInterrupted
	}
	if u.steps++; u.users[s] == nil {
		u.users[s] = &user{first: u.steps}
	}
	h := &writer{u: u, s: s, user: u.users[s], appends: flags.Append}
	h.user.handles++
	h.user.last = u.steps
	if isNew && u.base == nil || flags.Trunc {
		if h.noteChange(); u.truncate(0) != nil {
			return nil, h.leave()
		}
	}
	return h, nil
}

// A writer is a handle of an upload.
type writer struct {
	u       *upload
	s       *session
	user    *user
	name    string // under which it was opened
	appends bool
}

// noteChange is called with the upload's mutex held.
func (h *writer) noteChange() {
	h.u.steps++
	h.user.last, h.user.changed = h.u.steps, true
}

func (h *writer) WriteAt(p []byte, offset int64) (int, error) {
	h.u.mu.Lock()
	defer h.u.mu.Unlock()
	if h.noteChange(); h.appends {
		offset = h.u.size
	}
	return len(p), h.s.answer(h.name, h.u.writeAt(p, offset))
}

func (h *writer) ReadAt(p []byte, offset int64) (int, error) {
	u := h.u
	u.mu.Lock()
	defer u.mu.Unlock()
	n, err := u.file.ReadAt(p, offset)
	if u.base != nil && !u.rewrote {
		u.base.noteRead(offset, n)
	}
	return n, h.s.answer(h.name, err)
}

func (h *writer) stat() (safefs.Info, error) {
	h.u.mu.Lock()
	defer h.u.mu.Unlock()
	return safefs.Fstat(h.u.file)
}

// TransferError implements sftp.TransferError. The library calls Close after a lost connection too.
func (h *writer) TransferError(err error) {
	h.u.mu.Lock()
	defer h.u.mu.Unlock()
	if !h.u.ended {
		h.u.failed = cmp.Or(h.u.failed, err)
	}
}

func (h *writer) Close() error {
	delete(h.s.handles, h)
	h.u.mu.Lock()
	defer h.u.mu.Unlock()
	return h.s.answer(h.name, h.leave())
}

// leave gives up the handle, and ends the upload unless others go on with it. The caller holds the upload's mutex.
func (h *writer) leave() error {
	u := h.u
	if h.user.handles--; h.user.handles > 0 || u.ended {
		return u.failed
	}
	if delete(u.users, h.s); u.failed != nil {
		return u.end()
	}
	for _, other := range u.users {
		if other.last > h.user.first || !h.user.changed {
			return nil
		}
	}
	h.s.rememberReads(u.currentPath())
	return u.end()
}

func (u *upload) currentPath() string {
	u.d.mu.Lock()
	defer u.d.mu.Unlock()
	return u.path
}

// setstat applies a size and a time to an upload. done is false if the time is for the file in the folder, because the
// upload has not changed that, or if the upload has ended.
func (u *upload) setstat(s *session, has sftp.FileAttrFlags, to *sftp.FileStat) (done bool, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ended {
		return false, nil
	}
	if has.Size && int64(to.Size) != u.size {
		if own := u.users[s]; own != nil {
			own.changed = true
		}
		err = u.truncate(int64(to.Size))
	}
	if err != nil || !has.Acmodtime {
		return true, err
	}
	if !u.changed {
		return false, nil
	}
	return true, u.d.Folder.Root.SetMTime("upload.mtime", u.temp, to.ModTime().UnixNano())
}
