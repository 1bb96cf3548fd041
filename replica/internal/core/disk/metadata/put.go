package metadata

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// Labels name the operations of Put, so that a test can fail them for one caller.
type Labels struct {
	folder.Labels
	MTime beneath.Label
}

// Put gives the file, directory or symlink at path the metadata of e, where its record disk has others. It sets the
// owner and the extended attributes only if attributes is true. It leaves in disk what the file has then, even after
// an error: see folder.ReadBack.
func Put(f *folder.Folder, l Labels, path string, e *merkle.Entry, attributes bool, disk *index.Disk) error {
	if e.IsDir() { // first, because PutAttributes would clear the setgid bit
		if err := putMode(f, l, path, e, disk); err != nil || !attributes {
			return err
		}
		return f.PutAttributes(l.Labels, path, e, disk)
	}
	if attributes {
		if err := f.PutAttributes(l.Labels, path, e, disk); err != nil {
			return err
		}
	}
	if err := putMode(f, l, path, e, disk); err != nil || e.MTime == disk.MTime || !storesMTime(f, e.Kind) {
		return err
	}
	if err := f.Root.SetMTime(l.MTime, path, e.MTime); err != nil {
		return err
	}
	return f.ReadBack(path, folder.AspectMTime, disk)
}

// storesMTime reports whether the mtime of an entry of some kind can be set on disk, and has to be.
func storesMTime(f *folder.Folder, kind merkle.Kind) bool {
	return kind != merkle.Dir && (kind != merkle.Symlink || !f.NoLinkTimes)
}

// HasMode reports whether mode is that of e, in the bits that f sets on disk.
func HasMode(f *folder.Folder, mode uint32, e *merkle.Entry) bool {
	return e.Kind == merkle.Symlink || (mode^e.Mode)&f.StoredMode(e.Kind) == 0
}

func putMode(f *folder.Folder, l Labels, path string, e *merkle.Entry, disk *index.Disk) error {
	if HasMode(f, disk.Mode, e) {
		return nil
	}
	mode := e.Mode & f.AppliedMode()
	if e.IsDir() {
		mode |= disk.Mode &^ f.AppliedMode() & folder.SetGroup // the setgid bit is local
	}
	if err := f.Root.Expect(path, disk.Inode).Chmod(l.Chmod, mode); err != nil {
		return err
	}
	return f.ReadBack(path, folder.AspectMode, disk)
}
