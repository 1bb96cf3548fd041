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

// A synced version is not always on this disk: it may be ignored, unselected, unstorable, not downloaded by a lazy
// node, or still on its way. catalog.Presence derives that from the tree, the record and the rules. This file adds the
// work in progress, and answers whether a version is here, and whether it should be.

// isUnstorable reports whether this disk cannot store the name of a synced path.
func (ld *ledger) isUnstorable(path string) bool {
	return ld.catalog.Record(path).IsUnstorable()
}

// isStranded reports whether path is unstorable, and the nearest directory above it that this disk did store is now
// gone. A user has then just renamed or deleted that directory.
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

// isNotDownloaded reports whether this lazy node has left the synced file at path on other machines, and has no local
// change there.
func (ld *ledger) isNotDownloaded(path string) bool {
	return ld.o.Lazy && ld.catalog.Presence(path) == catalog.Evicted && !ld.at(path).is(unpublished)
}

// notDownloadedBelow reports whether the mount shows a file below dir whose content is not on this disk.
func (ld *ledger) notDownloadedBelow(dir string) bool {
	for path := range ld.tree.All(dir) {
		if ld.showsNotDownloaded(path) {
			return true
		}
	}
	return false
}

// mayLack reports whether a lazy node can leave the file e undownloaded until a program reads it. Files that are
// demanded or pinned are downloaded. So are rule files, which are needed at once, hard links, which share their
// content, and empty files, which take no room. So is a database's journal: if its writer left before sending it, the
// database could not be opened.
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

// wanted reports whether the directories above path allow its synced version on this disk. They do not if one of them
// is deleted. An entry below a deleted directory stays live only if the node that deleted the directory ignored it.
func (ld *ledger) wanted(path string) bool {
	dir := dirOf(path)
	return dir == "" || ld.isLive(dir) && (ld.catalog.LastDisk(dir).Kind != 0 || ld.wanted(dir))
}

// isAbsent reports whether err, the result of looking up path, means that nothing is there. That includes a disk's
// refusal to look up a name that it cannot store, if this node knows the name only from its peers.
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

// hasLive reports whether dir contains a live entry that is neither ignored nor unselected here. Only such an entry
// keeps a deleted directory on this disk.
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

// showsNotDownloaded reports whether the mount shows a synced file at path whose content is not on this disk. Unlike
// isNotDownloaded, it includes a file that is still arriving on a node that is not lazy.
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

// staysWanted reports whether a lazy node fetches e even if no program waits for it: e is pinned, or a read has found
// it to be lost. A lost version is retried, and so stays reported, until it arrives or the user gives it up.
func (ld *ledger) staysWanted(path string, e *merkle.Entry) bool {
	return ld.pins.Covers(path) || ld.search.lost.IsLost(path, e)
}

// isDemanded reports whether programs wait for the content of e. If they all read the file during its download, a later
// edit in place is not demanded: it enters the tree without its content.
func (ld *ledger) isDemanded(path string, e *merkle.Entry) bool {
	d := ld.at(path).demand
	return d != nil && !(d.isReadDuringDownload() && isLaterEdit(ld.tree.Get(path), e))
}

// isLaterEdit reports whether e is a newer version than synced, and an edit of the same file.
func isLaterEdit(synced, e *merkle.Entry) bool {
	return reconcile.EditsInPlace(synced, e) && e.Version.Vector.Compare(synced.Version.Vector) == merkle.After
}

// accompanies reports whether an unselected path is needed by something on this disk, as a journal is by its database:
// see reconcile.Accompanies.
func (ld *ledger) accompanies(path string) bool {
	has := func(path string) bool { return ld.catalog.LastDisk(path).Kind != 0 }
	return reconcile.Accompanies(path, ld.catalog.Unselected, has)
}

// isOutOfReach reports whether the selection leaves out a file or its directory, so that scripts cannot replace it
// here.
func (ld *ledger) isOutOfReach(path string) bool {
	return ld.catalog.IsLeftOut(path) || ld.catalog.LeavesOut(dirOf(path), true)
}
