package safefs

// An OwnDir is a directory that the caller has created and holds open, so that files can be written into it without
// resolving their paths from the root. It follows the directory if that is moved. It is not safe for concurrent use.
type OwnDir struct {
	root *Root
	fd   int
	path string
	bare bool // it has no extended attributes, so its files inherit none
}

// OpenOwnDir opens the directory at path as an OwnDir. The caller must close it.
func (r *Root) OpenOwnDir(path string) (*OwnDir, error) {
	fd, err := r.openDir(path)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	xattrs, over, err := readXattrs(fd)
	return &OwnDir{root: r, fd: fd, path: path, bare: err == nil && len(xattrs)+len(over) == 0}, nil
}

// Path returns the path by which the directory was opened.
func (d *OwnDir) Path() string { return d.path }

// WriteFile is Root.WriteFile for a path directly in the directory.
func (d *OwnDir) WriteFile(l Label, path string, data []byte, perm uint32, mtime int64) (_ Info, err error) {
	defer wrapError(&err, "write", path)
	if err := d.root.beforeOp(l, path); err != nil {
		return Info{}, err
	}
	return d.root.writeFileIn(l, d.fd, path[len(d.path)+1:], plainFile{data, perm, mtime, d.bare})
}

// Finish sets the directory's permission bits to exactly perm, sets its mtime, removes its extended attributes, and
// returns its Info.
func (d *OwnDir) Finish(l Label, perm uint32, mtime int64) (_ Info, err error) {
	defer wrapError(&err, "finish", d.path)
	if err := d.root.At(l); err != nil {
		return Info{}, err
	}
	return d.root.fill(l, d.fd, plainFile{nil, perm, mtime, d.bare})
}

// Close closes the directory.
func (d *OwnDir) Close() { closeFD(d.fd) }
