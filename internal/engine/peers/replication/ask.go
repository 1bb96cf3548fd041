package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file asks a node whether it stores all at and below a path, page by page, and matches the answers to the
// queries. replication.go describes the whole.

// A Verdict says whether a node stores the synced versions at and below a path.
type Verdict struct {
	Has   string // Yes, No or Unknown
	Cause string

	// premature is true if the peer was asked about a version that it had not acknowledged, and has answered before it
	// had that version.
	premature bool
	// held is true if the peer cannot apply the version until its user acts: see Host.CannotApply.
	held     bool
	declined bool // it ignores the path, has not selected it, or cannot store such a name or link
}

// The values of Verdict.Has, as in control.PeerHas.
const (
	Yes     = "yes"
	No      = "no"
	Unknown = "not known"
)

const (
	maxWait     = 2 * time.Second  // how long Check waits for each answer
	silentDelay = 10 * time.Second // how long Check then skips a peer that has not answered
)

var (
	errSilent       = errors.New("it does not answer")
	errStore        = errors.New("the store cannot confirm single files")
	errDisconnected = errors.New("it has disconnected")
)

// Check asks peers whether they store what is synced at and below a path. Their trees must be known to have those
// versions. It does not wait long for a silent peer. The loop must not call it.
func (t *Tracker) Check(ctx context.Context, peers []*session.Peer, path string) []Verdict {
	verdicts := make([]Verdict, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() { verdicts[i] = t.judge(ctx, inquiry{peer: p, path: path, urgent: true}) })
	}
	wg.Wait()
	return verdicts
}

// CheckSelf reports whether this node stores what is synced at and below a path. The loop must not call it.
func (t *Tracker) CheckSelf(ctx context.Context, path string) Verdict {
	return t.judge(ctx, inquiry{path: path})
}

// An inquiry is the question to one node whether it stores what is synced at and below one path.
type inquiry struct {
	peer   *session.Peer // nil: this node
	path   string
	urgent bool // the inquiry times out if the peer is silent

	// await is the version that the peer waits for before it answers, or nil. With fetch, a lazy peer downloads the
	// file first.
	await *merkle.Vector
	fetch bool
	early bool // the peer has not acknowledged that version yet
}

// judge asks the node that in names whether it stores all at and below in.path. A large subtree takes several queries.
// The loop must not call it.
func (t *Tracker) judge(ctx context.Context, in inquiry) Verdict {
	if in.peer != nil && in.peer.IsStore {
		return Verdict{Has: Unknown, Cause: errStore.Error()}
	}
	for after := ""; ; {
		a, err := t.page(ctx, in, syncproto.CopyQuery{Path: in.path, After: after, Await: in.await, Fetch: in.fetch})
		var lacking *syncproto.MissingPath
		if err == nil {
			lacking, err = loop.Call(ctx, t.loop, func() (*syncproto.MissingPath, error) { return t.firstThatCounts(in.path, a.Lacking), nil })
		}
		switch {
		case err != nil:
			return Verdict{Has: Unknown, Cause: err.Error()}
		case in.early && !a.Exact:
			return Verdict{Has: Unknown, premature: true, held: len(a.Lacking) > 0 && a.Lacking[0].Why == syncproto.LackHeld}
		case a.Scanning:
			return Verdict{Has: Unknown, Cause: "it is still scanning its folder"}
		case lacking != nil:
			why := lacking.Why
			declined := isExcluded(why) || why == syncproto.LackName || why == syncproto.LackLink
			return Verdict{Has: No, Cause: explain(*lacking), declined: declined}
		case a.Next == "":
			return Verdict{Has: Yes, Cause: "it has confirmed that it is on its disk"}
		case a.Next == after:
			return Verdict{Has: Unknown, Cause: "it repeats its answer"}
		}
		after = a.Next
	}
}

// firstThatCounts returns the first of a node's lacking paths that matters for a question about top, or nil.
func (t *Tracker) firstThatCounts(top string, list []syncproto.MissingPath) *syncproto.MissingPath {
	for _, l := range list {
		if t.counts(top, l.Path, t.tree.Get(l.Path)) {
			return &l
		}
	}
	return nil
}

