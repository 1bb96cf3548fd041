package replication

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/pathview"
	"resonate/syncproto"
)

// This file answers the queries of writers (stored.go). A node that stores its whole tree adds the promise to store all
// that it acknowledges, and withdraws that before the first acknowledgement of which it is not true.

const (
	awaitTime   = 10 * time.Second // after which a query is answered in any case
	promiseRest = 10 * time.Second // after which a node that has lacked a file counts its files again
)

// responderState is the state of this file.
type responderState struct {
	delayed   []*delayedQuery
	promised  []*session.Peer
	lastLacks time.Time // when a file was last found lacking
}

// A delayedQuery waits for the version that it is about.
type delayedQuery struct {
	syncproto.CopyQuery
	from     *session.Peer
	until    time.Time
	fetching bool
}

// delay queues a query with Await.
func (t *Tracker) delay(p *session.Peer, q *syncproto.CopyQuery) {
	if len(t.delayed) >= maxAwaited*len(t.peers) {
		t.sessions.Send(p, t.examine(q))
		return
	}
	t.delayed = append(t.delayed, &delayedQuery{CopyQuery: *q, from: p, until: time.Now().Add(awaitTime)})
}

// SendDueAnswers sends the answers that are due. Each turn must call it before the acknowledgements are sent.
func (t *Tracker) SendDueAnswers(now time.Time) {
	if len(t.promised) > 0 && !t.mayPromise() {
		t.withdrawPromise()
	}
	t.delayed = slices.DeleteFunc(t.delayed, func(q *delayedQuery) bool { return t.answer(q, now) })
	t.dropReceipts(now)
	t.reviewReplaced(now)
	t.announceWanted()
}

// answer answers a query unless that has to wait, and reports whether it did.
func (t *Tracker) answer(q *delayedQuery, now time.Time) bool {
	e := t.tree.Get(q.Path)
	seen := e != nil && e.Version.Vector.Covers(*q.Await) && t.catalog.Scanned()
	if !seen && t.host.CannotApply(q.Path) {
		held := syncproto.MissingPath{Path: q.Path, Why: syncproto.LackHeld}
		t.sessions.Send(q.from, &syncproto.CopyAnswer{ID: q.ID, Lacking: []syncproto.MissingPath{held}})
		return true
	}
	downloads := seen && q.Fetch && t.Lack(q.Path, e) == syncproto.LackNotDownloaded
	if downloads && !q.fetching {
		q.fetching = true
		t.host.Download(q.Path)
	}
	if wait := q.until.Sub(now); wait > 0 && (!seen || downloads) {
		t.loop.WakeIn(wait)
		return false
	}
	a := t.examine(&q.CopyQuery)
	a.Exact, a.Complete = seen, len(a.Lacking) == 0 && t.promise(q.from, now)
	t.sessions.Send(q.from, a)
	return true
}

// mayPromise reports whether this node has no reason to leave out a file.
func (t *Tracker) mayPromise() bool {
	refused, held := t.host.Paths().Count(pathview.PartlyRefused), t.host.Paths().Count(pathview.Held)
	return refused+held == 0 && t.catalog.Scanned() && !t.host.Selective() && !t.host.Verifying()
}

// promise reports whether this node stores its whole tree. If so, p is informed when that ends.
func (t *Tracker) promise(p *session.Peer, now time.Time) bool {
	if !t.mayPromise() || now.Sub(t.lastLacks) < promiseRest {
		return false
	}
	if len(t.promised) == 0 && t.catalog.FilesNotHeld() > 0 {
		t.lastLacks = now
		return false
	}
	if !slices.Contains(t.promised, p) {
		t.promised = append(t.promised, p)
	}
	return true
}

// Applied is called before a peer's version of a path is acknowledged.
func (t *Tracker) Applied(path string) {
	if len(t.promised) > 0 && t.Lack(path, t.tree.Get(path)) != syncproto.LackNone {
		t.withdrawPromise()
	}
}

func (t *Tracker) withdrawPromise() {
	for _, p := range t.promised {
		t.sessions.Send(p, new(syncproto.CopyAnswer))
	}
	t.promised, t.lastLacks = nil, time.Now()
}
