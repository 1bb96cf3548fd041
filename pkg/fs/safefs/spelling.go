package safefs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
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
	return fmt.Sprintf("%v: its name is taken by %q", syscall.ENOENT, e.Found)
}

// Is reports whether target is fs.ErrNotExist.
func (e *OtherSpelling) Is(target error) bool { return target == fs.ErrNotExist }

// Respelled returns path, which caused the error, with the on-disk spelling as far as that is known.
func (e *OtherSpelling) Respelled(path string) string { return e.Found + path[len(e.Asked):] }

// ExactNames makes paths match only files with exactly the same spelling, on a file system that folds names. It applies
// to every element of a path that is examined, opened, moved, swapped or removed, but not to the directory except and
// what is below it. It costs a listing of each directory in the path, which is cached while the directory is unchanged.
// Call it before using the Root concurrently.
func (r *Root) ExactNames(except string) {
	inner := r.open
	r.spelled = newSpellings(except, inner)
	r.open = func(root int, path string, flags int, perm uint32) (int, error) {
		looked := path
		if flags&syscall.O_CREAT != 0 {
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
// element is not an error here. A directory that cannot be listed is one, because a lookup may still succeed: the
// kernel answers it from its cache, even if the disk has gone.
func (r *Root) exact(path string) error {
	s := r.spelled
	if s == nil || path == "" || path == "." || path == s.except || strings.HasPrefix(path, s.except+"/") {
		return nil
	}
	return r.checkSpelling(path)
}

// FoldsNames reports whether the file system treats names that differ in case or Unicode normalization as the same, or
// alters names when it stores them. It creates and removes test files in dir. Call it before using the Root
// concurrently.
func (r *Root) FoldsNames(l Label, dir string) (bool, error) {
	for _, names := range [][]string{
		{"fold-a.part", "FOLD-A.PART"}, {"fold-\u00e9.part", "fold-e\u0301.part", "fold-\u00c9.part"}, {"fold.part", "fold.part."},
	} {
		made := dir + "/" + names[0]
		err := r.Remove(l, made) // left by an interrupted run
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.EILSEQ) && !errors.Is(err, syscall.EINVAL) {
			return false, err
		}
		f, err := r.Create(l, made, 0o600)
		if errors.Is(err, syscall.EILSEQ) || errors.Is(err, syscall.EINVAL) {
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
		exact := slices.ContainsFunc(entries, func(e Entry) bool { return e.Name == names[0] })
		if err = errors.Join(err, r.Remove(l, made)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return false, err
		}
		if folds || !exact {
			r.renameSetsCTime = r.probeRename(l, dir)
			return true, nil
		}
	}
	return false, nil
}
