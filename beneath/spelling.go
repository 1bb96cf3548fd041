package beneath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Some file systems treat names that differ in case or Unicode normalization as the same, so a lookup of one finds the
// other. After ExactNames, a Root treats such a match as not existing.

// OtherSpelling is the error for a path that the file system finds only under a different spelling. It matches
// fs.ErrNotExist.
type OtherSpelling struct {
	Asked string // the path, up to and including the first element that is spelled differently
	Found string // the same, as spelled on disk
}

func (e *OtherSpelling) Error() string {
	return fmt.Sprintf("%v: its name is taken by %q", unix.ENOENT, e.Found)
}

// Is reports whether target is fs.ErrNotExist.
func (e *OtherSpelling) Is(target error) bool { return target == fs.ErrNotExist }

// Respelled returns path, which caused the error, with the on-disk spelling as far as that is known.
func (e *OtherSpelling) Respelled(path string) string { return e.Found + path[len(e.Asked):] }

// spellings caches directory listings.
type spellings struct {
	except string        // this directory and everything below it is not checked
	open   opener        // the opener without the spelling check
	minAge time.Duration // how long a directory must be unchanged before its listing is cached
	mu     sync.Mutex
	dirs   map[string]spelling
}

// A spelling is the cached listing of one directory.
type spelling struct {
	names map[string]bool
	dir   Info // the directory, before it was listed
}

const (
	// maxSpellings is the most directories whose listings are cached.
	maxSpellings = 64
	// timeGranularity is the interval within which two changes of a directory may get the same timestamp: FAT counts in
	// steps of two seconds.
	timeGranularity = 2100 * time.Millisecond
)

// ExactNames makes paths match only files with exactly the same spelling, on a file system that folds names. It applies
// to every element of a path that is examined, opened, moved, swapped or removed, but not to the directory except and
// what is below it. It costs a listing of each directory in the path, which is cached while the directory is unchanged.
// Call it before using the Root concurrently.
func (r *Root) ExactNames(except string) {
	inner := r.open
	r.spelled = &spellings{except: except, open: inner, minAge: timeGranularity, dirs: make(map[string]spelling)}
	r.open = func(root int, path string, flags int, perm uint32) (int, error) {
		looked := path
		if flags&unix.O_CREAT != 0 {
			looked = path[:max(strings.LastIndexByte(path, '/'), 0)]
		}
		if root == r.fd {
			if err := r.exact(looked); err != nil {
				return -1, err
			}
		}
		return inner(root, path, flags, perm)
	}
}

// exact returns an OtherSpelling if ExactNames is on and an element of path is spelled differently on disk. A missing
// element is not an error here.
func (r *Root) exact(path string) error {
	s := r.spelled
	if s == nil || path == "" || path == "." || path == s.except || strings.HasPrefix(path, s.except+"/") {
		return nil
	}
	dir := "."
	for end := 0; end < len(path); {
		start := end
		if start > 0 {
			start++
		}
		end = len(path)
		if i := strings.IndexByte(path[start:], '/'); i >= 0 {
			end = start + i
		}
		there, err := r.listed(dir, path[start:end])
		if err != nil {
			return nil // the caller's own operation will hit and report the same error
		}
		if !there {
			return r.findSpelling(dir, path[:end], path[start:end])
		}
		dir = path[:end]
	}
	return nil
}

// listed reports whether a directory lists a name.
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
	same := known.dir.Inode == info.Inode && known.dir.Device == info.Device && known.dir.MTime == info.MTime && known.dir.CTime == info.CTime
	if ok && same {
		unix.Close(fd)
		return known.names[name], nil
	}
	atRest := time.Since(time.Unix(0, max(info.MTime, info.CTime))) > s.minAge
	entries, err := readEntries(fd)
	if err != nil {
		return false, err
	}
	if !atRest { // too recent to cache: the next change might not alter the timestamps
		return slices.ContainsFunc(entries, func(e Entry) bool { return e.Name == name }), nil
	}
	now := spelling{names: make(map[string]bool, len(entries)), dir: info}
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
// OtherSpelling with that file's real name, and otherwise nil.
func (r *Root) findSpelling(dir, path, name string) error {
	fd, err := r.spelled.open(r.fd, dir, dirFlags, 0)
	if err != nil {
		return nil
	}
	at := place{fd: fd, name: name, owned: true}
	defer at.close()
	info, err := at.lstat()
	if err != nil {
		return nil
	}
	fd, err = r.spelled.open(r.fd, dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil
	}
	entries, err := readEntries(fd)
	if err != nil {
		return nil
	}
	found, alike, folded := "", "", false
	for _, e := range entries {
		if e.Name == name {
			return nil // it was just created
		}
		other, err := (place{fd: at.fd, name: e.Name}).lstat()
		switch {
		case err != nil:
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
	if found == "" {
		found = alike
	}
	if found == "" {
		return nil
	}
	return &OtherSpelling{Asked: path, Found: path[:len(path)-len(name)] + found}
}

// FoldsNames reports whether the file system treats names that differ in case or Unicode normalization as the same, or
// alters names when it stores them. It creates and removes test files in dir.
func (r *Root) FoldsNames(l Label, dir string) (bool, error) {
	for _, names := range [][]string{
		{"fold-a.part", "FOLD-A.PART"}, {"fold-\u00e9.part", "fold-e\u0301.part", "fold-\u00c9.part"}, {"fold.part", "fold.part."},
	} {
		made := dir + "/" + names[0]
		err := r.Remove(l, made) // left by an interrupted run
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.EILSEQ) && !errors.Is(err, unix.EINVAL) {
			return false, err
		}
		f, err := r.Create(l, made, 0o600)
		if errors.Is(err, unix.EILSEQ) || errors.Is(err, unix.EINVAL) {
			continue // the file system rejects such names
		}
		if err != nil {
			return false, err
		}
		_ = f.Close() // nothing was written
		folds := false
		for _, other := range names[1:] {
			_, err := r.Lstat(dir + "/" + other)
			folds = folds || err == nil
		}
		entries, err := r.ReadDir(dir)
		exact := false
		for _, e := range entries {
			exact = exact || e.Name == names[0]
		}
		if err = errors.Join(err, r.Remove(l, made)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
		if folds || !exact {
			return true, nil
		}
	}
	return false, nil
}
