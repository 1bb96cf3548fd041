package placer

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Direct changes the folder as a user's program would, for a command, the mount or a recovery. It logs no intent,
// updates no record, and fails in a read-only directory. What it replaces or removes goes to the history.
type Direct struct {
	folder *folder.Folder
	root   *safefs.Root
	temps  *tempfiles.Manager
}

// NewDirect returns the Direct of a folder.
func NewDirect(f *folder.Folder, t *tempfiles.Manager) Direct { return Direct{f, f.Root, t} }

// Rename renames a path or a temporary file. It fails if the new name is taken.
func (d Direct) Rename(l safefs.Label, from, to string) error { return d.root.Move(l, from, to) }

// AddNew is Rename for a temporary file that this node has written. On Windows it gets the rights of its new directory.
func (d Direct) AddNew(l safefs.Label, temp, to string) error {
	if err := d.root.InheritRights("apply.rights", temp, to); err != nil {
		return err
	}
	return d.root.Move(l, temp, to)
}

// Swap lets two paths change places.
func (d Direct) Swap(l safefs.Label, a, b string) error { return d.root.Exchange(l, a, b) }

// AddDir creates a directory.
func (d Direct) AddDir(l safefs.Label, dir string, mode uint32) error {
	return d.root.Mkdir(l, dir, mode)
}

// AddDirs creates a directory and those above it, as far as they are missing.
func (d Direct) AddDirs(l safefs.Label, dir string, mode uint32) error {
	return d.root.MkdirAll(l, dir, mode)
}

// RemoveEmpty removes a directory if it is empty.
func (d Direct) RemoveEmpty(l safefs.Label, dir string) error { return d.root.RemoveDir(l, dir) }

// ToHistory moves a path to the history.
func (d Direct) ToHistory(path string) error { return d.ToHistoryOf(path, path) }

// ToHistoryOf moves file to the history of path.
func (d Direct) ToHistoryOf(file, path string) error { return d.temps.Archive(file, path) }

// SwapIn moves temp to p, and the file that was at p to the history. It makes missing directories, and calls placed for
// each of them and for p.
func (d Direct) SwapIn(temp, p string, placed func(path string)) error {
	if dir, _ := merkle.SplitPath(p); dir != "" {
		missing := d.missingAbove(p)
		if err := d.root.MkdirAll("restore.mkdir", dir, 0o755); err != nil {
			return err
		}
		for _, made := range slices.Backward(missing) {
			d.folder.Adapt(d.folder.ArrivalAt(made, false), made, nil)
			placed(made)
		}
	}
	d.folder.Adapt(d.folder.ArrivalAt(p, true), temp, nil)
	err := d.AddNew("restore.move", temp, p)
	if err == nil {
		placed(p)
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	var other *safefs.OtherSpelling
	switch info, err := d.root.Lstat(p); {
	case err == nil && info.Kind == safefs.Dir:
		return fmt.Errorf("%s is a directory now: move it away first", p)
	case errors.As(err, &other):
		return fmt.Errorf("%s and %s are the same name on this file system: move %s away first", other.Asked, other.Found, other.Found)
	}
	if err := d.root.Exchange("restore.exchange", temp, p); err != nil {
		return err
	}
	placed(p)
	d.temps.ArchiveOrRetry(temp, p)
	return nil
}

// missingAbove returns the directories above a path that are not there, the nearest first.
func (d Direct) missingAbove(p string) (missing []string) {
	for dir, _ := merkle.SplitPath(p); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if _, err := d.root.Lstat(dir); !folder.Absent(err) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// Overwrite copies the file at path to the history, and writes the content of temp into it, so that a program which has
// it open sees that. finish cuts the file to its size, and sets its attributes.
func (d Direct) Overwrite(l safefs.Label, temp, path string, finish func(to, from *os.File) error) error {
	aside := d.folder.TempName() + folder.Partial
	if _, err := d.folder.CopyFile(path, aside); err != nil {
		return err
	}
	if err := d.ToHistoryOf(aside, path); err != nil {
		return err
	}
	from, err := d.root.OpenFile(temp)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := d.root.Reopen(l, path)
	if err != nil {
		return err
	}
	defer to.Close()
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	return errors.Join(finish(to, from), to.Sync())
}
