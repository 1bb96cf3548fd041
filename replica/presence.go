package replica

import (
	"resonate/folder"
	"resonate/internal/files/unit"
	"resonate/merkle"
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
