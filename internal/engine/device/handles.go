package device

import (
	"cmp"
	"io"
	"io/fs"
	"syscall"

	"github.com/pkg/sftp"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// Fileread implements sftp.FileReader.
func (s *session) Fileread(r *sftp.Request) (io.ReaderAt, error) {
	path := pathOf(r.Filepath)
	if len(s.handles) >= maxHandles {
		return nil, s.answer(path, errManyHandles)
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	open, file := s.d.openDownload, path
	if u := s.uploads[path]; u != nil {
		open, file = s.d.openOwn, u.temp
	}
	l, err := open(file)
	if err != nil {
		return nil, s.answer(path, err)
	}
	h := &reader{l, s}
	s.handles[h] = true
	return h, nil
}

// A reader is the handle of a download.
type reader struct {
	*download
	s *session
}

func (h *reader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := h.file.ReadAt(p, offset)
	h.noteRead(offset, n)
	return n, err
}

// TransferError implements sftp.TransferError. The last bytes may not have arrived.
func (h *reader) TransferError(error) { h.path = "" }

func (h *reader) Close() error {
	if delete(h.s.handles, h); h.isComplete() {
		h.remember()
	}
	return h.file.Close()
}

// rememberReads counts the complete downloads of a path that are still open, before the session replaces it.
func (s *session) rememberReads(path string) {
	for h := range s.handles {
		if r, ok := h.(*reader); ok && r.path == path && r.isComplete() {
			r.remember()
		}
	}
}

// Filewrite implements sftp.FileWriter.
func (s *session) Filewrite(r *sftp.Request) (io.WriterAt, error) { return s.OpenFile(r) }

// OpenFile implements sftp.OpenFileWriter.
func (s *session) OpenFile(r *sftp.Request) (sftp.WriterAtReaderAt, error) {
	path := pathOf(r.Filepath)
	if len(s.handles) >= maxHandles {
		return nil, s.answer(path, errManyHandles)
	}
	h, err := s.openUpload(path, r.Pflags())
	if err != nil {
		return nil, s.answer(path, err)
	}
	return h, nil
}

// openUpload opens a file for writing. The handles of one path share an upload.
func (s *session) openUpload(path string, flags sftp.FileOpenFlags) (*writer, error) {
	u, isNew := s.uploads[path], false
	if u != nil && flags.Excl {
		return nil, fs.ErrExist
	}
	if u == nil {
		base, err := s.baseOf(path, flags)
		if err != nil {
			return nil, err
		}
		if u, err = s.d.newUpload(path, base); err != nil {
			if base != nil {
				base.file.Close()
			}
			return nil, err
		}
		s.uploads[path], isNew = u, base == nil
	}
	h := &writer{u, s, flags.Append}
	s.handles[h] = true
	u.handles++
	if (isNew || flags.Trunc) && u.truncate(0) != nil {
		return nil, h.close()
	}
	return h, nil
}

// baseOf checks that a path may be opened for writing, and opens the file that the upload starts from, if any.
func (s *session) baseOf(path string, flags sftp.FileOpenFlags) (*download, error) {
	d := s.d
	if d.ReadOnly {
		return nil, errReadOnly
	}
	d.mu.Lock()
	defer d.mu.Unlock()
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

// A writer is a handle of an upload.
type writer struct {
	*upload
	s       *session
	appends bool
}

func (h *writer) WriteAt(p []byte, offset int64) (int, error) {
	if h.appends {
		offset = h.size
	}
	return len(p), h.s.answer(h.path, h.writeAt(p, offset))
}

func (h *writer) ReadAt(p []byte, offset int64) (int, error) {
	n, err := h.file.ReadAt(p, offset)
	if h.base != nil && !h.rewrote {
		h.base.noteRead(offset, n)
	}
	return n, err
}

// TransferError implements sftp.TransferError. The library calls Close after a lost connection too.
func (h *writer) TransferError(err error) { h.failed = cmp.Or(h.failed, err) }

func (h *writer) Close() error { return h.s.answer(h.path, h.close()) }

func (h *writer) close() error {
	delete(h.s.handles, h)
	if h.handles--; h.handles > 0 {
		return h.failed
	}
	delete(h.s.uploads, h.path)
	if h.failed == nil {
		h.s.rememberReads(h.path)
	}
	return h.upload.close()
}
