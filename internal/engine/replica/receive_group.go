package replica

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// Bulk work is applied in groups. A worker writes the contents of a group, its intents are logged in one write, it
// has one flush, and the loop commits it in one turn. A version that meets any difficulty continues alone.
//
// The directories of a group are either in place (receive_group_inplace.go), or the top one is new and is staged
// (receive_group_newdir.go): written as a temporary directory, and renamed as a whole.
const (
	maxStaged      = 1000                   // entries
	maxStagedBytes = 4 << 20                // half of what a peer sends before it waits
	maxStagedFile  = 1 << 20                // a larger file is applied alone, after the directory
	gatherPause    = 700 * time.Millisecond // it is written when nothing has arrived for this long
	gatherTime     = 10 * time.Second       // or when it is this old
	maxStagers     = 2                      // directories that are written at a time
)

// An applyGroup is versions that are applied together.
type applyGroup struct {
	top         string // the new directory; "": all directories are in place
	temp        string // where it is written
	expected    int    // how many paths the peer has announced for it
	begun       time.Time
	lastArrival time.Time
	paths       []*groupPath    // parents first
	bytes       int64           // of the files in paths
	bundled     int             // how many of them are in bundles
	arrived     map[string]bool // includes the paths that are applied alone
	fetch       map[string]bool // paths of files that are being fetched for it

	closed  bool // nothing joins it any more
	spoiled bool // the ignore rules have changed
	damaged bool // its flush has failed
	err     error
}

func (b *applyGroup) inPlace() bool { return b.top == "" }

// A groupPath is one path of a group, or a further bundle for one of its directories.
type groupPath struct {
	in    *incoming
	mine  *merkle.Entry // the old synced version
	entry *merkle.Entry // the new one
	temp  string
	data  []byte // its inline content

	displaces bool // it replaces or deletes a file

	disk     index.Disk
	blocks   merkle.BlockList
	fromData bool // it was written from verified inline data
	late     bool // a directory whose mode and attributes are set when it is in place
	err      error

	bundle    *inBundle // of a directory: the files that came with it
	written   *bundled  // those of them that were written
	unwritten []string  // the paths of the others
}

func (b *applyGroup) add(w *groupPath) {
	b.paths = append(b.paths, w)
	b.bytes += w.entry.Size
	if w.bundle != nil {
		b.bundled += len(w.bundle.files)
		b.bytes += w.bundle.files.Bytes()
	}
}

// closeGroup starts a worker that writes b.
func (rc *receiver) closeGroup(b *applyGroup) {
	b.closed = true
	if !b.inPlace() && len(b.paths)+b.bundled == 1 { // the directory alone: no part can be missing
		rc.dissolveStaged(b)
		return
	}
	b.temp = rc.folder.TempName() + folder.Partial
	rc.loop.Go(func() {
		select {
		case rc.stagers <- struct{}{}:
		case <-rc.ctx.Done():
			return
		}
		rc.writeGroup(b)
		rc.prepareHistory(b)
		<-rc.stagers
		rc.loop.PostBulk(func() { rc.flushGroup(b) })
	})
}

