package replica

import (
	"maps"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A lazy node may have a version in its tree whose writer has left with the only copy, because no other machine was
// connected or the upload had stalled. Reading the file would fail until the writer returns. So the mount shows the
// previous version as a stand-in, and streams it from a peer without storing it.

// standIn returns the earlier version of a file that is not downloaded, if the mount shows it in place of the synced
// one, and otherwise nil. It does so while the writer is absent, and none of the connected peers that store files has
// the synced version yet.
func (mv *mountView) standIn(path string) *merkle.Entry {
	old, ok := mv.search.previous.known[path]
	e := mv.tree.Get(path)
	if !ok || !mv.isNotDownloaded(path) || e.Content != old.synced {
		return nil
	}
	writer := mv.peers[e.Version.Origin().Node]
	if writer != nil && !writer.Silence.Absent(time.Now()) || e.Version.Author == mv.self {
		return nil
	}
	peers := mv.sessions.Downloaders()
	for _, p := range peers {
		if !mv.sessions.HasUnsentAt(p, folder.Below(path)) {
			return nil
		}
	}
	if len(peers) == 0 {
		return nil
	}
	return old.entry
}

// readsPrevious reports whether a program that reads path now gets an earlier version, because no peer can supply the
// synced one. If so, it records the read, so that a later save counts as concurrent with the synced version.
func (mv *mountView) readsPrevious(path string) bool {
	if mv.standIn(path) == nil {
		return false
	}
	mv.search.previous.read[path] = true
	mv.closeToOpen.ReadsOlder(path)
	return true
}

// expirePreviousVersions notifies the mount of the earlier versions that programs have read while the synced ones were
// unavailable, and that are no longer served. Programs that have one open keep it, and later opens get the synced
// version.
func (mv *mountView) expirePreviousVersions() {
	maps.DeleteFunc(mv.search.previous.read, func(path string, _ bool) bool {
		ended := mv.standIn(path) == nil
		if m := mv.mount(); m != nil && ended {
			m.ReplaceRemote(path)
		}
		return ended
	})
}

// forgetPrevious forgets the earlier versions that the mount could show in place of unavailable ones, once all peers
// have the same tree.
func (mv *mountView) forgetPrevious() {
	differs := func(id merkle.NodeID) bool { return mv.peers[id].Root != mv.tree.Root().State }
	if known := mv.search.previous.known; len(known) > 0 && !anyKey(mv.peers, differs) {
		clear(known)
	}
}
