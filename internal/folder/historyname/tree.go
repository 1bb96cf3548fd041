package historyname

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// A tree enters the history with one rename, and its contents are renamed afterwards. No user's name has the tree's
// time, so each name shows whether that was done. A directory is renamed after its contents.

// InTree returns what a name stands for in a tree whose name has that ending. isNote is true if it is no version.
func InTree(name, ending string) (base string, isNote bool) {
	return strings.TrimSuffix(name, ending), strings.HasSuffix(name, "N") && strings.HasSuffix(name[:len(name)-1], ending[:len(ending)-1])
}

func isRenamed(name, ending string) bool {
	base, isNote := InTree(name, ending)
	return isNote || base != name
}

func endingOf(tree string) string { return tree[strings.LastIndex(tree, Mark):] }

// RenameContents gives all names in a tree its time. It can be repeated after a failure or a crash. It skips what this
// user may not rename, as in another user's directory.
func RenameContents(root *safefs.Root, l safefs.Label, tree string) error {
	return renaming{root, l, endingOf(tree)}.renameIn(tree)
}

// IsRenaming reports whether RenameContents has renamed anything in a tree.
func IsRenaming(root *safefs.Root, tree string) bool {
	return renaming{root: root, ending: endingOf(tree)}.hasBegun(tree)
}

// A renaming is the work on one tree.
type renaming struct {
	root   *safefs.Root
	label  safefs.Label
	ending string
}

func (r renaming) hasBegun(dir string) bool {
	entries, _ := r.root.ReadDir(dir) // nothing was renamed in what cannot be read
	return slices.ContainsFunc(entries, func(e safefs.Entry) bool {
		file := dir + "/" + e.Name
		return isRenamed(e.Name, r.ending) || r.root.KindAt(file, e) == safefs.Dir && r.hasBegun(file)
	})
}

func (r renaming) renameIn(dir string) (failed error) {
	entries, err := r.root.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e safefs.Entry) bool { return isRenamed(e.Name, r.ending) })
	if len(entries) == 0 {
		return unlessFinal(err)
	}
	if info, err := r.root.Lstat(dir); err == nil && info.Mode&0o300 != 0o300 && r.root.Chmod(r.label, dir, info.Mode|0o300) == nil {
		defer func() { failed = cmp.Or(failed, r.root.Chmod(r.label, dir, info.Mode)) }()
	}
	for _, e := range entries {
		file := dir + "/" + e.Name
		var err error
		if r.root.KindAt(file, e) == safefs.Dir {
			err = r.renameIn(file)
		}
		if err == nil {
			err = r.rename(file, Long)
		}
		if errkind.Is(err, syscall.ENAMETOOLONG) {
			err = r.rename(file, Short)
		}
		failed = cmp.Or(failed, unlessFinal(err))
	}
	return failed
}

func (r renaming) rename(file string, most int) error {
	dir, name := path.Split(file)
	to := dir + Shorten(name, most) + r.ending
	if err := WriteNote(r.root, to, name); err != nil {
		return err
	}
	return r.root.Move(r.label, file, to)
}

// unlessFinal returns err if another try may succeed.
func unlessFinal(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
