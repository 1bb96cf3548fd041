package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/merkle"
	"resonate/reconcile"
)

// A directory with more small files than fit one bundle is announced again with each further bundle. Each of these
// waits in the queue of the directory, behind its version, so that whatever waits for incoming files also sees them.
//
// While the directory is gathered, a further bundle joins it. Once the directory is in place, a bundle is staged alone:
// a worker writes it as a temporary directory, it has one intent and one flush, and the loop renames its files into
// place. A large directory therefore grows as its bundles arrive. To rename it as a whole, this node would have to hold
// back the acknowledgements and the edits of all its files until the last has crossed the line.

// maxFurther is how many bundles of one directory are staged at a time. The loop may put them in place in one turn.
const maxFurther = 4

// mayQueueFurther reports whether b can wait in the queue of a directory. A mount must be told of each file on its way.
func (r *Replica) mayQueueFurther(dir string, b *inBundle) bool {
	return b.contents != nil && !r.sessions.UsesNotices() &&
		!slices.ContainsFunc(r.at(dir).incoming, func(in *incoming) bool { return in.bundle.overlaps(b) })
}

// enqueueFurther queues the version of a directory, and behind it a copy that has the bundle.
func (r *Replica) enqueueFurther(in *incoming, b *inBundle) {
	further := &incoming{
		path: in.path, theirs: in.theirs, from: slices.Clone(in.from), acks: slices.Clone(shareAcks(in.acks, 1)), further: true,
	}
	r.enqueueAnnounced(in)
	further.came, further.aboveHorizon = in.came, in.aboveHorizon
	r.paths.setIncoming(in.path, append(r.at(in.path).incoming, further))
	r.attach(further, b)
	if staged := r.openStaged(in.path); staged != nil {
		r.gatherFurther(staged, further)
		r.noteArrival(staged)
	}
}

// gatherFurther adds a further bundle to the stagedDir that gathers its directory, as a whole or file by file.
func (r *Replica) gatherFurther(b *stagedDir, in *incoming) {
	if r.goesInWhole(in) {
		b.addFurther(in)
	} else {
		r.openBundle(in)
	}
}

func (b *stagedDir) addFurther(in *incoming) {
	in.phase = phaseStaged
	b.add(&stagedPath{in: in, entry: in.theirs, bundle: in.bundle})
}

// stageFurther stages the bundles at the head of a directory's queue, and reports whether there were any. The first
// version in the queue has nothing else left to do, so neither have the copies that the same peer has announced.
func (r *Replica) stageFurther(first *incoming) bool {
	queue := r.at(first.path).incoming
	for _, in := range queue[:min(len(queue), maxFurther)] {
		waits := in.further && in.bundle != nil && !in.underWay() && !in.alone
		if !waits || in.from[0] != first.from[0] || !r.takesFiles(in) {
			break
		}
		b := &stagedDir{top: in.path}
		b.addFurther(in)
		r.closeStaged(b)
	}
	return first.underWay()
}

// takesFiles reports whether the directory of a further bundle is in place, and each file can simply be added to it.
func (r *Replica) takesFiles(in *incoming) bool {
	inPlace := r.tree.Get(in.path).IsDir() && r.catalog.CurrentDisk(in.path).Kind == merkle.Dir &&
		!r.at(in.path).is(unpublished|deletePending|leftBehind|noRenames)
	// The directory may once have had such a file: after a crash or a restore, only reconcile.Next can tell.
	recovers := r.lineage.Saved() != nil || r.backups.judging()
	special := func(path string) bool {
		_, inGit := reconcile.GitFile(path) // a new file may affect the refs that are there
		return inGit || r.mountLocks.Withholds(path)
	}
	return inPlace && !recovers && !r.o.Lazy && !r.shelf.Folds() && !slices.ContainsFunc(in.bundle.paths, special) && r.goesInWhole(in)
}

// isFurther reports whether b is only a further bundle, for a directory that is in place.
func (b *stagedDir) isFurther() bool { return b.paths[0].in.further }

// putFurther renames the written files of a further bundle into their directory. It never replaces a file: those that
// cannot be renamed continue alone.
func (r *Replica) putFurther(b *stagedDir) {
	w := b.paths[0]
	written, placed := w.written, newBundled(len(w.written.Files))
	dirs := r.root.Survey()
	defer dirs.Close()
	for i, temp := range written.Files.Paths(w.temp) {
		path, disk := written.paths[i], written.Disk(i)
		r.noteOwnWrite(path, disk)
		var now beneath.Info
		before := time.Now()
		err := r.inWritable(path, func() (err error) {
			now, err = dirs.MoveTold("build.add", temp, path)
			return err
		})
		if err != nil {
			r.ownWrites.Drop(path)
			r.log.Debug("file was not applied with its bundle", "path", path, "cause", err)
			w.unwritten = append(w.unwritten, path)
			continue
		}
		r.ownWrites.Renamed(path, now.CTime)
		disk.Looked = lookedAfter(before)
		r.recordPlaced(&disk, now)
		placed.add(path, written.Files[i], disk, written.Blocks(i), written.contents[i])
	}
	w.written = placed
	r.removeStagedDir(b)
	if len(placed.Files) > 0 { // for the directory's mtime
		last := slices.MaxFunc(placed.Files, func(f, g merkle.BundledFile) int { return cmp.Compare(f.MTime, g.MTime) })
		in := w.bundle.version(merkle.Join(b.top, last.Name))
		r.noteApplied(in, nil, in.theirs)
	}
}
