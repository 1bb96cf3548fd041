package replica

import (
	"slices"

	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file answers whether the synced version of a path is on this disk, and whether it should be.

// isUnstorable reports whether this disk cannot store the name of a synced path.
func (ld *ledger) isUnstorable(path string) bool {
	return ld.catalog.Record(path).IsUnstorable()
}

// isStranded reports whether a path is unstorable, and a user has just renamed or deleted its directory.
func (ld *ledger) isStranded(path string) bool {
	dir := path
	for dir != "" && ld.isUnstorable(dir) {
		dir = dirOf(dir)
	}
	if dir == path || ld.catalog.CurrentDisk(dir).Kind != merkle.Dir {
		return false
	}
	_, err := ld.root.Lstat(dir)
	return folder.Absent(err)
}

// isNotDownloaded reports whether the content of a path is only on other machines, and may stay there.
func (ld *ledger) isNotDownloaded(path string) bool {
	return ld.o.Lazy && ld.catalog.Presence(path) == catalog.Evicted && !ld.at(path).is(unpublished)
}

func (ld *ledger) notDownloadedBelow(dir string) bool {
	for path := range ld.tree.All(dir) {
		if ld.showsNotDownloaded(path) {
			return true
		}
	}
	return false
}

// mayLack reports whether a synced file need not be downloaded until a program reads it. Rule files are needed at once,
// hard links share their content, and empty files take no room. A journal is never shown without its content: if its
// writer dies before that is sent, the database could not be opened.
func (ld *ledger) mayLack(path string, e *merkle.Entry) bool {
	if !ld.o.Lazy || !e.Live() || e.Kind != merkle.File || e.Size == 0 || !e.Link.IsZero() || ld.isDemanded(path, e) {
		return false
	}
	if ld.catalog.Unselected(path, false) { // the mount would no longer show it
		return false
	}
	_, role := appfiles.Of(path, appfiles.ByName)
	return !ld.catalog.AffectsRules(path) && role != appfiles.Journal && !ld.staysWanted(path, e)
}

// wanted reports whether the synced version of a path belongs here. It does not below a deleted directory. Such an
// entry stays live only because the node that deleted the directory ignored it.
func (ld *ledger) wanted(path string) bool {
	dir := dirOf(path)
	return dir == "" || ld.isLive(dir) && (ld.catalog.LastDisk(dir).Kind != 0 || ld.wanted(dir))
}

// isAbsent reports whether the error of looking a path up means that nothing is there. A disk may refuse even to look
// up a name that it cannot store, and that this node knows only from its peers.
func (ld *ledger) isAbsent(path string, err error) bool {
	if !probe.MayBeName(err) || ld.catalog.LastDisk(path).Kind != 0 {
		return folder.Absent(err)
	}
	return ld.tree.Get(path) != nil || ld.tree.HasLive(path) || ld.at(path).is(inbound)
}

func (ld *ledger) isLive(path string) bool { return ld.tree.Get(path).Live() }

func (ld *ledger) ignores(path string, isDir bool) bool {
	ld.trash.Examine(path)
	return ld.catalog.Ignores(path, isDir)
}

// hasLive reports whether a directory holds a live entry that is not skipped here. Only such an entry keeps it alive.
func (ld *ledger) hasLive(dir string) bool {
	if !ld.tree.HasLive(dir) {
		return false
	}
	for path, e := range ld.tree.All(dir) {
		if e.Live() && !ld.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// isOffDisk reports whether nothing is on disk at a path: nothing is recorded, or its deletion is being undone.
func (ld *ledger) isOffDisk(path string) bool {
	h := ld.at(path).held
	return ld.catalog.CurrentDisk(path).Kind == 0 || h != nil && h.Reverting && h.attrs == nil
}

// isUnfetched reports whether a path is not on this disk, although no rule or local change keeps it away.
func (ld *ledger) isUnfetched(path string) bool {
	return ld.catalog.LastDisk(path).Kind == 0 && !ld.at(path).is(unpublished) && !ld.isUnstorable(path) && !ld.catalog.IgnoresKnown(path)
}

// lacksFile reports whether the synced version of a path is a file that belongs on this disk, and has not arrived.
func (ld *ledger) lacksFile(path string) bool {
	if ld.o.Mode != Both || ld.catalog.CurrentDisk(path).Kind != 0 || !isSingleFile(ld.tree.Get(path)) {
		return false
	}
	presence := ld.catalog.Presence(path)
	return (presence == catalog.Missing || presence == catalog.Behind) && !ld.at(path).is(unpublished)
}

// isSingleFile reports whether e, which may be nil, is a file without other hard links.
func isSingleFile(e *merkle.Entry) bool { return e.Live() && e.Kind == merkle.File && e.Link.IsZero() }

// showsNotDownloaded reports whether the mount shows a synced file at a path whose content is not on this disk.
func (ld *ledger) showsNotDownloaded(path string) bool {
	return ld.isNotDownloaded(path) || !ld.closeToOpen.Idle() && ld.closeToOpen.At(path) != nil && ld.lacksFile(path)
}

// lacksOnlyContent reports whether a file is not downloaded, and no later version of it is known.
func (ld *ledger) lacksOnlyContent(path string) bool {
	if v := ld.closeToOpen.At(path); v != nil && !v.In(ld.tree.Get(path)) {
		return false
	}
	return ld.showsNotDownloaded(path) && !slices.ContainsFunc(ld.at(path).incoming, func(in *incoming) bool { return !in.own })
}

// staysWanted reports whether a lazy node wants a version even if no program waits for it. One that a read has found to
// be lost stays wanted, and so reported, until it is back or given up.
func (ld *ledger) staysWanted(path string, e *merkle.Entry) bool {
	return ld.pins.Covers(path) || ld.search.lost.IsLost(path, e)
}

// isDemanded reports whether programs wait for the content of e. Those that read a file during its download do not wait
// for that of an edit.
func (ld *ledger) isDemanded(path string, e *merkle.Entry) bool {
	d := ld.at(path).demand
	return d != nil && !(d.isReadMeanwhile() && isLaterEdit(ld.tree.Get(path), e))
}

func isLaterEdit(synced, e *merkle.Entry) bool {
	return reconcile.EditsInPlace(synced, e) && e.Version.Vector.Compare(synced.Version.Vector) == merkle.After
}

// accompanies reports whether an unselected path belongs to something that is here.
func (ld *ledger) accompanies(path string) bool {
	has := func(path string) bool { return ld.catalog.LastDisk(path).Kind != 0 }
	return reconcile.Accompanies(path, ld.catalog.Unselected, has)
}

// isOutOfReach reports whether a file or its directory is left out, so that scripts cannot replace it here.
func (ld *ledger) isOutOfReach(path string) bool {
	return ld.catalog.IsLeftOut(path) || ld.catalog.LeavesOut(dirOf(path), true)
}
