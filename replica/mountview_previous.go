package replica

import (
	"maps"
	"time"

	"resonate/folder"
	"resonate/merkle"
)

// A lazy node may have a version in its tree whose writer has left with the only copy: no other machine was connected
// then, or the upload had stalled. Meanwhile the mount shows the previous version, and streams it from a peer.

// standIn returns the version that is shown in place of the synced one, or nil. There is one while the writer is
// absent, and all present peers that keep files still wait for the synced version.
func (r *Replica) standIn(path string) *merkle.Entry {
	old, ok := r.search.previous.known[path]
	e := r.tree.Get(path)
	if !ok || !r.isNotDownloaded(path) || e.Content != old.synced {
		return nil
	}
	writer := r.peers[e.Version.Origin().Node]
	if writer != nil && !writer.Silence.Absent(time.Now()) || e.Version.Author == r.self {
		return nil
	}
	peers := r.sessions.Downloaders()
	for _, p := range peers {
		if !r.sessions.OwesAt(p, folder.Below(path)) {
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
func (r *Replica) readsPrevious(path string) bool {
	if r.standIn(path) == nil {
		return false
	}
	r.search.previous.read[path] = true
	r.expected.ReadsOlder(path)
	return true
}

// tendPrevious tells the mount when a stand-in has ended, so that only its present readers keep it.
func (r *Replica) tendPrevious() {
	maps.DeleteFunc(r.search.previous.read, func(path string, _ bool) bool {
		ended := r.standIn(path) == nil
		if f, ok := editorAs[follower](r); ok && ended {
			f.ReplaceFar(path)
		}
		return ended
	})
}

// forgetPrevious forgets the previous versions once all peers have the same tree.
func (r *Replica) forgetPrevious() {
	differs := func(id merkle.NodeID) bool { return r.peers[id].Root != r.tree.Root().State }
	if known := r.search.previous.known; len(known) > 0 && !anyKey(r.peers, differs) {
		clear(known)
	}
}
