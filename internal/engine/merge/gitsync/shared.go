package gitsync

import (
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// What a peer reports as seen lags behind: a pass ends before it covers the changes of that pass. Work that was done
// after the pass would then look concurrent. So a node also stores which changes of refs and indexes it had when its
// tree was last equal to the peer's. That is not flushed: without it, more is kept than needed.

// SharedWith returns the stored vector of the changes in git repositories that a peer is known to have.
func SharedWith(fo *folder.Folder, peer merkle.NodeID) merkle.Vector {
	data, _ := statefile.GitShared.For(peer.String()).Read(fo.State) // an unreadable vector is an empty one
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
	from.Seen, from.Earlier = from.Seen.Join(g.sharedWith(from.Peer)), g.earlier[from.Peer]
	return from
}

// Joined notes that a session begins. The peer has now seen what is in seen, and was known to have seen before. highest
// is the last stamp of this node that it knows.
//
// A peer that reports less than it had was restored from a backup, and what is stored about it no longer holds. Neither
// highest nor its report of its own changes lags behind.
func (g *Guard) Joined(peer merkle.NodeID, seen, before merkle.Vector, highest merkle.Stamp) {
	g.earlier[peer] = g.origins
	shared := g.sharedWith(peer)
	wentBack := !seen.Covers(before) || seen.Of(peer) < shared.Of(peer) || highest < shared.Of(g.o.Folder.Marker.Node)
	if wentBack && len(shared) > 0 {
		g.setShared(peer, nil)
	}
}

// logOwnChanges makes sure that this node still reports its own changes of refs as seen after a kill. Otherwise its
// peers would assume that it has lost them, and would send back the objects that it deletes next.
func (g *Guard) logOwnChanges() {
	if own := g.origins.Of(g.o.Folder.Marker.Node); own > g.logged {
		g.logged = own
		_ = g.o.Catalog.WriteAheadMeta() // on failure, more objects may be kept than needed
	}
}

// NoteEqual notes that a peer has the same tree as this node.
func (g *Guard) NoteEqual(peer merkle.NodeID) {
	if len(g.origins) == 0 || g.sharedWith(peer).Covers(g.origins) {
		return
	}
	g.setShared(peer, g.shared[peer].Join(g.origins))
}

func (g *Guard) setShared(peer merkle.NodeID, v merkle.Vector) {
	g.shared[peer] = v
	if err := statefile.GitShared.For(peer.String()).Write(g.o.Folder.State, merkle.EncodeVector(v)); err != nil {
		g.o.Log.Debug("cannot store which git changes a peer has", "cause", err)
	}
}
