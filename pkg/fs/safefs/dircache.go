package safefs

import (
	"strings"
	"syscall"
)

// surveyDirs bounds how many directories a Survey holds open.
const surveyDirs = 64

// A DirCache speeds up Lstat, Open or MoveAndStat of many paths, by resolving each directory only once. It follows a
// directory that is moved meanwhile, so keep it only briefly. It is not safe for concurrent use.
type DirCache struct {
	root *Root
	dirs map[string]nameInDir // by path; the names are empty
}

// Survey returns a new Survey, which must be closed.
func (r *Root) Survey() *DirCache { return &DirCache{root: r, dirs: make(map[string]nameInDir)} }

// Lstat is Root.Lstat.
func (s *DirCache) Lstat(path string) (_ Info, err error) {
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
func (s *DirCache) Lacks(path string) bool {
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
func (s *DirCache) Open(path string) (*Reader, error) {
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
func (s *DirCache) makeRoom() {
	if len(s.dirs) == surveyDirs {
		s.Close()
	}
}

func (s *DirCache) place(path string) (nameInDir, error) {
	if err := validDir(path); err != nil {
		return nameInDir{}, err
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
	return nameInDir{fd: p.fd, name: path[end+1:]}, nil
}

// Close closes the directories.
func (s *DirCache) Close() {
	for _, p := range s.dirs {
		p.close()
	}
	clear(s.dirs)
}
