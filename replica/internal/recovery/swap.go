package recovery

import (
	"path"
	"strings"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
)

// Where the file system cannot exchange two names, a swap is three moves: the old file to a holding name, the new one
// to the path, and the old one to the temporary name. Each move may be a link and an unlink.

// heldFiles returns the temporary files that have a holding name.
func heldFiles(root *beneath.Root) (held []string) {
	entries, _ := root.ReadDir(folder.TmpDir) // clearTemporary reports an error
	for _, e := range entries {
		if beneath.IsHoldingName(e.Name) {
			held = append(held, path.Join(folder.TmpDir, e.Name))
		}
	}
	return held
}

// endSwap undoes or completes such a swap, if one of held is the old file of an intent. The folder is then as before or
// after an atomic swap.
func (r *run) endSwap(i index.Intent, held []string) error {
	if !strings.HasPrefix(i.Temp, folder.TmpDir+"/") || i.Disk.Inode == 0 || i.Batch || folder.Allowed(i.Path) != nil {
		return nil
	}
	for _, name := range held {
		old, err := r.root.Lstat(name)
		if err != nil || old.Inode == i.Disk.Inode || old.Inode != r.Catalog.CurrentDisk(i.Path).Inode && !r.holdsOld(i, name) {
			continue
		}
		now, err := r.root.Lstat(i.Path)
		if folder.Absent(err) {
			return r.Host.InWritable(i.Path, func() error { return r.root.Move("recover.back", name, i.Path) })
		}
		temp, err := r.root.Lstat(i.Temp)
		switch {
		case folder.Absent(err):
		case err != nil:
			return err
		case temp.Inode != now.Inode && temp.Inode != old.Inode: // a user has made a new file at the path
			return r.Temps.Archive(name, i.Path)
		default: // a second link
			if err := r.root.Remove("recover.remove", i.Temp); err != nil {
				return err
			}
		}
		return r.root.Move("recover.swap", name, i.Temp)
	}
	return nil
}
