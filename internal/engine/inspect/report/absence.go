package report

import (
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A tombstone, or the note of a rename, is kept until all members have seen it. So a member that stays away
// costs memory and disk space on all others.

// A member is named when it keeps manyTombstones, with the notes, after shortAbsence, or any after longAbsence.
const (
	manyTombstones = 1000
	shortAbsence   = 5 * time.Minute
	longAbsence    = 7 * 24 * time.Hour
)

// About what a tombstone and a note take, in memory and again in the index.
const (
	tombstoneBytes = 250
	noteBytes      = 400
)

// countShare bounds the time spent on counting tombstones to 1/countShare, however often the status is asked for.
const countShare = 50

// unseen describes the tombstones that a member has not seen.
type unseen struct {
	count  int // with the notes
	notes  int
	oldest time.Time
	valid  time.Time // until when it need not be counted again
}

// worthReporting reports whether the status names the member. since is when that was last connected, or zero. A member
// that is reached through others is never connected, but it has seen all old tombstones.
func (u unseen) worthReporting(since, now time.Time) bool {
	away := min(now.Sub(u.oldest), now.Sub(since))
	return u.count >= manyTombstones && away >= shortAbsence || u.count > 0 && away >= longAbsence
}

// addAbsence adds to a peer that is not connected the tombstones that are kept for it.
func (r *Reporter) addAbsence(p *control.Peer, now time.Time) {
	id, err := merkle.ParseNodeID(p.ID)
	seen, waitedFor := r.sessions.SeenByMembers()[id]
	if err != nil || !waitedFor || p.State == "connected" || r.sessions.IsWitness(id) {
		delete(r.unseen, id)
		return
	}
	u := r.unseen[id]
	if !now.Before(u.valid) {
		began := time.Now()
		count, oldest := r.catalog.Tree.UnseenTombstones(seen)
		notes := 0
		for range r.catalog.Tree.UnseenIn(reconcile.NotesDir, seen) {
			notes++
		}
		u = unseen{count, notes, time.UnixMicro(int64(oldest)), now.Add(countShare * time.Since(began))}
		r.unseen[id] = u
	}
	p.Tombstones, p.Renames = u.count-u.notes, u.notes
	p.KeptBytes = int64(p.Tombstones)*tombstoneBytes + int64(p.Renames)*noteBytes
	if u.worthReporting(p.Since, now) {
		p.Remedy = remedyForAbsence(id, p.Outdated)
	}
}

// remedyForAbsence says how to release the tombstones. A member that is refused for its age still needs them.
func remedyForAbsence(id merkle.NodeID, outdated bool) string {
	if outdated {
		return "upgrade resonate on that machine"
	}
	return fmt.Sprintf("connect it, or if it is gone for good: resonate peers forget %s", id.Short())
}
