package replication

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/pathview"
	"resonate/syncproto"
)

// This file answers the queries of writers (stored.go). A query may arrive before its version is applied, and is then
// delayed.
//
// A node that stores its whole tree also promises to store all that it acknowledges, which saves the writers their
// queries. It withdraws the promise before it sends the first acknowledgement for which that is not true.

const (
	awaitTime    = 10 * time.Second // a query is answered after this long in any case
	promiseDelay = 10 * time.Second // how long a node makes no promise after it has lacked a file
)

// responderState is the state with which a Tracker answers the peers that wait until this node stores their changes.
type responderState struct {
	delayed   []*delayedQuery
	promised  []*session.Peer
	lastLacks time.Time // when a file was last found lacking
}

// A delayedQuery is a peer's question whether this node stores a version. The answer waits until that version has
// arrived.
type delayedQuery struct {
	syncproto.CopyQuery
	from     *session.Peer
	until    time.Time
	fetching bool
}

// delay queues a peer's query whose answer has to wait until the version q.Await has arrived. If too many are queued,
// it answers at once.
func (t *Tracker) delay(p *session.Peer, q *syncproto.CopyQuery) {
	if len(t.delayed) >= maxAwaited*len(t.peers) {
		t.sessions.Send(p, t.examine(q))
		return
	}
	t.delayed = append(t.delayed, &delayedQuery{CopyQuery: *q, from: p, until: time.Now().Add(awaitTime)})
}

// SendDueAnswers answers the peers' delayed queries about what this node stores, as far as they are due. If this node
// has promised to store all that it acknowledges and no longer can, it withdraws that promise. So each turn must call
// it before the acknowledgements are sent.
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

// promise reports whether this node can promise p to store its whole tree. If so, p is told when the promise is
// withdrawn.
func (t *Tracker) promise(p *session.Peer, now time.Time) bool {
	if !t.mayPromise() || now.Sub(t.lastLacks) < promiseDelay {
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

// Applied is called after a peer's version of path is applied, and before it is acknowledged. If this node does not
// store that version, it withdraws its promise to the peers that it stores all that it acknowledges.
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
