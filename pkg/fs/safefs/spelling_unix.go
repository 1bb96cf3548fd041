//go:build unix

package safefs

import (
	"cmp"
	"hash/crc32"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// spellings caches directory listings.
type spellings struct {
	except   string             // this directory and everything below it is not checked
	open     opener             // the opener without the spelling check
	minAge   time.Duration      // how long a directory must be unchanged before its listing is cached
	listings atomic.Int64       // how often a directory was listed; for tests
	renames  [256]atomic.Uint64 // by a hash of the directory: how often this Root has renamed something in it
	mu       sync.Mutex
	dirs     map[string]spelling
}

// A spelling is the cached listing of one directory.
type spelling struct {
	names   map[string]bool
	dir     Info   // the directory, before it was listed
	atRest  bool   // any later change of the directory alters its timestamps
	renames uint64 // the directory's count in spellings.renames, before it was listed
}

func (s *spellings) renamesIn(dir string) *atomic.Uint64 {
	return &s.renames[crc32.ChecksumIEEE([]byte(dir))%uint32(len(s.renames))]
}

// noteRenamed outdates the listings that have some paths. exFAT's FUSE driver changes no directory's times in a rename.
func (s *spellings) noteRenamed(paths ...string) {
	if s == nil {
		return
	}
	for _, p := range paths {
		s.renamesIn(path.Dir(p)).Add(1)
	}
}

const (
	// maxSpellings is the most directories whose listings are cached.
	maxSpellings = 64
	// timeGranularity is the interval within which two changes of a directory may get the same timestamp: FAT counts in
	// steps of two seconds.
	timeGranularity = 2100 * time.Millisecond
)

func newSpellings(except string, open opener) *spellings {
	return &spellings{except: except, open: open, minAge: timeGranularity, dirs: make(map[string]spelling)}
}

// checkSpelling is exact for a path that is to be checked.
func (r *Root) checkSpelling(path string) error {
	dir, end := ".", -1
	for name := range strings.SplitSeq(path, "/") {
		end += 1 + len(name)
		there, err := r.listed(dir, name)
		if err != nil {
			return ignoring(unix.ENOENT, err)
		}
		if !there {
			return r.findSpelling(dir, path[:end], name)
		}
		dir = path[:end]
	}
	return nil
}

// listed reports whether a directory lists a name. The error is ENOENT if it has the name in no spelling.
//
// A directory that is being filled is never at rest, so its cached listing is out of date. But it still holds for a
// file whose ctime is older than the directory's was then: that file has not been renamed since.
func (r *Root) listed(dir, name string) (bool, error) {
	s := r.spelled
	fd, err := s.open(r.fd, dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return false, err
	}
	info, err := fstat(fd)
	if err != nil {
		unix.Close(fd)
		return false, err
	}
	s.mu.Lock()
	known, ok := s.dirs[dir]
	s.mu.Unlock()
	ok = ok && known.dir.Inode == info.Inode && known.dir.Device == info.Device
	if ok && known.atRest && known.dir.MTime == info.MTime && known.dir.CTime == info.CTime && known.renames == s.renamesIn(dir).Load() {
		unix.Close(fd)
		return known.names[name], nil
	}
	file, err := nameInDir{fd: fd, name: name}.lstat()
	if err == unix.ENOENT || err == nil && ok && r.renameSetsCTime && known.names[name] && file.CTime < known.dir.CTime {
		unix.Close(fd)
		return err == nil, err
	}
	return r.list(fd, dir, info, name)
}

// list lists and closes an open directory, caches the listing, and reports whether it has a name.
func (r *Root) list(fd int, dir string, info Info, name string) (bool, error) {
	s := r.spelled
	s.listings.Add(1)
	renames := s.renamesIn(dir).Load()
	atRest := time.Since(time.Unix(0, max(info.MTime, info.CTime))) > s.minAge
	entries, err := readEntries(fd)
	if err != nil {
		return false, err
	}
	if !atRest && !r.renameSetsCTime { // too recent to cache: the next change might not alter the timestamps
		return slices.ContainsFunc(entries, func(e Entry) bool { return e.Name == name }), nil
	}
	now := spelling{names: make(map[string]bool, len(entries)), dir: info, atRest: atRest, renames: renames}
	for _, e := range entries {
		now.names[e.Name] = true
	}
	s.mu.Lock()
	if len(s.dirs) >= maxSpellings {
		clear(s.dirs)
	}
	s.dirs[dir] = now
	s.mu.Unlock()
	return now.names[name], nil
}

// findSpelling handles a name that its directory does not list. If a lookup finds a file anyway, it returns an
// OtherSpelling with that file's real name.
func (r *Root) findSpelling(dir, path, name string) error {
	fd, err := r.spelled.open(r.fd, dir, dirFlags, 0)
	if err != nil {
		return ignoring(unix.ENOENT, err)
	}
	at := nameInDir{fd: fd, name: name, owned: true}
	defer at.close()
	info, err := at.lstat()
	if err != nil {
		return ignoring(unix.ENOENT, err)
	}
	fd, err = r.spelled.open(r.fd, dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return ignoring(unix.ENOENT, err)
	}
	entries, err := readEntries(fd)
	if err != nil {
		return ignoring(unix.ENOENT, err)
	}
	found, alike, folded := "", "", false
	for _, e := range entries {
		if e.Name == name {
			return nil // it was just created
		}
		other, err := (nameInDir{fd: at.fd, name: e.Name}).lstat()
		switch {
		case err == unix.ENOENT:
		case err != nil:
			return err
		case other.Inode == info.Inode && other.Device == info.Device:
			if found == "" || strings.EqualFold(e.Name, name) { // a hard link may have many names
				found = e.Name
			}
		case strings.EqualFold(e.Name, name): // some drivers (exFAT in FUSE) give each spelling its own inode number
			alike, folded = e.Name, true
		// Perhaps another Unicode normalization.
		case !folded && other.Kind == info.Kind && other.Size == info.Size && other.MTime == info.MTime:
			alike = e.Name
		}
	}
	if found == "" && !folded && at.isStale() {
		return nil
	}
	if found = cmp.Or(found, alike); found == "" {
		return nil
	}
	return &OtherSpelling{Asked: path, Found: path[:len(path)-len(name)] + found}
}

// isStale reports whether a name that was found exists only in the kernel's cache, and has the kernel forget it. After
// a file is removed, FUSE still finds the other spellings that were looked up, for about a second. The kernel asks the
// driver again before it creates a name. A link to a directory is such an attempt, and always fails.
func (p nameInDir) isStale() bool {
	_ = unix.Linkat(p.fd, ".", p.fd, p.name, 0)
	_, err := p.lstat()
	return err == unix.ENOENT
}

// probeTick is the longest tick of a file system's clock that probeRename waits for.
const probeTick = 20 * time.Millisecond

// probeRename reports whether a change of a file's spelling shows in its ctime, also under the old spelling. POSIX does
// not require that, and FAT has no ctime. Any failure counts as no.
func (r *Root) probeRename(l Label, dir string) bool {
	lower, between, upper := dir+"/fold-a.part", dir+"/fold.part", dir+"/FOLD-A.PART"
	f, err := r.Create(l, lower, 0o600)
	if err != nil {
		return false
	}
	_ = f.Close() // nothing was written
	defer func() { _, _, _ = r.Remove(l, upper), r.Remove(l, between), r.Remove(l, lower) }()
	before, err := r.Lstat(lower)
	if err != nil {
		return false
	}
	time.Sleep(probeTick)
	rename := func(a, b nameInDir) error { return unix.Renameat(a.fd, a.name, b.fd, b.name) }
	if r.on2(l, lower, between, rename) != nil || r.on2(l, between, upper, rename) != nil {
		return false
	}
	after, err := r.Lstat(lower)
	return err == nil && after.CTime > before.CTime && after.MTime == before.MTime
}
