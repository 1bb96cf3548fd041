package fetcher

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
)

// This file decides which peers are asked for a content, and when a fetch waits for a nearer peer. The package comment
// in fetcher.go has the whole mechanism.

// AnnouncerTries is how often the peers that announced a content are asked before others are asked too.
const AnnouncerTries = 3

// isConnected reports whether p is the current session with its node.
func (t *Table) isConnected(p *session.Peer) bool { return t.c.Peers[p.ID] == p }

func isDirect(p *session.Peer) bool { return !p.Indirect }

// peersFor returns the peers to fetch from: the connected ones that have announced the version and have its content, or
// else the others that have announced it, which may have got the content since. If there are none, or they have failed
// too often, it returns one of all connected peers, a different one at each try.
func (t *Table) peersFor(w *Want, req Request, try int) []*session.Peer {
	peers := t.Rank(req.Suppliers)
	if len(peers) == 0 {
		peers = t.Rank(req.Announcers)
	}
	if len(peers) > 0 && w.failuresSinceSupplier <= AnnouncerTries || len(t.c.Peers) == 0 {
		return peers
	}
	all := t.LikelyPeers()
	return []*session.Peer{all[try%len(all)]}
}

// Rank returns the connected peers among announcers, the latest first, and silent ones last. It leaves out the peers in
// other sites whose changes come through gateways, unless there are no others.
func (t *Table) Rank(announcers []*session.Peer) (peers []*session.Peer) {
	for _, p := range slices.Backward(announcers) {
		if t.isConnected(p) && !slices.Contains(peers, p) {
			peers = append(peers, p)
		}
	}
	if slices.ContainsFunc(peers, isDirect) {
		peers = slices.DeleteFunc(peers, func(p *session.Peer) bool { return p.Indirect })
	}
	slices.SortStableFunc(peers, func(a, b *session.Peer) int { return transfer.SilentLast(a.Source, b.Source) })
	return peers
}

// LikelyPeers returns all peers, in the order in which they are asked for a content that none has offered.
func (t *Table) LikelyPeers() (all []*session.Peer) {
	for _, id := range merkle.SortedNodes(t.c.Peers) {
		all = append(all, t.c.Peers[id])
	}
	now := time.Now()
	slices.SortStableFunc(all, func(a, b *session.Peer) int {
		return cmp.Or(trueLast(a.Silence.Absent(now), b.Silence.Absent(now)), trueLast(t.c.Lazy[a.ID], t.c.Lazy[b.ID]),
			trueLast(a.Indirect, b.Indirect))
	})
	return all
}

// trueLast orders false before true.
func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// SupplierAdded records that another peer with the content has announced the version. The peers that have announced it
// are then asked first again.
func (w *Want) SupplierAdded() { w.failuresSinceSupplier = 0 }

// UseSuppliers lets a running block-wise download also fetch from suppliers, the peers that have announced the version
// and have its content.
func (t *Table) UseSuppliers(w *Want, suppliers []*session.Peer) {
	if w.state == Fetching && w.job.IsLong() {
		for _, p := range t.Rank(suppliers) {
			w.job.AddSource(p.Source)
		}
	}
}

// PeerJoined records that a peer has connected. The peer may have got the content while it was away, so its last search
// result is dropped, and the retry delay starts again from its minimum.
func (w *Want) PeerJoined(id merkle.NodeID) {
	w.failuresSinceJoin = 0
	w.forgetAnswer(id)
}

// AskedAll reports whether so many fetches have failed that each connected peer has had its turn.
func (t *Table) AskedAll(w *Want) bool { return int(w.failuresSinceJoin) > len(t.c.Peers) }

// With sites, a node prefers to fetch from a direct peer (see package session), so that a content crosses the line
// between two sites only once. It fetches from an indirect peer when direct peers have delivered nothing for
// fetchAfter, plus the time that the file takes at slowLine bytes per second. Even if they keep delivering other files,
// the wait ends after maxRelayWait, or after that first limit if it is longer.
const (
	fetchAfter   = time.Second
	slowLine     = 128 << 10
	maxRelayWait = 30 * time.Minute
)

// awaitsRelay reports whether a fetch should wait until a nearer peer has the content, because all of peers are in
// other sites, and their changes are meant to come through gateways.
func (t *Table) awaitsRelay(w *Want, req Request, peers []*session.Peer, now time.Time) bool {
	if w.urgent || req.AnyPeer || len(req.Announcers) == 0 || slices.ContainsFunc(peers, isDirect) {
		return false
	}
	limit := fetchAfter + time.Duration(w.entry.Size/slowLine)*time.Second
	waited := now.Sub(req.Since)
	return min(waited, now.Sub(t.lastDirect)) < limit && waited < max(limit, maxRelayWait)
}

// Arrived records that a version from announcers has been handled. If one of them exchanges changes with this node
// directly, and not through the gateways of sites, the fetches that wait for a nearer peer go on waiting.
func (t *Table) Arrived(announcers []*session.Peer) {
	if slices.ContainsFunc(announcers, isDirect) {
		t.lastDirect = time.Now()
	}
}

// AwaitsRelay reports whether w has waited for a nearer peer, and its fetch has not begun since.
func (w *Want) AwaitsRelay() bool { return w.awaitedRelay }

// Prioritize records that a caller waits for the content, so that the fetch does not wait for a nearer peer.
func (w *Want) Prioritize() { w.urgent = true }

// Urgent reports whether Prioritize was called.
func (w *Want) Urgent() bool { return w.urgent }

// Advance moves a fetch that waits for a stream to the front of the peers' queues.
func (t *Table) Advance(w *Want) {
	if w.state == Fetching && w.job.Prioritize() {
		for _, p := range t.c.Peers {
			p.Source.Advance(w.job)
		}
	}
}
