package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// An announcement says whether this node can supply the content. A lazy peer is also informed if that is still on its
// way to a second machine. It then keeps the previous version, which it can still read if this node leaves.

// uploadTimeout is how long a peer may take to show that it is fetching what it was announced.
const uploadTimeout = 2 * workReportInterval

// uploads are the transfers that a lazy peer waits for.
type uploads struct {
	to      []*Peer   // empty: there are none
	advance time.Time // when one was last begun, or seen to go on
}

// supplyOf returns the Supply of an announcement to p.
func (s *Manager) supplyOf(p *Peer, a *syncproto.Announcement) syncproto.Availability {
	switch e := a.Entry; {
	case e.Kind != merkle.File || e.Size == 0:
	case s.o.Supplies != nil && !s.o.Supplies(a.Path, e):
		return syncproto.SupplyNone
	case s.lazy[p.ID] && s.noteUpload(p, a):
		return syncproto.SupplyUploading
	case s.o.Lazy:
		return syncproto.SupplyCached
	}
	return syncproto.SupplyUsual
}

// noteUpload reports whether a content of this node is on its way to a second machine. If so, p waits for that.
func (s *Manager) noteUpload(p *Peer, a *syncproto.Announcement) bool {
	arrivesAtOnce := a.Edit && fitsInline(a.Entry)
	if arrivesAtOnce || a.Entry.Version.Origin().Node != s.self {
		return false
	}
	downloaders := s.Downloaders()
	knows := func(k *Peer) bool { return k.hasAckedAll() || k.Seen.Covers(a.Entry.Version.Vector) }
	if downloaders = slices.DeleteFunc(downloaders, knows); len(downloaders) == 0 {
		return false
	}
	for _, k := range downloaders {
		if !slices.Contains(p.uploads.to, k) {
			p.uploads.to = append(p.uploads.to, k)
		}
	}
	p.uploads.advance = time.Now()
	return true
}

// Downloaders returns the present peers that download what they are announced.
func (s *Manager) Downloaders() (list []*Peer) {
	now := time.Now()
	for id, p := range s.peers {
		if !s.lazy[id] && !p.SendOnly && !s.IsWitness(id) && !p.Silence.Absent(now) {
			list = append(list, p)
		}
	}
	return list
}

func (p *Peer) hasAckedAll() bool { return p.WasEqual && !p.HasUnsent() }

// endUploads ends the wait of a lazy peer when the uploads are complete, or have stalled. One whose session has ended
// counts as stalled only after a while: this node may be about to stop.
func (s *Manager) endUploads(p *Peer, now time.Time) {
	u := &p.uploads
	if len(u.to) == 0 {
		return
	}
	u.to = slices.DeleteFunc(u.to, (*Peer).hasAckedAll)
	if slices.ContainsFunc(u.to, func(k *Peer) bool { return k.Progressing(now) }) {
		u.advance = now
	}
	if len(u.to) > 0 && now.Sub(u.advance) < uploadTimeout {
		s.loop.WakeIn(time.Second)
		return
	}
	if u.to = nil; len(p.unacked) > 0 {
		p.QueueMessage(&syncproto.Announcements{UploadsEnded: true})
	}
}
