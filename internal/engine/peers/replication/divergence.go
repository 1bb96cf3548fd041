package replication

import (
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/pathview"
	"resonate/merkle"
	"resonate/syncproto"
)

// Equal trees do not show that a peer has the files. So each node reports its shortfall to its peers whenever that
// changes: how many files it refuses, holds or leaves out, what blocks it, and which files are open. This file sends
// those reports, and shows the received ones in the status.

// shortfallInterval is the shortest time between two reports to the peers of what this node does not store or cannot
// apply. Urgent reports do not wait for it.
const shortfallInterval = time.Second

// shortfalls has the reports in which this node and its peers have told each other what they do not store or cannot
// apply. A session without an entry has an empty report.
type shortfalls struct {
	sent, received map[*session.Peer]syncproto.Shortfall
	next           time.Time // when the next report may be sent

	notStored uint32    // the last result of leftOut
	recount   time.Time // when the files may be counted again

	// blocked is what blocks the sync here, as review last found it. places has the paths of the held changes and
	// problems, and leftOutOf those of each peer's reported paths that this node ignores or has not selected.
	blocked   string
	places    []string
	leftOutOf map[*session.Peer][]string
	recheck   time.Time // when those may be looked for again
}

// Report tells the peers what this node does not store or cannot apply, unless they know it already. Otherwise a peer
// would show this node as in sync while its files are missing here. blockedAt returns what blocks the sync at or below
// a path.
func (t *Tracker) Report(now time.Time, blockedAt func(string) error) {
	s := &t.shortfalls
	refused, held := t.host.Paths().Count(pathview.PartlyRefused), t.host.Paths().Count(pathview.Held)
	own := syncproto.Shortfall{Refused: uint32(refused), Held: uint32(held), NotStored: t.leftOut(now)}
	t.review(blockedAt)
	own.Blocked, own.Places, own.Scanning = s.blocked, s.places, !t.catalog.Scanned()
	own.NearlyFull = t.host.NearlyFull() || t.recvLimited() // either way, it asks for contents
	own.Waits = t.waits.list
	open := t.host.InUse()
	own.InUse = slices.Clone(open[:min(len(open), syncproto.MaxInUse)])
	if own.Equal(syncproto.Shortfall{}) && len(s.sent)+len(s.leftOutOf) == 0 {
		return
	}
	wait, peers := s.next.Sub(now), t.sessions.Peers()
	for _, id := range merkle.SortedNodes(peers) {
		p := peers[id]
		switch own.LeftOut = s.leftOutOf[p]; {
		case p.IsStore || s.sent[p].Equal(own):
		case wait > 0 && !isUrgent(s.sent[p], own):
			t.loop.WakeIn(wait)
		default:
			if s.sent[p] = own; own.Equal(syncproto.Shortfall{}) {
				delete(s.sent, p)
			}
			s.next = now.Add(shortfallInterval)
			t.sessions.Send(p, new(own))
		}
	}
}

// recvLimited reports whether this node has a limit on the rate at which it receives.
func (t *Tracker) recvLimited() bool {
	for _, p := range t.sessions.Peers() {
		if p.RecvLimited() {
			return true
		}
	}
	return false
}

// isUrgent reports whether own, this node's report of what it cannot store or apply, differs from the one last sent in
// a way that the peer must learn at once. For example, a peer that does not know of an open database would put this
// node's journal beside a newer version of it.
func isUrgent(sent, own syncproto.Shortfall) bool {
	return sent.Scanning != own.Scanning || !slices.Equal(sent.InUse, own.InUse) ||
		own.NearlyFull && !sent.NearlyFull
}

// review finds what blocks the sync and at which paths, and which of the paths that the peers have reported are left
// out here (excluded.go). If that takes long, as with many problems, it runs only once in shortfallInterval.
func (t *Tracker) review(blockedAt func(string) error) {
	const quick = 200 * time.Microsecond
	s, begun := &t.shortfalls, time.Now()
	if wait := s.recheck.Sub(begun); wait > 0 {
		t.loop.WakeIn(wait)
		return
	}
	s.blocked, s.places, s.leftOutOf = syncproto.Reason(blockedAt("")), nil, nil
	if paths := t.host.Paths(); paths.Count(pathview.Held) > 0 || s.blocked != "" {
		s.places = placesOf(slices.AppendSeq(slices.Collect(paths.With(pathview.Held)), paths.With(pathview.Problem)))
	}
	for p := range s.received {
		if places := t.leftOutOf(p); places != nil {
			if s.leftOutOf == nil {
				s.leftOutOf = make(map[*session.Peer][]string)
			}
			s.leftOutOf[p] = places
		}
	}
	if time.Since(begun) > quick {
		s.recheck = begun.Add(shortfallInterval)
	}
}

// leftOut counts the files that a selective node does not store. The count follows a change within shortfallInterval.
func (t *Tracker) leftOut(now time.Time) uint32 {
	s := &t.shortfalls
	switch wait := s.recount.Sub(now); {
	case !t.host.Selective() || !t.catalog.Scanned():
		s.notStored = 0
	case wait > 0:
		t.loop.WakeIn(wait)
	default:
		s.notStored, s.recount = uint32(t.NotStored(false)), now.Add(shortfallInterval)
	}
	return s.notStored
}

// AddShortfalls adds what the connected peers have reported to their entries in a status.
func (t *Tracker) AddShortfalls(list []control.Peer) {
	for p, short := range t.shortfalls.received {
		for i := range list {
			if list[i].ID == p.ID.String() && t.connected(p) {
				list[i].Refused, list[i].Held, list[i].NotStored = int(short.Refused), int(short.Held), int(short.NotStored)
				list[i].InUse = len(short.InUse)
				list[i].Blocked, list[i].Scanning = short.Blocked, short.Scanning
				if t.isExcused(p) {
					list[i].Held, list[i].Blocked = 0, ""
				}
			}
		}
	}
}

// LeavesOut reports whether a peer has said that it does not store some synced files.
func (t *Tracker) LeavesOut(p *session.Peer) bool { return t.shortfalls.received[p].NotStored > 0 }

// UnsentAt returns how many changes a peer has said that it holds back.
func (t *Tracker) UnsentAt(p *session.Peer) int { return int(t.shortfalls.received[p].Held) }

// HasOpen reports whether a version waits at p, which may be nil, because a program has the file open.
func (t *Tracker) HasOpen(p *session.Peer, file string) bool {
	short := t.shortfalls.received[p]
	return slices.Contains(short.InUse, file) && t.connected(p)
}

// InUseAtPeers returns a problem for each file that keeps a connected peer from applying a version.
func (t *Tracker) InUseAtPeers() (list []control.Problem) {
	peers := t.sessions.Peers()
	for _, id := range merkle.SortedNodes(peers) {
		p := peers[id]
		short := t.shortfalls.received[p]
		for _, file := range short.InUse {
			list = append(list, control.Problem{
				Path: file, Cause: "in use by a program on " + p.Label() + ": a newer version waits there", Since: p.Since,
				Remedy: "close it in that program; resonate retries automatically",
			})
		}
	}
	return list
}