// An openDir is the directory in which the writer of a group is working.
type openDir struct {
	root *safefs.Root
	*safefs.OwnDir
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

// writeGroup runs on a worker, and writes the contents of b under temporary names. Paths that fail continue alone.
func (rc *receiver) writeGroup(b *applyGroup) {
	dir := &openDir{root: rc.root}
	defer dir.leave()
	var arrival folder.Arrival
	for _, w := range b.paths {
		if b.err = rc.ctx.Err(); b.err != nil {
			return
		}
		switch {
		case !b.inPlace():
			w.temp = b.temp + w.in.path[len(b.top):]
		case w.displaces && w.data != nil:
			w.temp = transfer.HashedName(rc.folder.TempName(), w.entry.Content)
		case w.bundle != nil || w.data != nil:
			w.temp = rc.folder.TempName() + folder.Partial
		default: // it needs no content, or that is fetched
			continue
		}
		switch { // a single file is adapted when it is put in place
		case b.inPlace() && w.bundle != nil:
			arrival = rc.folder.ArrivalAt(w.bundle.paths[0], false)
		case b.inPlace():
			arrival = folder.Arrival{}
		case w == b.paths[0]:
			arrival = rc.folder.ArrivalAt(b.top, false)
		}
		arrival.Dated = rc.folder.DatesArrivals.Load() && (!b.inPlace() || w.bundle != nil)
		if w.err = rc.writeGroupPath(w, b.inPlace() || w == b.paths[0], dir); w.err == nil && w.entry.IsDir() {
			rc.folder.Adapt(arrival, w.temp, nil)
		} else if w.err == nil {
			rc.folder.Adapt(arrival, w.temp, &w.disk)
		}
		switch {
		case w.err == nil && w.bundle != nil:
			b.err = rc.writeBundle(w, dir, arrival)
		case namesClash(w.err):
			b.err = w.err
		case w.err != nil && !w.entry.IsDir():
			b.err = rc.removeStagedFile(w.temp)
		}
		if b.err != nil {
			return
		}
	}
	// Directories get their attributes last: a mode may forbid writing in them, and ACLs would be inherited.
	for i, w := range slices.Backward(b.paths) {
		if w.entry.IsDir() && !w.in.further && w.err == nil {
			if b.err = rc.setStagedMetadata(w, i == 0, dir); b.err != nil {
				return
			}
		}
	}
	if !b.inPlace() {
		b.err = b.paths[0].err
	}
}

// namesClash reports whether a staged path could not be written because this disk takes its name for that of another.
// Then nothing of the directory is staged: applied one by one, the second name is unstorable.
func namesClash(err error) bool { return errors.Is(err, fs.ErrExist) }

func (rc *receiver) writeGroupPath(w *groupPath, top bool, dir *openDir) (err error) {
	e, in := w.entry, w.in
	switch {
	case in.further && !top: // its directory is written already
		return nil
	case e.Kind != merkle.File:
		if err := rc.reservations.Take(needOf(e, 0)); err != nil {
			return err
		}
		if e.IsDir() {
			return makeStagedDir(rc.root, w, top)
		}
		w.disk, err = rc.folder.WriteLink(w.temp, e)
		return err
	case !top && in.content.Ready():
		w.disk, w.blocks = in.content.Disk(), in.content.Blocks()
		if err := rc.root.InheritRights("apply.rights", in.content.Temp(), w.temp); err != nil {
			return err
		}
		now, err := rc.root.MoveAndStat("build.move", in.content.Temp(), w.temp)
		rc.applier.recordPlaced(&w.disk, now)
		return err
	}
	if w.blocks, err = transfer.ListOfSmall(in.path, e, w.data); err != nil {
		return err
	}
	w.fromData = true
	w.disk, err = rc.writeSmall(dir, w.temp, e, w.data)
	return err
}

// makeStagedDir creates a staged directory. On Windows the top one gets the rights of its destination, and passes them
// on to what is created in it.
func makeStagedDir(root *safefs.Root, w *groupPath, top bool) error {
	if err := root.Mkdir("build.mkdir", w.temp, 0o700); err != nil || !top {
		return err
	}
	if w.in.further && w.bundle != nil { // its files go into the existing directory
		return root.InheritRights("apply.rights", w.temp, w.bundle.paths[0])
	}
	return root.InheritRights("apply.rights", w.temp, w.in.path)
}

// writeSmall creates a staged file from its bytes.
func (rc *receiver) writeSmall(dir *openDir, temp string, e *merkle.Entry, data []byte) (index.Disk, error) {
	if err := rc.reservations.Take(diskspace.Need{Bytes: e.Size}); err != nil {
		return index.Disk{}, err
	}
	if above := dirOf(temp); rc.folder.IsPlain(e, data) && dir.enter(above) == nil {
		return rc.folder.WritePlainIn(dir.OwnDir, temp, e, data)
	}
	disk, _, err := rc.folder.WriteWhole(temp, e, data)
	return disk, err
}

// removeStagedFile removes the rest of a file that could not be written: it must not be renamed into the folder.
func (rc *receiver) removeStagedFile(temp string) error {
	return folder.IgnoreMissing(rc.root.Remove("build.remove", temp))
}

// stagedLabels are the fault labels for the attributes of staged directories.
var stagedLabels = folder.Labels{Owner: "build.owner", Xattrs: "build.xattrs", Chmod: "build.chmod"}

// setStagedMetadata sets the attributes and mtime of a staged directory. The top one must stay writable for its owner
// until it is in place: a rename into another directory changes it (rename(2): EACCES).
func (rc *receiver) setStagedMetadata(w *groupPath, top bool, dir *openDir) (err error) {
	const writable = 0o700
	w.late = top && w.entry.Mode&writable != writable
	plain := rc.folder.IsPlain(w.entry, nil) && !rc.unstorable.MayLackModes()
	if !w.late && w.in.dirMTime != 0 && plain && dir.enter(w.temp) == nil {
		w.disk, err = rc.folder.FinishPlain(dir.OwnDir, w.entry, w.in.dirMTime)
		return err
	}
	if w.late { // it is recorded with those that it was created with
		err = rc.folder.ReadBack(w.temp, folder.AspectAttributes, &w.disk)
	} else {
		err = rc.folder.PutAttributes(stagedLabels, w.temp, w.entry, &w.disk)
	}
	if err != nil {
		return err
	}
	if w.in.dirMTime != 0 {
		if err := rc.root.SetMTime("build.mtime", w.temp, w.in.dirMTime); err != nil {
			return err
		}
	}
	info, err := rc.root.Lstat(w.temp)
	if err != nil {
		return err
	}
	if info.Kind != safefs.Dir {
		return errChangedHere
	}
	w.disk = folder.WithAttributes(folder.DiskOf(info), w.disk)
	return nil
}
