package device

import (
	"errors"
	"os"

	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// A program whose SQLite database loses its name can no longer write to it. Between two transactions it holds no lock,
// so only a system that reports open files shows that the database is in use.

const (
	errUnseenUse     = refusal("resonate cannot tell whether a program on the server has the database open: make this change there")
	errDatabaseBelow = refusal("a program on the server has a database in this directory open: close it there, and try again")
)

// checkDatabase fails if a file belongs to a database that may be in use. Some disks never show that. A device may
// still save there, unless the database is another user's. And it may do anything with its own upload.
func (d *device) checkDatabase(path string, renames bool) error {
	root := d.Folder.Root
	unit, _ := appfiles.Of(path, appfiles.IsDatabase(root.OpenFile))
	if unit.Kind != appfiles.SQLite {
		return nil
	}
	f, err := root.Open(unit.Root)
	if err != nil {
		return err
	}
	_, certain := root.Writers(f)
	info := f.Opened()
	f.Close()
	if err := d.onLoop(func() error { return d.Host.CheckClosed(path) }); err != nil {
		return err
	}
	if certain || !renames && int(info.UID) == os.Geteuid() {
		return nil
	}
	if k := d.versions.known[unit.Root]; k.wrote {
		if hash, err := d.hashAt(unit.Root, info.Size); err != nil || hash == k.content {
			return err
		}
	}
	return errUnseenUse
}

// checkDatabasesIn is checkDatabase for the rename of a directory.
func (d *device) checkDatabasesIn(dir string) error {
	entries, _ := d.Folder.Root.StatDir(dir) // no database is found in what cannot be read
	for _, e := range entries {
		var err error
		switch path := merkle.Join(dir, e.Name); {
		case e.Info.Kind == safefs.File && appfiles.IsDatabaseSize(e.Info.Size):
			err = d.checkDatabase(path, true)
		case e.Info.Kind == safefs.Dir && (e.Info.Inode == 0 || d.Folder.Rules.Holds(e.Info.Device)):
			err = d.checkDatabasesIn(path)
		}
		if errors.Is(err, safefs.ErrInUse) {
			return errDatabaseBelow // which does not name it, because it may be ignored
		} else if err != nil {
			return err
		}
	}
	return nil
}
