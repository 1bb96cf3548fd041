package device

import (
	"io"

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
	path := pathOf(r.Filepath)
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
	h := &reader{l, s}
	s.add(h)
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

func (h *reader) stat() (safefs.Info, error) { return safefs.Fstat(h.file) }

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
	s.add(h)
	return h, nil
}
