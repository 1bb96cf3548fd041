package beneath

import "golang.org/x/sys/unix"

// An OwnDir is a directory that the caller has made, held open to be filled: no file in it needs a walk from the root.
// It stays the same directory if it is moved. It is for one goroutine.
type OwnDir struct {
	root *Root
	fd   int
	path string
	bare bool // it has no extended attributes, so its files inherit none
}

// OpenOwnDir opens such a directory. The caller closes it.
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

// WriteFile is Root.WriteFile for a path that lies directly in the directory.
func (d *OwnDir) WriteFile(l Label, path string, data []byte, perm uint32, mtime int64) (Info, error) {
	err := d.root.risk(l, path)
	if err != nil {
		return Info{}, pathError("write", path, err)
	}
	info, err := d.root.writeFileIn(l, d.fd, path[len(d.path)+1:], plainFile{data, perm, mtime, d.bare})
	return info, pathError("write", path, err)
}

// Finish gives the directory exactly the permission bits perm, the mtime and no extended attributes, and tells what it
// is then.
func (d *OwnDir) Finish(l Label, perm uint32, mtime int64) (Info, error) {
	err := d.root.At(l)
	if err != nil {
		return Info{}, pathError("finish", d.path, err)
	}
	info, err := d.root.fill(l, d.fd, plainFile{nil, perm, mtime, d.bare})
	return info, pathError("finish", d.path, err)
}

// Close lets go of the directory.
func (d *OwnDir) Close() { unix.Close(d.fd) }
