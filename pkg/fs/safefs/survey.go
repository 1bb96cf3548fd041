package safefs

import (
	"strings"
	"syscall"
)

// surveyDirs bounds how many directories a Survey holds open.
const surveyDirs = 64

// A Survey speeds up Lstat, Open or MoveAndStat of many paths, by resolving each directory only once. It follows a
// directory that is moved meanwhile, so keep it only briefly. It is not safe for concurrent use.
type Survey struct {
	root *Root
	dirs map[string]place // by path; the names are empty
}

// Survey returns a new Survey, which must be closed.
func (r *Root) Survey() *Survey { return &Survey{root: r, dirs: make(map[string]place)} }

// Lstat is Root.Lstat.
func (s *Survey) Lstat(path string) (_ Info, err error) {
	defer wrapError(&err, "lstat", path)
	s.makeRoom()
	p, err := s.place(path)
	if err != nil {
		return Info{}, err
	}
	defer p.close()
	return s.root.lstatAt(p, path)
}

// Lacks reports whether the directory of path surely has no such name. It makes no error value, unlike Lstat.
func (s *Survey) Lacks(path string) bool {
	s.makeRoom()
	p, err := s.place(path)
	if err != nil {
		return false
	}
	defer p.close()
	_, err = p.lstat()
	return err == syscall.ENOENT
}

// Open is Root.Open.
func (s *Survey) Open(path string) (*Reader, error) {
	s.makeRoom()
	p, err := s.place(path)
	if err != nil || s.root.spelled != nil { // exact names need the whole path
		p.close()
		return s.root.Open(path)
	}
	defer p.close()
	fd, info, err := s.root.openRegular(p.fd, p.name, syscall.O_RDONLY)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return s.root.reader(fd, path, info), nil
}

// makeRoom closes the directories if no more fit: callers go from one directory to the next. No place may be in use.
func (s *Survey) makeRoom() {
	if len(s.dirs) == surveyDirs {
		s.Close()
	}
}

func (s *Survey) place(path string) (place, error) {
	if err := validDir(path); err != nil {
		return place{}, err
	}
	end := strings.LastIndexByte(path, '/')
	dir := path[:max(end, 0)]
	p, known := s.dirs[dir]
	if !known {
		var err error
		if p, err = s.root.place(path); err != nil || len(s.dirs) == surveyDirs {
			return p, err
		}
		s.dirs[dir] = p
	}
	return place{fd: p.fd, name: path[end+1:]}, nil
}

// Close closes the directories.
func (s *Survey) Close() {
	for _, p := range s.dirs {
		p.close()
	}
	clear(s.dirs)
}
