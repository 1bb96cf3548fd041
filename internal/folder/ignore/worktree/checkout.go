package worktree

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// Git locks its index, writes the files of a checkout, and then stores their mtimes in that index. A person's edit has
// an mtime that the index lacks, until it is staged.

// A Change is a new version of a file in the folder.
type Change struct {
	Path    string
	Info    safefs.Info
	Before  int64 // the mtime of the last known version, or 0
	Watched bool  // it was seen as it happened, so there was no version between the two
}

// MayBeCheckout reports whether git may have made a change, or a part of it. That is assumed in a work tree whose index
// cannot be read. The work tree may also enclose the folder.
func (s *Set) MayBeCheckout(c Change) bool {
	for dir := c.Path; dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		if s.mayBeFromInner(dir, c) {
			return true
		}
	}
	for dir, name := s.root.Name(), c.Path; dir != filepath.Dir(dir); {
		dir, name = filepath.Dir(dir), path.Join(filepath.Base(dir), name)
		if s.mayBeFromOuter(dir, name, c) {
			return true
		}
	}
	return false
}

// mayBeFromInner is mayBeFrom for a directory in the folder, which need not be a work tree.
func (s *Set) mayBeFromInner(dir string, c Change) bool {
	t, name := s.At(dir), strings.TrimPrefix(c.Path[len(dir):], "/")
	if t == nil {
		index, isTop := IndexOf(s.root, dir)
		return isTop && index == ""
	}
	if t.outside == "" {
		return s.mayBeFrom(s.root, t.index, name, c)
	}
	root, err := safefs.Open(t.outside)
	if err != nil {
		return true
	}
	defer root.Close()
	return s.mayBeFrom(root, gitrepo.IndexName, name, c)
}

// mayBeFromOuter is mayBeFrom for a directory above the folder, which need not be a work tree.
func (s *Set) mayBeFromOuter(dir, name string, c Change) bool {
	root, err := safefs.Open(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	index, isTop := IndexOf(root, "")
	return isTop && s.mayBeFrom(root, index, name, c)
}

// mayBeFrom is MayBeCheckout for one index, in which the file has that name. The order of its checks follows git's.
func (s *Set) mayBeFrom(root *safefs.Root, index, name string, c Change) bool {
	if index == "" {
		return true
	}
	if locked, err := root.BirthTime(index + ".lock"); err == nil && locked <= c.Info.CTime {
		return true
	}
	if _, err := root.Lstat(index); errors.Is(err, fs.ErrNotExist) {
		return false
	}
	gitDir, name := path.Dir(index), norm.NFC.String(name)
	entries, ok := gitrepo.Entries(func(file string) []byte { return readUpTo(root, path.Join(gitDir, file), maxIndex) })
	if now, _ := s.root.Lstat(c.Path); !ok || now != c.Info {
		return true
	}
	for _, e := range entries {
		isThisVersion := e.MTime() == c.Info.MTime || e.MTime() == c.Info.MTime-c.Info.MTime%int64(time.Second)
		switch {
		case norm.NFC.String(e.Name) != name && (e.Name != "" || !isThisVersion):
		case isThisVersion:
			// Content that git has stored only after it was in the file was staged, and not checked out.
			stored, _ := root.BirthTime(path.Join(gitDir, e.LooseObject())) // 0 means unknown
			return !c.Watched || stored <= c.Info.MTime
		case e.Unmerged(), c.Before != 0 && e.MTime() > c.Before: // a person has edited what git may have written
			return true
		}
	}
	return false
}
