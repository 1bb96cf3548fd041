package device

import (
	"io"
	"io/fs"
	"iter"
	"maps"
	"path"
	"time"

	"github.com/pkg/sftp"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// maxListed bounds the entries of a device's open directories, which are in memory. A single one may have more.
const maxListed = 250_000

var errManyListed = failure("this device has too many large directories open: close some")

// Filelist implements sftp.FileLister.
func (s *session) Filelist(r *sftp.Request) (l sftp.ListerAt, err error) {
	p := s.pathOf(r.Filepath)
	switch r.Method {
	case "List":
		l, err = s.openDir(p)
	case "Stat":
		var info safefs.Info
		info, err = s.stat(p)
		l = entries{entryOf(path.Base(r.Filepath), info)}
	default: // a device sees no links
		err = fs.ErrNotExist
	}
	return l, s.answer(p, err)
}

// stat describes the handle of the request, or else a path.
func (s *session) stat(path string) (safefs.Info, error) {
	if h := s.stream.subject; h != nil {
		return h.stat()
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.view(path)
}

func (s *session) openDir(dir string) (*listing, error) {
	if len(s.handles) >= maxHandles {
		return nil, errManyHandles
	}
	d := s.d
	d.mu.Lock()
	defer d.mu.Unlock()
	info, err := d.statDisk(dir)
	if err != nil {
		return nil, err
	}
	found, err := d.list(dir)
	if err != nil {
		return nil, err
	}
	if d.listed > 0 && d.listed+len(found) > maxListed {
		return nil, errManyListed
	}
	own := make(map[string]bool) // the names at which the device does not see what is on the disk
	for _, paths := range []iter.Seq[string]{maps.Keys(d.uploads), maps.Keys(d.staged), maps.Keys(d.hidden)} {
		for p := range paths {
			if parent, name := merkle.SplitPath(p); parent == dir {
				own[name] = true
			}
		}
	}
	l := &listing{s: s, info: info, entries: make(entries, 0, len(found)+len(own))}
	for _, e := range found {
		if !own[e.Name] {
			l.entries = append(l.entries, entryOf(e.Name, e.Info))
		}
	}
	for name := range own {
		if info, err := d.view(merkle.Join(dir, name)); err == nil {
			l.entries = append(l.entries, entryOf(name, info))
		}
	}
	d.listed += len(l.entries)
	s.add(l)
	return l, nil
}

// A listing is the handle of a directory.
type listing struct {
	entries
	s    *session
	info safefs.Info
}

func (l *listing) stat() (safefs.Info, error) { return l.info, nil }

func (l *listing) Close() error {
	delete(l.s.handles, l)
	l.s.d.mu.Lock()
	defer l.s.d.mu.Unlock()
	l.s.d.listed -= len(l.entries)
	return nil
}

type entries []entry

// ListAt implements sftp.ListerAt.
func (all entries) ListAt(into []fs.FileInfo, offset int64) (n int, err error) {
	for ; n < len(into) && offset+int64(n) < int64(len(all)); n++ {
		into[n] = &all[int(offset)+n]
	}
	if n < len(into) {
		err = io.EOF
	}
	return n, err
}

// An entry is the fs.FileInfo that a device gets. It names no owner.
type entry struct {
	name        string
	size, mtime int64
	mode        fs.FileMode
}

func entryOf(name string, info safefs.Info) entry {
	e := entry{name, info.Size, info.MTime, fs.FileMode(info.Mode).Perm()}
	if info.Kind == safefs.Dir {
		e.mode |= fs.ModeDir
	}
	return e
}

func (e *entry) Name() string       { return e.name }
func (e *entry) Size() int64        { return e.size }
func (e *entry) Mode() fs.FileMode  { return e.mode }
func (e *entry) ModTime() time.Time { return time.Unix(0, e.mtime) }
func (e *entry) IsDir() bool        { return e.mode.IsDir() }
func (e *entry) Sys() any           { return nil }
