package gitsync

import (
	"os"
	"path/filepath"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
)

// What a peer reports as seen lags behind: a pass ends before it covers the changes of that pass. Work that was done
// after the pass would then look concurrent. So a node also stores which changes of refs and indexes it had when its
// tree was last equal to the peer's. That is not flushed: without it, more is kept than needed.

func sharedFile(fo *folder.Folder, peer merkle.NodeID) string {
	return filepath.Join(fo.State, "git", "shared-"+peer.String())
}

// SharedWith returns the stored vector of the changes in git repositories that a peer is known to have.
func SharedWith(fo *folder.Folder, peer merkle.NodeID) merkle.Vector {
	data, _ := os.ReadFile(sharedFile(fo, peer)) // an unreadable vector is an empty one
	v, _ := merkle.DecodeVector(data)
	return v
}

// sharedWith is SharedWith, with a cache.
func (g *Guard) sharedWith(peer merkle.NodeID) merkle.Vector {
	if _, ok := g.shared[peer]; !ok {
		g.shared[peer] = SharedWith(g.o.Folder, peer)
	}
	return g.shared[peer]
}

// complete adds what the sender is known to have to what it reports.
func (g *Guard) complete(from reconcile.Sender) reconcile.Sender {
	from.Seen = from.Seen.Join(g.sharedWith(from.Peer))
	return from
}

// NoteEqual notes that a peer has the same tree as this node.
func (g *Guard) NoteEqual(peer merkle.NodeID) {
	if len(g.origins) == 0 || g.sharedWith(peer).Covers(g.origins) {
		return
	}
	g.shared[peer] = g.shared[peer].Join(g.origins)
	if err := writeState(sharedFile(g.o.Folder, peer), merkle.EncodeVector(g.shared[peer])); err != nil {
		g.o.Log.Debug("cannot store which git changes a peer has", "cause", err)
	}
}

// writeState writes a file in the state directory, without a flush.
func writeState(file string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o600)
}
