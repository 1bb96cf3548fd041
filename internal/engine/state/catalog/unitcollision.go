package catalog

import (
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// A repository or database clashes if it has the name of one that is left out. A part that was sent would damage the
// other one, and a part that became a conflict copy would damage this one. So all of it stays as it is, unrecorded.

// The problem that is reported for a clash.
const (
	ClashCause  = "not sent: other machines have a repository or database of this name, which is not selected here"
	ClashRemedy = "rename or remove it: a repository with its work tree, a database with its -wal, -shm and -journal files"
)

// Clash returns the git directory or database file that keeps what is on the disk at path from being sent, or "".
func (cat *Catalog) Clash(path string) string {
	if !cat.LeavesOut(path, true) {
		return ""
	}
	for dir := path; cat.Unselected(dir, true); dir, _ = merkle.SplitPath(dir) {
		if cat.isLeftOutRepository(dir) {
			return dir
		}
		gitDir := merkle.Join(dir, ".git")
		if dir != path && cat.isLeftOutRepository(gitDir) && cat.LeavesOut(gitDir, true) && cat.exists(gitDir) {
			return gitDir
		}
	}
	if cat.fileClashes(path) {
		return path
	}
	return ""
}

// StillClashes reports whether a result of Clash still applies.
func (cat *Catalog) StillClashes(path string) bool {
	return (cat.isLeftOutRepository(path) || cat.Clash(path) == path) && cat.exists(path) && !cat.Ignores(path, true)
}

func (cat *Catalog) isLeftOutRepository(dir string) bool {
	return strings.HasSuffix(dir, ".git") && cat.IsLeftOut(merkle.Join(dir, "HEAD"))
}

func (cat *Catalog) isLeftOutFile(path string) bool {
	return cat.IsLeftOut(path) && !cat.Tree.Get(path).IsDir()
}

func (cat *Catalog) fileClashes(path string) bool {
	u := appfiles.Named(path)
	if u.Kind == appfiles.Git || cat.LastDisk(u.Root).Kind != 0 { // the unit is here, but may be partly freed
		return cat.isLeftOutFile(path)
	}
	taken := slices.ContainsFunc(appfiles.DatabaseFiles(u.Root), cat.isLeftOutFile)
	return taken && (path != u.Root || cat.mayBeDatabase(path))
}

// mayBeDatabase reports whether the file at path is a database, or is about to be one: SQLite creates it empty, and
// writes a journal before the header.
func (cat *Catalog) mayBeDatabase(path string) bool {
	info, err := cat.o.Root.Lstat(path)
	if err != nil || info.Kind != safefs.File {
		return false
	}
	if e := cat.Tree.Get(path); info.Size == 0 && e.Live() && appfiles.IsDatabaseSize(e.Size) {
		return true
	}
	return slices.ContainsFunc(appfiles.Companions(path), cat.exists) || appfiles.IsDatabase(cat.o.Root.OpenFile)(path)
}

func (cat *Catalog) exists(path string) bool {
	_, err := cat.o.Root.Lstat(path)
	return err == nil
}
