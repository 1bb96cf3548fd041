package replica

import (
	"slices"

	"resonate/folder"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/probe"
	"resonate/replica/internal/core/state/catalog"
)

// This file answers whether the synced version of a path is on this disk, and whether it should be.

// isShelved reports whether this disk cannot store the name of a synced path.
func (r *Replica) isShelved(path string) bool {
	return r.catalog.Record(path).IsShelved()
}

// isStranded reports whether a path is shelved, and a user has just renamed or deleted its directory.
func (r *Replica) isStranded(path string) bool {
	dir := path
	for dir != "" && r.isShelved(dir) {
		dir = dirOf(dir)
	}
	if dir == path || r.catalog.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	_, err := r.root.Lstat(dir)
	return folder.Absent(err)
}

// isNotDownloaded reports whether the content of a path is only on other machines, and may stay there.
func (r *Replica) isNotDownloaded(path string) bool {
	return r.o.Lazy && r.catalog.Presence(path) == catalog.Evicted && !r.at(path).is(unpublished)
}

func (r *Replica) notDownloadedBelow(dir string) bool {
	for path := range r.tree.All(dir) {
		if r.showsNotDownloaded(path) {
			return true
		}
	}
	return false
}

// mayLack reports whether a synced file need not be downloaded until a program reads it. Rule files are needed at once,
// hard links share their content, and empty files take no room. A journal is never shown without its content: if its
// writer dies before that is sent, the database could not be opened.
func (r *Replica) mayLack(path string, e *merkle.Entry) bool {
	if !r.o.Lazy || !e.Live() || e.Kind != merkle.File || e.Size == 0 || !e.Link.IsZero() || r.isDemanded(path, e) {
		return false
	}
	if r.catalog.Unselected(path, false) { // the mount would no longer show it
		return false
	}
	_, role := unit.Of(path, unit.ByName)
	return !r.catalog.AffectsRules(path) && role != unit.Journal && !r.staysWanted(path, e)
}

// wanted reports whether the synced version of a path belongs here. It does not below a deleted directory. Such an
// entry stays live only because the node that deleted the directory ignored it.
func (r *Replica) wanted(path string) bool {
	dir := dirOf(path)
	return dir == "" || r.isLive(dir) && (r.catalog.LastDisk(dir).Kind != 0 || r.wanted(dir))
}

// isAbsent reports whether the error of looking a path up means that nothing is there. A disk may refuse even to look
// up a name that it cannot store, and that this node knows only from its peers.
func (r *Replica) isAbsent(path string, err error) bool {
	if !probe.MayBeName(err) || r.catalog.LastDisk(path).Kind != 0 {
		return folder.Absent(err)
	}
	return r.tree.Get(path) != nil || r.tree.HasLive(path) || r.at(path).is(inbound)
}

func (r *Replica) isLive(path string) bool { return r.tree.Get(path).Live() }

func (r *Replica) ignores(path string, isDir bool) bool {
	r.trash.Examine(path)
	return r.catalog.Ignores(path, isDir)
}

// hasLive reports whether a directory holds a live entry that is not skipped here. Only such an entry keeps it alive.
func (r *Replica) hasLive(dir string) bool {
	if !r.tree.HasLive(dir) {
		return false
	}
	for path, e := range r.tree.All(dir) {
		if e.Live() && !r.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// isOffDisk reports whether nothing is on disk at a path: nothing is recorded, or its deletion is being undone.
func (r *Replica) isOffDisk(path string) bool {
	h := r.at(path).held
	return r.catalog.CurrentDisk(path).Kind == 0 || h != nil && h.Reverting && h.attrs == nil
}

// isUnfetched reports whether a path is not on this disk, although no rule or local change keeps it away.
func (r *Replica) isUnfetched(path string) bool {
	return r.catalog.LastDisk(path).Kind == 0 && !r.at(path).is(unpublished) && !r.isShelved(path) && !r.catalog.IgnoresKnown(path)
}

// lacksFile reports whether the synced version of a path is a file that belongs on this disk, and has not arrived.
func (r *Replica) lacksFile(path string) bool {
	if r.o.Mode != Both || r.catalog.CurrentDisk(path).Kind != 0 || !isSingleFile(r.tree.Get(path)) {
		return false
	}
	presence := r.catalog.Presence(path)
	return (presence == catalog.Missing || presence == catalog.Behind) && !r.at(path).is(unpublished)
}

// isSingleFile reports whether e, which may be nil, is a file without other hard links.
func isSingleFile(e *merkle.Entry) bool { return e.Live() && e.Kind == merkle.File && e.Link.IsZero() }

// showsNotDownloaded reports whether the mount shows a synced file at a path whose content is not on this disk.
func (r *Replica) showsNotDownloaded(path string) bool {
	return r.isNotDownloaded(path) || !r.expected.Idle() && r.expected.At(path) != nil && r.lacksFile(path)
}

// lacksOnlyContent reports whether a file is not downloaded, and no later version of it is known.
func (r *Replica) lacksOnlyContent(path string) bool {
	if v := r.expected.At(path); v != nil && !v.In(r.tree.Get(path)) {
		return false
	}
	return r.showsNotDownloaded(path) && !slices.ContainsFunc(r.at(path).incoming, func(in *incoming) bool { return !in.own })
}

// staysWanted reports whether a lazy node wants a version even if no program waits for it. One that a read has found to
// be lost stays wanted, and so reported, until it is back or given up.
func (r *Replica) staysWanted(path string, e *merkle.Entry) bool {
	return r.pins.Covers(path) || r.search.lost.IsLost(path, e)
}

// isDemanded reports whether programs wait for the content of e. Those that read a file during its download do not wait
// for that of an edit.
func (r *Replica) isDemanded(path string, e *merkle.Entry) bool {
	d := r.at(path).demand
	return d != nil && !(d.isReadMeanwhile() && isLaterEdit(r.tree.Get(path), e))
}

func isLaterEdit(synced, e *merkle.Entry) bool {
	return reconcile.EditsInPlace(synced, e) && e.Version.Vector.Compare(synced.Version.Vector) == merkle.After
}

// accompanies reports whether an unselected path belongs to something that is here.
func (r *Replica) accompanies(path string) bool {
	has := func(path string) bool { return r.catalog.LastDisk(path).Kind != 0 }
	return reconcile.Accompanies(path, r.catalog.Unselected, has)
}

// isOutOfReach reports whether a file or its directory is left out, so that scripts cannot replace it here.
func (r *Replica) isOutOfReach(path string) bool {
	return r.catalog.IsLeftOut(path) || r.catalog.LeavesOut(dirOf(path), true)
}
