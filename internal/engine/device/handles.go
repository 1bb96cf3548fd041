package device

import (
	"cmp"
	"io"
	"io/fs"

	"github.com/pkg/sftp"

	"resonate/pkg/fs/safefs"
)

// A handle is an open file or directory of a session.
type handle interface {
	// stat describes what was opened, whatever has happened to its name.
	stat() (safefs.Info, error)
}

// add notes the handle that answers the current request.
func (s *session) add(h handle) { s.handles[h], s.stream.opened = true, h }

// Fileread implements sftp.FileReader.
func (s *session) Fileread(r *sftp.Request) (io.ReaderAt, error) {
	path := s.pathOf(r.Filepath)
	if len(s.handles) >= maxHandles {
		return nil, s.answer(path, errManyHandles)
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	open, file := s.d.openDownload, path
	if u := s.d.uploads[path]; u != nil && u.started {
		open, file = s.d.openOwn, u.temp
	}
	l, err := open(file)
	if err != nil {
		return nil, s.answer(path, err)
	}
	h := &reader{l, s, l.path}
	s.add(h)
	return h, nil
}

// A reader is the handle of a download.
type reader struct {
	*download
	s    *session
	name string // in the folder, when it was opened; "": it is the device's own
}

func (h *reader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := h.file.ReadAt(p, offset)
	if h.d.Dir.Path != "" {
		if _, err := h.stat(); err != nil {
			return 0, h.s.answer(h.name, err)
		}
	}
	h.noteRead(offset, n)
	return n, h.s.answer(h.name, err)
}

// stat fails for a device with one directory if the file has left its name and has changed: it may be outside by now.
func (h *reader) stat() (safefs.Info, error) {
	info, err := h.d.Folder.Fstat(h.file)
	if err != nil || h.d.Dir.Path == "" || h.name == "" || info.MTime == h.info.MTime && info.Size == h.info.Size {
		return info, err
	}
	if now, err := h.d.statDisk(h.name); err != nil || now.Inode != info.Inode {
		return safefs.Info{}, cmp.Or(err, fs.ErrNotExist)
	}
	return info, nil
}

// TransferError implements sftp.TransferError. The last bytes may not have arrived.
func (h *reader) TransferError(error) { h.path = "" }

func (h *reader) Close() error {
	if delete(h.s.handles, h); h.isComplete() {
		h.remember()
	}
	return h.s.answer(h.name, h.file.Close())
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
	path := s.pathOf(r.Filepath)
	if len(s.handles) >= maxHandles {
		return nil, s.answer(path, errManyHandles)
	}
	h, err := s.openUpload(path, r.Pflags())
	if err != nil {
		return nil, s.answer(path, err)
	}
	s.add(h)
	return h, nil
}
