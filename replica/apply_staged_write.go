package replica

import (
	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/transfer"
)

// An openDir is the directory in which the writer of a stagedDir is working.
type openDir struct {
	root *beneath.Root
	*beneath.OwnDir
}

// enter opens a directory, unless that is the open one.
func (d *openDir) enter(path string) (err error) {
	if d.OwnDir == nil || d.Path() != path {
		d.leave()
		d.OwnDir, err = d.root.OpenOwnDir(path)
	}
	return err
}

func (d *openDir) leave() {
	if d.OwnDir != nil {
		d.Close()
		d.OwnDir = nil
	}
}

// writeStaged runs on a worker, and writes b as a temporary directory. Paths that fail are applied alone later.
func (r *Replica) writeStaged(b *stagedDir) {
	dir := &openDir{root: r.root}
	defer dir.leave()
	for _, w := range b.paths {
		if b.err = r.ctx.Err(); b.err != nil {
			return
		}
		w.temp = b.temp + w.in.path[len(b.top):]
		switch w.err = r.writeStagedPath(w, dir); {
		case w.err == nil && w.bundle != nil:
			b.err = r.writeBundle(w, dir)
		case w.err != nil && !w.entry.IsDir():
			b.err = r.removeStagedFile(w.temp)
		}
		if b.err != nil {
			return
		}
	}
	// Directories get their attributes last: a mode may forbid writing in them, and ACLs would be inherited.
	for i := len(b.paths) - 1; i >= 0; i-- {
		if w := b.paths[i]; w.entry.IsDir() && w.err == nil {
			if b.err = r.setStagedMetadata(w, i == 0, dir); b.err != nil {
				return
			}
		}
	}
	b.err = b.paths[0].err
}

func (r *Replica) writeStagedPath(w *stagedPath, dir *openDir) (err error) {
	e, in := w.entry, w.in
	switch {
	case e.IsDir():
		return r.root.Mkdir("build.mkdir", w.temp, 0o700)
	case e.Kind == merkle.Symlink:
		w.disk, err = r.folder.WriteLink(w.temp, e)
		return err
	case in.temp != "":
		w.disk, w.blocks = in.disk, in.fetched
		now, err := r.root.MoveTold("build.move", in.temp, w.temp)
		r.recordPlaced(&w.disk, now)
		return err
	}
	if w.blocks, err = transfer.ListOfSmall(in.path, e, in.data); err != nil {
		return err
	}
	w.fromData = true
	w.disk, err = r.writeSmall(dir, w.temp, e, in.data)
	return err
}

// writeSmall creates a staged file from its bytes.
func (r *Replica) writeSmall(dir *openDir, temp string, e *merkle.Entry, data []byte) (index.Disk, error) {
	if above, _ := merkle.SplitPath(temp); r.folder.IsPlain(e, data) && dir.enter(above) == nil {
		return r.folder.WritePlainIn(dir.OwnDir, temp, e, data)
	}
	disk, _, err := r.folder.WriteWhole(temp, e, data)
	return disk, err
}

// removeStagedFile removes the rest of a file that could not be written: it must not be renamed into the folder.
func (r *Replica) removeStagedFile(temp string) error {
	return folder.IgnoreMissing(r.root.Remove("build.remove", temp))
}

// stagedLabels are the fault labels for the attributes of staged directories.
var stagedLabels = folder.Labels{Owner: "build.owner", Xattrs: "build.xattrs", Chmod: "build.chmod"}

// setStagedMetadata sets the attributes and mtime of a staged directory. The top one must stay writable for its owner
// until it is in place: a rename into another directory changes it (rename(2): EACCES).
func (r *Replica) setStagedMetadata(w *stagedPath, top bool, dir *openDir) (err error) {
	const writable = 0o700
	w.late = top && w.entry.Mode&writable != writable
	if !w.late && w.in.dirMTime != 0 && r.folder.IsPlain(w.entry, nil) && dir.enter(w.temp) == nil {
		w.disk, err = r.folder.FinishPlain(dir.OwnDir, w.entry, w.in.dirMTime)
		return err
	}
	if !w.late {
		if err := r.folder.PutAttributes(stagedLabels, w.temp, w.entry, &w.disk); err != nil {
			return err
		}
	}
	if w.in.dirMTime != 0 {
		if err := r.root.SetMTime("build.mtime", w.temp, w.in.dirMTime); err != nil {
			return err
		}
	}
	info, err := r.root.Lstat(w.temp)
	if err != nil {
		return err
	}
	if info.Kind != beneath.Dir {
		return errChangedHere
	}
	w.disk = folder.WithAttributes(folder.DiskOf(info), w.disk)
	return nil
}
