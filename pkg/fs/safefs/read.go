package safefs

import (
	"cmp"
	"os"
	"runtime"
	"syscall"
)

// Lstat describes the file at path, without following a symbolic link.
func (r *Root) Lstat(path string) (Info, error) {
	info, _, err := r.Allocated(path)
	return info, err
}

// Allocated is Lstat, and also returns the bytes of the blocks that the file takes on the disk, as du counts them.
func (r *Root) Allocated(path string) (_ Info, bytes int64, err error) {
	defer wrapError(&err, "lstat", path)
	if err := validDir(path); err != nil {
		return Info{}, 0, err
	}
	p, err := r.placeToStat(path)
	if err != nil {
		return Info{}, 0, err
	}
	defer p.close()
	info, bytes, err := p.allocated()
	if _, refused := err.(*NameError); err == nil || refused { // a short name is another spelling too
		err = cmp.Or(r.exact(path), err)
	}
	if err != nil {
		return Info{}, 0, err
	}
	return r.seen(info), bytes, nil
}

func (r *Root) seen(info Info) Info {
	if r.Seen == nil {
		return info
	}
	return r.Seen(info)
}

// ReadDir lists a directory in no order, without "." and "..". Outside Linux the kinds are unknown.
func (r *Root) ReadDir(path string) (_ []Entry, err error) {
	defer wrapError(&err, "readdir", path)
	fd, err := r.openDir(path)
	if err != nil {
		return nil, err
	}
	return readEntries(fd)
}

// KindAt returns the kind of the entry e of a listing, which is at path. It is 0 if that cannot be found out.
func (r *Root) KindAt(path string, e Entry) Kind {
	if e.Kind != 0 {
		return e.Kind
	}
	info, _ := r.Lstat(path)
	return info.Kind
}

// openDir opens a directory to be listed.
func (r *Root) openDir(path string) (int, error) {
	if err := validDir(path); err != nil {
		return -1, err
	}
	return r.open(r.fd, path, syscall.O_RDONLY|oDirectory, 0)
}

// A Stat is a name in a directory, with its Info or the error of lstat(2).
type Stat struct {
	Name string
	Info Info
	Err  error
}

// StatDir lists a directory in no order, with the lstat(2) result of each name. A name that vanishes meanwhile is left
// out. Any other failure is in that name's Err.
func (r *Root) StatDir(path string) (_ []Stat, err error) {
	defer wrapError(&err, "readdir", path)
	fd, err := r.openDir(path)
	if err != nil {
		return nil, err
	}
	at, err := dupFD(fd)
	if err != nil {
		closeFD(fd)
		return nil, err
	}
	defer closeFD(at)
	entries, err := readEntries(fd)
	if err != nil {
		return nil, err
	}
	stats := make([]Stat, 0, len(entries))
	for _, e := range entries {
		s := Stat{Name: e.Name, Err: CheckName(e.Name)}
		if s.Err == nil {
			s.Info, s.Err = nameInDir{fd: at, name: e.Name}.lstat()
		}
		if s.Err != syscall.ENOENT {
			s.Info = r.seen(s.Info)
			stats = append(stats, s)
		}
	}
	return stats, nil
}

// Readlink returns the target of a symbolic link; for anything else the error is EINVAL. On Windows, a link or a
// junction gives ErrNoSymlinks.
func (r *Root) Readlink(path string) (_ string, err error) {
	defer wrapError(&err, "readlink", path)
	if err := Valid(path); err != nil {
		return "", err
	}
	p, err := r.place(path)
	if err != nil {
		return "", err
	}
	defer p.close()
	return p.readlink()
}

// OpenFile opens a regular file for reading. It never blocks on a pipe or another process. A link gives ErrOutside, and
// any other non-regular file ErrNotRegular. A file whose content is not on this disk gives ErrCloudOnly.
func (r *Root) OpenFile(path string) (*os.File, error) {
	fd, err := r.openBlocking(path, syscall.O_RDONLY)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return r.file(fd, path), nil
}

// Fstat describes an open file.
func Fstat(f *os.File) (Info, error) {
	defer runtime.KeepAlive(f)
	info, err := fstat(int(f.Fd()))
	return info, pathError("stat", f.Name(), err)
}

// StatPath describes the file at a path of the process. It follows links.
func StatPath(path string) (Info, error) {
	info, err := statPath(path)
	return info, pathError("stat", path, err)
}
