package replication

import (
	"maps"
	"slices"

	"resonate/internal/engine/peers/session"
	"resonate/merkle"
	"resonate/syncproto"
)

// A lazy node downloads a file on behalf of a peer that asks for it, so that peer keeps asking (withheld.go). This file
// ends that polling when it is useless. Once the lazy node has no source left, it answers that the file is missing, and
// the peer stops. When there may be a source again, the lazy node announces the file without its content, which makes
// the peer ask again.

// An attempt is a download that has failed.
type attempt struct {
	content merkle.Hash
	sources []*session.Peer // those that have it, or may get it without announcing it
}

// NoteAttempt records that the download of a path has failed, and which peers are worth asking again.
func (t *Tracker) NoteAttempt(path string, content merkle.Hash, sources []*session.Peer) {
	t.attempts[path] = attempt{content, sources}
}

// mayDownloadFor reports whether a peer can gain by asking again for a file that is not downloaded.
func (t *Tracker) mayDownloadFor(asker *session.Peer, path string) bool {
	a, tried := t.attempts[path]
	if !tried || a.content != t.tree.Get(path).Content {
		a.sources = slices.Collect(maps.Values(t.peers))
	}
	return slices.ContainsFunc(a.sources, func(p *session.Peer) bool { return p != asker && t.connected(p) })
}

// SourceAdded is called when the peer source announces the synced version of a path. This node may now be able to
// download the file, so it makes the other peers that have asked for it in vain ask again.
func (t *Tracker) SourceAdded(path string, source *session.Peer) {
	delete(t.attempts, path)
	for p := range t.wanted {
		if p != source {
			t.remind(p, path)
		}
	}
}

// Joined is called when a session begins. The new peer may have files that this node could not download, so it makes
// the peers that have asked for those in vain ask again.
func (t *Tracker) Joined() {
	clear(t.attempts)
	for p, paths := range t.wanted {
		for path := range paths {
			t.remind(p, path)
		}
	}
}

// remind makes a peer ask again for a file that it wants, if that is not downloaded.
func (t *Tracker) remind(p *session.Peer, path string) {
	if t.wanted[p][path] && t.Lack(path, t.tree.Get(path)) == syncproto.LackNotDownloaded {
		delete(t.wanted[p], path)
		t.sessions.Reannounce(p, path, false)
	}
}