// counts reports whether a question about top includes a path with the entry e. It excludes the paths below top that
// this node ignores or has not selected. Otherwise no node would count as a copy of a directory once a shared rule
// ignores a synced file in it.
func (t *Tracker) counts(top, path string, e *merkle.Entry) bool {
	return e.Live() && (path == top || !isExcluded(t.Lack(path, e)))
}

// page sends the node that in names one query about what it stores, and returns the answer, which covers a limited
// number of paths.
func (t *Tracker) page(ctx context.Context, in inquiry, q syncproto.CopyQuery) (*syncproto.CopyAnswer, error) {
	if in.peer == nil {
		return loop.Call(ctx, t.loop, func() (*syncproto.CopyAnswer, error) { return t.examine(&q), nil })
	}
	var a *syncproto.CopyAnswer
	err := t.runExchange(ctx, in, func(ctx context.Context) (err error) {
		a, err = t.ask(ctx, in.peer, func(id uint64) syncproto.Message { q.ID = id; return &q })
		return err
	})
	return a, err
}

// runExchange calls exchange, which sends in.peer one query and waits for the answer. If in.urgent is set, it limits
// the time, and fails at once for a peer that has just been silent: the web page asks about many paths in a row.
func (t *Tracker) runExchange(ctx context.Context, in inquiry, exchange func(context.Context) error) error {
	if !in.urgent {
		return exchange(ctx)
	}
	if silent, _ := loop.Call(ctx, t.loop, func() (bool, error) { return time.Now().Before(t.silent[in.peer]), nil }); silent {
		return errSilent
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxWait, errSilent)
	defer cancel()
	err := exchange(ctx)
	if err == nil || !errors.Is(context.Cause(ctx), errSilent) {
		return err
	}
	t.loop.Post(func() {
		if t.connected(in.peer) {
			t.silent[in.peer] = time.Now().Add(silentDelay)
		}
	})
	return errSilent
}

func (t *Tracker) connected(p *session.Peer) bool { return t.sessions.Peers()[p.ID] == p }

// A question is a query that awaits its answer.
type question struct {
	peer   *session.Peer
	answer chan *syncproto.CopyAnswer // gets nil if the session ends
}

// ask sends a peer the query that is made for a new ID, and waits for the answer. The loop must not call it.
func (t *Tracker) ask(ctx context.Context, p *session.Peer, query func(id uint64) syncproto.Message) (*syncproto.CopyAnswer, error) {
	q := question{p, make(chan *syncproto.CopyAnswer, 1)}
	id, err := loop.Call(ctx, t.loop, func() (uint64, error) {
		if !t.connected(p) {
			return 0, errDisconnected
		}
		t.lastID++
		t.pending[t.lastID] = q
		t.sessions.Send(p, query(t.lastID))
		return t.lastID, nil
	})
	if err != nil {
		return nil, err
	}
	select {
	case a := <-q.answer:
		if a == nil {
			return nil, errDisconnected
		}
		return a, nil
	case <-t.loop.Ended():
		return nil, loop.ErrStopped
	case <-ctx.Done():
		t.loop.Post(func() { delete(t.pending, id) })
		return nil, context.Cause(ctx)
	}
}

func (t *Tracker) answered(p *session.Peer, a *syncproto.CopyAnswer) {
	delete(t.silent, p)
	if a.Complete || a.ID == 0 {
		t.receiptsOf(p).complete = a.Complete
	}
	if q := t.pending[a.ID]; q.peer == p {
		delete(t.pending, a.ID)
		q.answer <- a
	}
}

// Closed forgets a peer whose session has ended, and fails the open questions to it.
func (t *Tracker) Closed(p *session.Peer) {
	delete(t.shortfalls.sent, p)
	delete(t.shortfalls.received, p)
	delete(t.silent, p)
	delete(t.receipts, p)
	delete(t.wanted, p)
	delete(t.delivery.asked, p)
	t.delayed = slices.DeleteFunc(t.delayed, func(q *delayedQuery) bool { return q.from == p })
	t.promised = slices.DeleteFunc(t.promised, func(o *session.Peer) bool { return o == p })
	for id, q := range t.pending {
		if q.peer == p {
			delete(t.pending, id)
			q.answer <- nil
		}
	}
}
