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

// A version is swapped in only when its content and its intent are durable. A flush for each of thousands of small
// files would take far longer than their transfer. So bulk work is applied in groups, which pass these stages:
//
//	gather  The loop adds versions until the group is closed (closeGroup).
//	write   A worker writes their contents under temporary names (writeGroup).
//	flush   The loop logs all intents in one write, and one flush makes everything durable (flushGroup).
//	commit  The loop puts the files in place and adds them to the tree, in one turn (commitGroup).
//
// There are two kinds of group. A new directory is staged: it is assembled as a temporary directory, and renamed into
// place as a whole (receive_group_newdir.go). The files of the other kind go one by one into directories that already
// exist (receive_group_inplace.go).
//
// A group is only a shortcut. Its versions stay in their queues, in phaseStaged, and one that meets any difficulty is
// applied alone afterwards. The user may change the folder during any stage, so the commit checks the paths again.

// The limits of a group, a set of incoming versions that are applied together. A group is closed when no more versions
// may join it.
const (
	maxStaged      = 1000                   // a new directory is staged only with fewer entries than this
	maxStagedBytes = 4 << 20                // a group is full at this size, half of what a peer sends unacknowledged
	maxStagedFile  = 1 << 20                // a larger file is applied alone, after the directory
	gatherPause    = 700 * time.Millisecond // a staged directory is closed when nothing has arrived for this long
	gatherTime     = 10 * time.Second       // a staged directory is closed at the latest when it is this old
	maxStagers     = 2                      // how many groups are written at the same time
)

// An applyGroup, or group, is a set of incoming versions that are applied together, so that they share one flush to
// disk. It is either a new directory with its contents, or small files in directories that already exist.
type applyGroup struct {
	// top is the new directory that is assembled under a temporary name. It is "" if the files go into existing
	// directories.
	top  string
	temp string // the temporary name of the staged directory
	// expected is how many paths the peer has announced for the staged directory, including the directory itself.
	expected    int
	begun       time.Time
	lastArrival time.Time
	paths       []*groupPath    // parents first
	bytes       int64           // the total size of the files
	bundled     int             // how many files came in bundles, and so are not in paths
	arrived     map[string]bool // the paths that have arrived, also those that are applied alone
	fetch       map[string]bool // the files that are still being fetched for the group

	closed  bool // no version may join any more
	spoiled bool // a change of the ignore rules, a move or a pause has invalidated the group
	damaged bool // the flush has failed, so the written files cannot be trusted
	err     error
}

func (b *applyGroup) inPlace() bool { return b.top == "" }

// A groupPath is one of the versions that are applied together in an applyGroup. It may also stand for a further
// bundle: more small files of a directory whose own version came earlier.
type groupPath struct {
	in    *incoming
	mine  *merkle.Entry // the old synced version
	entry *merkle.Entry // the new one
	temp  string
	data  []byte // the content, if it came with the announcement

	displaces bool // it replaces or deletes a file

	disk     index.Disk
	blocks   merkle.BlockList
	fromData bool // it was written from verified inline data
	late     bool // it is a directory whose mode and attributes are set only once it is in place
	err      error

	bundle    *inBundle // of a directory: the files that came with it
	written   *bundled  // the files of the bundle that were written
	unwritten []string  // the paths of its other files, which are applied alone
}

func (b *applyGroup) add(w *groupPath) {
	b.paths = append(b.paths, w)
	b.bytes += w.entry.Size
	if w.bundle != nil {
		b.bundled += len(w.bundle.files)
		b.bytes += w.bundle.files.Bytes()
	}
}

// closeGroup stops adding versions to b, and starts a worker that writes their files. The loop then continues with
// flushGroup.
func (rc *receiver) closeGroup(b *applyGroup) {
	b.closed = true
	// The group has only the directory itself, so staging would gain nothing.
	if !b.inPlace() && len(b.paths)+b.bundled == 1 {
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

// An openDir keeps open the directory in which a worker is writing incoming files, so that its path is not resolved
// again for each file.
type openDir struct {
	root *safefs.Root
	*safefs.OwnDir
}

// enter makes path the open directory.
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

// writeGroup runs on a worker, and writes the contents of b under temporary names. The failure of one path is stored in
// its groupPath, and that path is later applied alone. b.err is set if the whole group must be given up.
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
		default: // The version needs no content, or its content is already fetched.
			continue
		}
		// arrival describes what new files inherit at their destination. A single file of a group in place gets that
		// later, when it is put.
		switch {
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
	// Directories get their attributes last. Their modes may forbid writing in them, and new files would inherit their
	// ACLs.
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

// namesClash reports whether a path in a staged directory could not be written because this disk treats its name and an
// earlier one as the same. The paths are then applied one by one, which finds that the second cannot be stored here.
func namesClash(err error) bool { return errors.Is(err, fs.ErrExist) }

// writeGroupPath creates one file, link or directory at w.temp. top is true if w.temp is not inside a staged directory.
// A file inside one that was already fetched is moved there.
func (rc *receiver) writeGroupPath(w *groupPath, top bool, dir *openDir) (err error) {
	e, in := w.entry, w.in
	switch {
	case in.further && !top: // The directory of a further bundle is already staged.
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
	// The files of a further bundle go into a directory that already exists, and get its rights.
	if w.in.further && w.bundle != nil {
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

// removeStagedFile removes what is left of a file whose writing has failed, so that it does not enter the folder with
// its directory.
func (rc *receiver) removeStagedFile(temp string) error {
	return folder.IgnoreMissing(rc.root.Remove("build.remove", temp))
}

// stagedLabels name the operations that set the attributes of staged directories, so that tests can make them fail.
var stagedLabels = folder.Labels{Owner: "build.owner", Xattrs: "build.xattrs", Chmod: "build.chmod"}

// setStagedMetadata sets the attributes and the mtime of a staged directory. The top directory must stay writable for
// its owner until it is in place, because renaming a directory into another one updates its ".." entry (EACCES in
// rename(2)). If its mode forbids that, its attributes are set afterwards.
func (rc *receiver) setStagedMetadata(w *groupPath, top bool, dir *openDir) (err error) {
	const writable = 0o700
	w.late = top && w.entry.Mode&writable != writable
	plain := rc.folder.IsPlain(w.entry, nil) && !rc.unstorable.MayLackModes()
	if !w.late && w.in.dirMTime != 0 && plain && dir.enter(w.temp) == nil {
		w.disk, err = rc.folder.FinishPlain(dir.OwnDir, w.entry, w.in.dirMTime)
		return err
	}
	// Until then, the record has the attributes that the directory was created with.
	if w.late {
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
