// Package worktree finds the index of a git work tree in a folder, and follows which paths that tracks.
package worktree

import (
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// IndexOf reports whether dir is the top of a work tree, and returns the path of its index. That is "" if the index is
// outside the folder.
func IndexOf(root *safefs.Root, dir string) (index string, isTop bool) {
	dotGit := path.Join(dir, gitrepo.DirName)
	switch info, _ := root.Lstat(dotGit); info.Kind {
	case safefs.Dir:
		return path.Join(dotGit, gitrepo.IndexName), true
	case safefs.File:
		return linkedIndex(root, dir, string(Read(root, dotGit))), true
	case safefs.Symlink:
		target, _ := root.Readlink(dotGit)
		return linkedIndex(root, dir, "gitdir: "+target), true
	}
	return "", false
}

// linkedIndex returns the index of a submodule or linked work tree at dir, whose file .git has the given text.
func linkedIndex(root *safefs.Root, dir, text string) string {
	target, ok := strings.CutPrefix(strings.TrimSpace(text), "gitdir: ")
	if filepath.IsAbs(target) {
		inside, err := filepath.Rel(root.Name(), target)
		dir, target, ok = "", filepath.ToSlash(inside), ok && err == nil
	}
	if index := path.Join(dir, target, gitrepo.IndexName); ok && fs.ValidPath(index) {
		return index
	}
	return ""
}

// isGitDir reports whether a directory has what git looks for in a repository.
func isGitDir(root *safefs.Root, dir string) bool {
	has := func(name string) bool {
		_, err := root.Lstat(path.Join(dir, name))
		return err == nil
	}
	return has(gitrepo.HeadName) && (has(objectsName) || has(commonName))
}

// In a git directory:
const (
	objectsName = "objects"
	commonName  = "commondir" // of a linked work tree: the path of the directory that has the others
	configName  = "config"
)

// MayDecide reports whether a name in a git directory matters for isGitDir, or for what git tracks or ignores.
func MayDecide(name string) bool {
	return name == gitrepo.IndexName || name == gitrepo.HeadName || name == objectsName || name == configName
}

// IgnoresCase reports whether the repository's own configuration sets core.ignoreCase.
func (t *Tree) IgnoresCase() bool {
	root, gitDir := t.set.root, path.Dir(t.index)
	if t.outside != "" {
		var err error
		if root, err = safefs.Open(t.outside); err != nil {
			return false
		}
		defer root.Close()
		gitDir = "."
	}
	common := strings.TrimSpace(string(readUpTo(root, path.Join(gitDir, commonName), maxLink)))
	return gitrepo.CoreFlag(Read(root, path.Join(gitDir, common, configName)), "ignoreCase")
}

// maxFile is the size of the largest file that is read. It bounds the memory, and the time that the loop takes.
const maxFile = 32 << 20

// Read returns the content of a file in the folder, or nil if it is missing, unreadable or too large.
func Read(root *safefs.Root, path string) []byte { return readUpTo(root, path, maxFile) }

func readUpTo(root *safefs.Root, path string, limit int64) []byte {
	f, err := root.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if f.Opened().Size > limit {
		return nil
	}
	data := make([]byte, f.Opened().Size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil
	}
	return data
}
