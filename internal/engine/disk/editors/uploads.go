package editors

// A device's upload is found like a save, but package device has already compared it with what it replaces.

// Uploaded notes that a device's upload with an inode is now at path. Call it after Swap.Done.
func (l *List) Uploaded(path string, inode uint64) {
	if len(l.uploads) >= maxUnfinished {
		clear(l.uploads)
	}
	l.uploads[path] = inode
	if l.current(path) != nil { // of the version that it has replaced
		l.drop(path)
	}
}

// isUnpublishedUpload reports whether the file at path is an upload that is yet to become the synced version.
func (l *List) isUnpublishedUpload(path string) bool {
	inode, uploaded := l.uploads[path]
	if !uploaded || l.Recorded(path).Inode == inode {
		return false
	}
	info, err := l.Folder.Root.Lstat(path)
	return err == nil && info.Inode == inode
}

// Touch calls set, which gives the file at path an mtime, and does not take that for a program's write.
func (l *List) Touch(path string, mtime int64, set func() error) error {
	a, f := l.arrivals[path], l.replaced[path]
	if l.follow(a); f != nil {
		l.look(f)
	}
	if err := set(); err != nil {
		return err
	}
	if a != nil {
		a.times.Modify, l.changed = mtime, true
	}
	if f != nil {
		f.times.Modify, l.changed = mtime, true
	}
	return nil
}
