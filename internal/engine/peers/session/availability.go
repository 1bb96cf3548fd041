package session

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file sets the mark by which an announcement says whether this node can supply the content.
//
// A lazy peer does not download new versions. If it gave up its previous version while the writer has the only copy of
// the new one, it could read neither after the writer has left. So the writer marks the version as uploading while it
// is on its way to a peer that downloads it. The lazy peer keeps the previous version until there is a second supplier,
// or endUploads reports that the uploads have ended or stalled.

// uploadTimeout is how long uploads may show no progress before they count as stalled.
const uploadTimeout = 2 * workReportInterval

// uploads tracks the transfers of this node's new versions to other peers. A lazy peer keeps its old copies of those
// files until the transfers have ended.
type uploads struct {
	to      []*Peer   // the peers that are downloading; empty: the lazy peer waits for nothing
	advance time.Time // when an upload last began or made progress
}

// supplyOf returns the mark by which the announcement a tells p whether this node can supply the content, and whether
// it is still uploading it to other peers.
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

// noteUpload reports whether a announces a version of this node that a downloading peer may still lack. If so, it adds
// those peers to the uploads that the lazy peer p waits for.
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

// Downloaders returns the peers that download each announced file, except those that have long owed an answer and sent
// nothing.
func (s *Manager) Downloaders() (list []*Peer) {
	now := time.Now()
	for id, p := range s.peers {
		if !s.lazy[id] && !p.SendOnly && !s.IsWitness(id) && !p.Silence.Absent(now) {
			list = append(list, p)
		}
	}
	return list
}

// hasAckedAll reports whether the trees were equal once, and the peer has acknowledged all changes since.
func (p *Peer) hasAckedAll() bool { return p.WasEqual && !p.HasUnsent() }

// endUploads notifies the lazy peer p when the uploads that it waits for are complete, or have stalled. An upload whose
// session has ended also counts as stalled only after uploadTimeout, because this node may be about to stop.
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
