package device

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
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

var errManyHandles = fmt.Errorf("this session has %d open files, which is the limit: close some", maxHandles)

// A session answers the requests of one SFTP stream, one at a time. It sees its own open uploads.
type session struct {
	d       *device
	handles map[io.Closer]bool
	uploads map[string]*upload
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
				d.settle("", now.Add(-stagedFor))
				d.mu.Unlock()
			}
		}
	})
	s := &session{d: d, handles: make(map[io.Closer]bool), uploads: make(map[string]*upload)}
	handlers := sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s}
	err := sftp.NewRequestServer(newTurns(ctx, cancel, stream), handlers, sftp.WithRSAllocator(), sftp.WithRSMaxTxPacket(maxRead)).Serve()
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

// pathOf returns the folder's path for one of a request, which the library has made absolute and clean.
func pathOf(requested string) string { return strings.TrimPrefix(requested, "/") }

// answer converts an error to the form in which the library recognises it. Many apps show only its code, so it is
// logged too.
func (s *session) answer(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case folder.Absent(err):
		return fs.ErrNotExist
	case !errors.Is(err, fs.ErrExist):
		s.d.refusals.Do(func() { s.d.log.Info("refused a request of a device", "path", path, "cause", err) })
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %v", sftp.ErrSSHFxPermissionDenied, err)
	}
	return errors.New(err.Error())
}

// stat describes a path as this session sees it. The caller holds the mutex.
func (s *session) stat(path string) (safefs.Info, error) {
	if u := s.uploads[path]; u != nil {
		return safefs.Fstat(u.file)
	}
	return s.d.stat(path)
}

// Filecmd implements sftp.FileCmder.
func (s *session) Filecmd(r *sftp.Request) error {
	path := pathOf(r.Filepath)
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
		to := pathOf(r.Target)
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
		return s.d.remove(path, safefs.Dir, false)
	case "Remove":
		err := s.d.remove(path, safefs.File, s.isSaving(path))
		if u := s.uploads[path]; u != nil && folder.IgnoreMissing(err) == nil {
			s.redirect(u, "")
			return nil
		}
		return err
	}
	return refusal("a device cannot create links")
}

// isSaving reports whether the device has an upload that is probably to replace a path. The caller holds the mutex.
func (s *session) isSaving(path string) bool {
	for temp, st := range s.d.staged {
		if st.copyOf == "" && savesTo(temp, path) {
			return true
		}
	}
	for temp := range s.uploads {
		if savesTo(temp, path) {
			return true
		}
	}
	return false
}

// rename is device.rename, and takes the open uploads along: sshfs closes a file only after its program has gone on.
func (s *session) rename(from, to string, replace bool) (flush string, err error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	source, err := s.stat(from)
	if err != nil || from == to {
		return "", err
	}
	switch target, err := s.stat(to); {
	case err == nil && (!replace || source.Kind != safefs.File || target.Kind != safefs.File):
		return "", fs.ErrExist
	case folder.IgnoreMissing(err) != nil:
		return "", err
	}
	flush, err = s.d.rename(from, to, s.isSaving(from))
	if s.uploads[from] != nil && folder.Absent(err) {
		flush, err = "", s.d.mayUpload(to)
	}
	if err != nil {
		return "", err
	}
	if replaced := s.uploads[to]; replaced != nil {
		s.redirect(replaced, "")
	}
	for path, u := range s.uploads {
		if folder.Below(from)(path) {
			s.redirect(u, to+path[len(from):])
		}
	}
	return flush, nil
}

// redirect gives an open upload another path, or none. The caller holds the mutex.
func (s *session) redirect(u *upload, to string) {
	s.d.versions.setCut(u.path, false)
	delete(s.uploads, u.path)
	if u.path = to; to != "" {
		s.uploads[to] = u
		s.d.versions.setCut(to, u.changed)
	}
}

// setstat applies a size and a time. It accepts a mode and an owner, and ignores them.
func (s *session) setstat(path string, has sftp.FileAttrFlags, to *sftp.FileStat) error {
	if to == nil {
		return syscall.EINVAL
	}
	s.d.mu.Lock()
	now, err := s.stat(path)
	s.d.mu.Unlock()
	if err != nil {
		return err
	}
	if has.Size && now.Kind == safefs.File && int64(to.Size) != now.Size {
		h, err := s.openUpload(path, sftp.FileOpenFlags{Trunc: to.Size == 0})
		if err != nil {
			return err
		}
		_ = h.truncate(int64(to.Size)) // close returns the error
		if err := h.close(); err != nil {
			return err
		}
	}
	if !has.Acmodtime {
		return nil
	}
	mtime := to.ModTime().UnixNano()
	if u := s.uploads[path]; u != nil && u.changed {
		return s.d.Folder.Root.SetMTime("upload.mtime", u.temp, mtime)
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.setMTime(path, mtime)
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
