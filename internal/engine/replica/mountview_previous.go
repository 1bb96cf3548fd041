package replica

import (
	"maps"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
)

// A lazy node may have a version in its tree whose writer has left with the only copy: no other machine was connected
// then, or the upload had stalled. Meanwhile the mount shows the previous version, and streams it from a peer.

// standIn returns the version that is shown in place of the synced one, or nil. There is one while the writer is
// absent, and all present peers that keep files still wait for the synced version.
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

// readsPrevious reports whether a program that reads a file gets a stand-in. A save that follows is then concurrent
// with the synced version.
func (mv *mountView) readsPrevious(path string) bool {
	if mv.standIn(path) == nil {
		return false
	}
	mv.search.previous.read[path] = true
	mv.closeToOpen.ReadsOlder(path)
	return true
}

// expirePreviousVersions tells the mount when a stand-in has ended, so that only its present readers keep it.
func (mv *mountView) expirePreviousVersions() {
	maps.DeleteFunc(mv.search.previous.read, func(path string, _ bool) bool {
		ended := mv.standIn(path) == nil
		if m := mv.mount(); m != nil && ended {
			m.ReplaceRemote(path)
		}
		return ended
	})
}

// forgetPrevious forgets the previous versions once all peers have the same tree.
func (mv *mountView) forgetPrevious() {
	differs := func(id merkle.NodeID) bool { return mv.peers[id].Root != mv.tree.Root().State }
	if known := mv.search.previous.known; len(known) > 0 && !anyKey(mv.peers, differs) {
		clear(known)
	}
}
