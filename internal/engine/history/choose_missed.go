package history

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/merkle"
)

// A machine that was off gets only the last of several changes, so its audit lacks the versions in between. A peer that
// was on has them in its history. This file finds them there. It does no I/O.

// missedAfter returns a peer's versions that followed the one that w wants, and had ended when the next one arrived
// here, the oldest first. The evidence is that the peer has replaced the wanted version earlier: at outdated.
func (c *chooser) missedAfter(w restoreTarget, arrived time.Time) (missed []version, outdated time.Time) {
	versions := c.versions[w.path]
	i := slices.IndexFunc(versions, func(v version) bool {
		return v.from == nil && v.Time.After(w.since) && v.Time.Sub(arrived).Abs() < session.SkewStep
	})
	if i < 0 || w.kind != merkle.File || w.movedTo != "" {
		return nil, outdated
	}
	own := versions[i]
	var peer source
	for _, v := range slices.Backward(versions) {
		switch {
		case v.from == nil, v.stored != nil, v.kind != merkle.File, v.Time.Before(w.since), !v.Time.Before(own.Time):
		case v.from == peer:
			missed = append(missed, v)
		case peer == nil && v.Size == own.Size && v.MTime.Equal(own.MTime) && arrived.Sub(v.Time) > session.SkewStep:
			peer, outdated = v.from, v.Time
		}
	}
	return missed, outdated
}

// orLastMissed returns the wish for the last version that this machine has missed after that of w, or else w.
func (c *chooser) orLastMissed(w restoreTarget) restoreTarget {
	now, _ := c.past.of(w.path).last()
	missed, _ := c.missedAfter(w, now.since)
	if missed = slices.DeleteFunc(missed, now.hasPart); len(missed) > 0 && !now.own {
		return w.insteadFor(missed[len(missed)-1])
	}
	return w
}

// orMissedAt returns the wish for the missed version that was current at the time of w, or else w.
func (c *chooser) orMissedAt(w restoreTarget) restoreTarget {
	missed, outdated := c.missedAfter(w, w.when)
	i := slices.IndexFunc(missed, func(v version) bool { return v.Time.After(w.at) })
	if i < 0 || outdated.After(w.at) || missed[i].datedAfter(w.at) {
		return w
	}
	return w.insteadFor(missed[i])
}

func (w *restoreTarget) insteadFor(v version) restoreTarget {
	return restoreTarget{path: w.path, kind: v.kind, when: w.when, candidates: []version{v}}
}
