package session

import (
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file answers questions about the sessions, for the status and for callers that wait.

// Queued returns how many items are queued for the peer.
func (a *outbox) Queued() int { return len(a.out) }

// IsQueued reports whether an announcement of path is queued for the peer.
func (a *outbox) IsQueued(path string) bool {
	_, ok := a.queued[path]
	return ok
}

// Unacked returns how many announcements the peer has not acknowledged yet.
func (a *outbox) Unacked() int { return len(a.unacked) }

// Idle reports whether nothing is queued for the peer, and it has acknowledged everything.
func (a *outbox) Idle() bool { return len(a.out)+len(a.unacked) == 0 }

// Backlogged reports whether more is queued for the peer than is sent at a time.
func (a *outbox) Backlogged() bool { return len(a.out) >= maxRound }

// Announced returns how many announcements and operations the peer was sent in this session.
func (a *outbox) Announced() uint64 { return a.seq }

// LastAck returns when the peer last acknowledged something.
func (a *outbox) LastAck() time.Time { return a.lastAck }

// AllUnacked reports whether the peer has no unacknowledged operation, and match is true for each unacknowledged path.
func (a *outbox) AllUnacked(match func(path string) bool) bool {
	for _, u := range a.unacked {
		if u.op != nil || !match(u.path) {
			return false
		}
	}
	return true
}

// Awaits reports whether some peer has yet to acknowledge path.
func (s *Manager) Awaits(path string) bool {
	for p := range s.Receivers() {
		if p.sent.Awaits(path) {
			return true
		}
	}
	return false
}

// PeersAreBusy reports whether all peers on fast lines are still being sent earlier files, and one of them has made
// progress lately. Files that are read now would then only wait in memory.
func (s *Manager) PeersAreBusy(now time.Time) bool {
	behind := false
	for _, p := range s.peers {
		switch {
		case p.SendOnly || p.Indirect || s.lazy[p.ID] || !p.hasFastLine():
		case len(p.out) == 0:
			return false
		default:
			behind = behind || now.Sub(p.lastAck) < AckTime || now.Sub(p.lastSent) < AckTime
		}
	}
	if behind {
		s.loop.WakeIn(AckTime)
	}
	return behind
}

// InSync reports whether the peer's tree is known to match this node's, as far as their modes allow.
func (s *Manager) InSync(p *Peer) bool {
	return p.Root == s.tree.Root().State || (p.SendOnly && p.caughtUp == p.Root) || (s.o.SendOnly && p.WasEqual)
}

// ToSend counts the files that are queued for a peer or not acknowledged by it.
func (s *Manager) ToSend(p *Peer) (send control.Work) {
	count := func(path string) {
		send.Files++
		if e := s.tree.Get(path); e != nil {
			send.Bytes += e.Size
		}
	}
	countAll := func(files merkle.Bundle) {
		send.Files += len(files)
		send.Bytes += files.Bytes()
	}
	for i := range p.out {
		send.Files++
		send.Bytes += s.countOf(&p.out[i]).Bytes
	}
	for _, u := range p.unacked {
		count(u.path)
		countAll(u.files)
	}
	for dir := range p.withFiles {
		countAll(s.tree.Bundle(dir))
	}
	return send
}

// countOf returns the files and bytes that a queued item counts in the progress. It caches the result in the item,
// because a long queue is counted often, and lookups in the tree would stall the loop.
func (s *Manager) countOf(o *outgoing) progress.Count {
	if !o.sized {
		o.size, o.sized = progress.Of(s.tree.Get(o.path)), true
	}
	return o.size
}

// leftFor counts the files that are still to be announced to a peer, including those that are still to be read.
func (s *Manager) leftFor(p *Peer) (c progress.Count) {
	for i, o := range p.out {
		if p.withFiles[o.path] && !p.sent.Awaits(o.path) {
			c = c.Plus(progress.OfBundle(s.tree.Bundle(o.path)))
		}
		if o.op != nil || o.path != "" && !p.sent.Awaits(o.path) {
			c = c.Plus(s.countOf(&p.out[i]))
		}
	}
	return c.Plus(s.work.Unpublished())
}

// Progress returns the progress of what is sent to each peer, in the order of their IDs.
func (s *Manager) Progress() (peers []*progress.Outgoing) {
	for _, id := range merkle.SortedNodes(s.peers) {
		peers = append(peers, &s.peers[id].sent)
	}
	return peers
}

// Traffic sets the counts of messages and bytes in a status.
func (s *Manager) Traffic(out *control.Status) {
	t := s.past
	for p := range s.Receivers() {
		t.add(p)
	}
	out.MessagesSent, out.MessagesReceived, out.BytesSent, out.BytesReceived = t.MessagesSent, t.MessagesReceived, t.BytesSent, t.BytesReceived
	out.BytesReceived += uint64(s.o.Receiver.Received.Load())
	out.BytesSent += uint64(s.sentBytes.Load())
	out.KeepalivesSent, out.KeepalivesReceived = t.keepSent, t.keepReceived
}

// HasUnsentAt reports whether a path for which covers is true is still to be announced to the peer, or acknowledged by
// it.
func (s *Manager) HasUnsentAt(p *Peer, covers func(string) bool) bool {
	for _, u := range p.unacked {
		if u.covers(covers) {
			return true
		}
	}
	return slices.ContainsFunc(p.out, func(o outgoing) bool { return o.covers(covers) }) ||
		slices.ContainsFunc(s.pendingBundledFiles(p), covers)
}

// PeerHas reports whether the tree of a connected peer has the version e of path, and how this node knows. Whether the
// peer stores the file is a question for package replication.
func (s *Manager) PeerHas(p *Peer, path string, e *merkle.Entry) (has, cause string) {
	about := func(o outgoing) bool { return o.path == path || o.op != nil && folder.Below(o.op.From, o.op.To)(path) }
	dir, name := merkle.SplitPath(path)
	announced := false
	for _, u := range p.unacked {
		_, bundled := u.files.Find(name)
		announced = announced || about(u.outgoing) || bundled && u.path == dir
	}
	switch {
	case !s.Compares(p):
		return "no", "one of the two is a witness, which has no files"
	case p.Root == s.tree.Root().State:
		return "yes", "its tree equals this node's"
	case slices.Contains(p.untaken.paths, path):
		return "no", "it has another version, which is not applied: this node is send-only"
	case e.IsDir() && s.tree.HasLive(path) && (!p.WasEqual || s.HasUnsentAt(p, folder.Below(path))):
		return "not known", "it has not acknowledged all that is in the directory"
	case p.theirs[path] == e.Hash():
		return "yes", "it has reported this version"
	case p.SendOnly:
		return "not known", "it is send-only, and applies no changes"
	case slices.ContainsFunc(p.out, about), p.withFiles[dir] && e.FitsBundle():
		return "no", "the change has not been sent to it yet"
	case announced:
		return "not known", "the change was sent, and is not acknowledged yet"
	case p.WasEqual:
		return "yes", "it has acknowledged the change, or the trees were equal and this path has not changed since"
	}
	return "not known", "the trees are still being compared"
}

// Shrink frees the memory of tables that have become empty.
func (s *Manager) Shrink() {
	for p := range s.Receivers() {
		p.queued, p.unacked = shrunk(p.queued), shrunk(p.unacked)
		p.theirs, p.withFiles = shrunk(p.theirs), shrunk(p.withFiles)
	}
}

// shrunk returns m, or a new map if m is empty: a map never shrinks by itself.
func shrunk[K comparable, V any](m map[K]V) map[K]V {
	if len(m) == 0 {
		return make(map[K]V)
	}
	return m
}
