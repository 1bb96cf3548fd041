package device

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"syscall"
	"time"

	"github.com/pkg/sftp"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

const (
	maxHandles = 64        // open files and directories of a session
	maxRead    = 255 << 10 // bytes of one answer; clients accept packets of 256 KiB
	settleTick = 2 * time.Second
)

var errManyHandles = failure(fmt.Sprintf("this session has %d open files, which is the limit: close some", maxHandles))

// A session answers the requests of one SFTP stream, one at a time.
type session struct {
	d       *device
	stream  *serialStream
	handles map[handle]bool
}

// serve runs a session. The caller must not hold the mutex.
func (d *device) serve(ctx context.Context, stream io.ReadWriteCloser) error {
	d.countSession(1)
	defer d.countSession(-1)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer stream.Close()
		for tick := time.Tick(settleTick); ; {
			select {
			case <-ctx.Done():
				return
			case now := <-tick:
				d.mu.Lock()
				d.settle("", now.Add(-saveTime))
				d.mu.Unlock()
			}
		}
	})
	s := &session{d: d, stream: newTurns(ctx, cancel, stream), handles: make(map[handle]bool)}
	handlers := sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s}
	err := sftp.NewRequestServer(s.stream, handlers, sftp.WithRSAllocator(), sftp.WithRSMaxTxPacket(maxRead)).Serve()
	if err == io.EOF || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// countSession adjusts the number of sessions. The last one ends all saves.
func (d *device) countSession(by int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions += by; d.sessions == 0 {
		d.settle("", time.Now())
		d.settleBelow("")
	}
}

// answer converts an error to the form in which the library recognises it. Many apps show only its code, so it is
// logged too. A device with one directory gets no path in it.
func (s *session) answer(path string, err error) error {
	switch {
	case err == nil, err == io.EOF:
		return err
	case folder.Absent(err):
		return fs.ErrNotExist
	case !errors.Is(err, fs.ErrExist):
		s.d.refusals.Do(func() { s.d.log.Info("refused a request of a device", "path", path, "cause", err) })
	}
	if s.d.Dir.Path != "" {
		err = withoutNames(err)
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %v", sftp.ErrSSHFxPermissionDenied, err)
	}
	return errors.New(err.Error())
}

// Filecmd implements sftp.FileCmder.
func (s *session) Filecmd(r *sftp.Request) error {
	path := s.pathOf(r.Filepath)
	return s.answer(path, s.command(r, path))
}

// PosixRename implements sftp.PosixRenameFileCmder.
func (s *session) PosixRename(r *sftp.Request) error { return s.Filecmd(r) }

func (s *session) command(r *sftp.Request, path string) error {
	switch {
	case s.d.ReadOnly:
		return errReadOnly
	case r.Method == "Setstat":
		return s.setstat(path, r.AttrFlags(), r.Attributes())
	case r.Method == "Rename", r.Method == "PosixRename":
		to := s.pathOf(r.Target)
		s.rememberReads(to)
		file, err := s.rename(path, to, r.Method == "PosixRename")
		if err != nil || file == "" {
			return err
		}
		return s.d.flush(file)
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	switch r.Method {
	case "Mkdir":
		return s.d.mkdir(path)
	case "Rmdir":
		return s.d.remove(path, safefs.Dir)
	case "Remove":
		err := s.d.remove(path, safefs.File)
		if u := s.d.uploads[path]; u != nil && folder.IgnoreMissing(err) == nil {
			s.d.redirect(u, "")
			return nil
		}
		return err
	}
	return refusal("a device cannot create links")
}

// rename is device.rename, and takes the open uploads along: sshfs closes a file only after its program has gone on.
func (s *session) rename(from, to string, replace bool) (flush string, err error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	source, err := s.d.view(from)
	if err != nil || from == to {
		return "", err
	}
	switch target, err := s.d.view(to); {
	case err == nil && (!replace || source.Kind != safefs.File || target.Kind != safefs.File):
		return "", fs.ErrExist
	case folder.IgnoreMissing(err) != nil:
		return "", err
	}
	flush, err = s.d.rename(from, to)
	if s.d.uploads[from] != nil && folder.Absent(err) {
		flush, err = "", s.d.mayUpload(to)
	}
	if err != nil {
		return "", err
	}
	if replaced := s.d.uploads[to]; replaced != nil {
		s.d.redirect(replaced, "")
	}
	for path, u := range s.d.uploads {
		if folder.Below(from)(path) {
			s.d.redirect(u, to+path[len(from):])
		}
	}
	return flush, nil
}

// redirect gives an open upload another path, or none.
func (d *device) redirect(u *upload, to string) {
	d.versions.setCut(u.path, false)
	delete(d.uploads, u.path)
	if u.path = to; to != "" {
		d.uploads[to] = u
		d.versions.setCut(to, u.marked)
	}
}

// subject returns what a request to set attributes is for: an upload, or else the file at a path.
func (s *session) subject(path string) (*upload, error) {
	h := s.stream.subject
	if w, ok := h.(*writer); ok {
		return w.u, nil
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	if h != nil {
		opened, err := h.stat()
		if now, _ := s.d.view(path); err != nil || now.Kind == 0 || now.Inode != opened.Inode {
			return nil, cmp.Or(err, fs.ErrNotExist)
		}
	}
	return s.d.uploads[path], nil
}

// setstat applies a size and a time. It accepts a mode and an owner, and ignores them.
func (s *session) setstat(path string, has sftp.FileAttrFlags, to *sftp.FileStat) error {
	if to == nil {
		return syscall.EINVAL
	}
	u, err := s.subject(path)
	if err != nil {
		return err
	}
	if u != nil {
		if done, err := u.setstat(s, has, to); done {
			return err
		}
		if s.stream.subject != nil {
			if path = u.currentPath(); path == "" {
				return fs.ErrNotExist
			}
		}
	}
	s.d.mu.Lock()
	now, err := s.d.view(path)
	s.d.mu.Unlock()
	if err != nil {
		return err
	}
	if has.Size && now.Kind == safefs.File && int64(to.Size) != now.Size {
		h, err := s.openUpload(path, sftp.FileOpenFlags{Trunc: to.Size == 0})
		if err != nil {
			return err
		}
		h.u.mu.Lock()
		_ = h.u.truncate(int64(to.Size)) // leave returns the error
		err = h.leave()
		if h.u.mu.Unlock(); err != nil {
			return err
		}
	}
	if !has.Acmodtime {
		return nil
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.setMTime(path, to.ModTime().UnixNano())
}

// StatVFS implements sftp.StatVFSFileCmder.
func (s *session) StatVFS(*sftp.Request) (*sftp.StatVFS, error) {
	const block, maxName, readOnly = 4096, 255, 1
	root := s.d.Folder.Root
	free, freeErr := root.Free()
	capacity, err := root.Capacity()
	freeFiles, files, _ := root.Inodes() // 0: no limit
	st := &sftp.StatVFS{
		Bsize: block, Frsize: block, Blocks: capacity / block, Bfree: free / block, Bavail: free / block,
		Files: files, Ffree: freeFiles, Favail: freeFiles, Namemax: maxName,
	}
	if s.d.ReadOnly {
		st.Flag = readOnly
	}
	return st, s.answer("", errors.Join(freeErr, err))
}
