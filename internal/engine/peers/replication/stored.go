package replication

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file tells a writer, such as a program that calls fsync in the mount, which nodes store its file. Its methods
// never block: they send the queries that are needed, and the caller tries again in a later turn. A query travels with
// the announcement, and its answer with the acknowledgement. A peer that has promised to store everything is not asked
// at all (answer.go).

// A Need describes the file whose writer, such as a program in fsync, waits until other nodes store it.
type Need struct {
	Path string
	// Since is when the writer began to wait. Much older answers are not used, and a peer that lacks the file is asked
	// again. If Since is zero, any answer about the synced version is accepted.
	Since time.Time
	// To has the sessions in which the version was announced, whose acknowledgement is therefore enough to show that
	// they know it. It may be nil.
	To Recipients
	// NameOnly is set if no content is at stake, so that it is enough to know the version.
	NameOnly bool
}

const (
	receiptGrace = time.Second // an answer may be this much older than Need.Since
	// receiptTime is how long a peer's answer about a file is cached without being used.
	receiptTime = time.Minute
	// maxAwaited limits the unanswered queries that wait for a version to arrive, in each direction of a session.
	maxAwaited = 256
)

// A receipt caches a peer's answer to whether it stores one version of a file.
type receipt struct {
	polled
	version   merkle.Hash
	premature bool // the peer has answered before it knew the version
	held      bool // the peer cannot apply the version: see Verdict
	// declined is true if the peer ignores the path, has not selected it, or cannot store such a name or link.
	declined       bool
	answered, used time.Time // zero: never
}

// isFor reports whether there is an answer that is recent enough for n.
func (r *receipt) isFor(n Need) bool {
	return !r.answered.IsZero() && n.Since.Sub(r.answered) <= receiptGrace
}

// receipts has the answers of one peer, by path.
type receipts struct {
	byPath   map[string]*receipt
	asking   int
	complete bool // the peer has promised to store all that it acknowledges
}

// A copyState is what is known of a peer's copy.
type copyState int

const (
	undecided copyState = iota
	stored
	lacking
)

// Stored reports whether a responsive peer stores the synced version of n.Path, and if not, whether one still may. Lazy
// nodes and witnesses do not count.
func (t *Tracker) Stored(n Need) (is, may bool) {
	for _, p := range t.Takers(n, time.Now()) {
		if !t.isKeeper(p) {
			continue
		}
		s := t.copyStateOf(p, n)
		if s == stored {
			return true, true
		}
		may = may || s == undecided
	}
	return false, may
}

// Takers returns the responsive peers that accept changes, except those that have said that they cannot apply the
// synced version of n.Path at present.
func (t *Tracker) Takers(n Need, now time.Time) []*session.Peer {
	return slices.DeleteFunc(t.Present(now), func(p *session.Peer) bool { return t.refuses(p, n) })
}

// MajorityRefuses reports whether so many voters cannot apply the synced version of n.Path, or will not store it, that
// the others are no majority.
func (t *Tracker) MajorityRefuses(n Need) bool {
	voters, all := t.Locks.Voters()
	others := all
	for _, v := range voters {
		if p := t.peers[merkle.NodeID(v)]; p != nil && (t.refuses(p, n) || t.declines(p, n)) {
			others--
		}
	}
	return others < all && !isMajority(others, all)
}

// refuses reports whether a peer has said that it cannot apply the synced version of a path, or of an open file below
// it. It asks only a peer that has reported some obstacle.
func (t *Tracker) refuses(p *session.Peer, n Need) bool {
	short := t.shortfalls.received[p]
	open := short.InUse
	if short.Held == 0 && short.Blocked == "" && len(open) == 0 || t.tree.Get(n.Path) == nil || t.hasAcknowledged(p, n) {
		return false
	}
	u := appfiles.Named(n.Path)
	if slices.ContainsFunc(open, folder.Below(n.Path)) || u.Kind == appfiles.SQLite && slices.ContainsFunc(open, u.Contains) {
		return true
	}
	n.NameOnly = true
	t.byReceipt(p, n, false)
	return t.receiptsOf(p).byPath[n.Path].held
}

// declines reports whether a peer has said that it knows the synced version of a file, and will not store it.
func (t *Tracker) declines(p *session.Peer, n Need) bool {
	r := t.receiptsOf(p).byPath[n.Path]
	return r != nil && r.declined && r.isFor(n) && t.needsCopy(n) && r.version == t.tree.Get(n.Path).Hash()
}

// Delay says why the peers that are waited for do not have a version yet, as far as they have reported.
func (t *Tracker) Delay(n Need) string {
	var causes []string
	for _, p := range t.Takers(n, time.Now()) {
		causes = append(causes, p.Label()+": "+cmp.Or(t.shortfalls.received[p].Blocked, "it gives no reason"))
	}
	slices.Sort(causes)
	return cmp.Or(strings.Join(causes, "; "), "no peer answers")
}

// StoredOrFetched reports whether the synced version of n.Path is stored by a peer that keeps its files, or by the lazy
// node with the ID lazy. If no peer of the first kind will store it, it asks that lazy node to download the file.
func (t *Tracker) StoredOrFetched(n Need, lazy merkle.NodeID) bool {
	if is, may := t.Stored(n); is || may {
		return is
	}
	p := t.peers[lazy]
	return p != nil && t.copyStateOf(p, n) == stored
}

// MajorityStores reports whether a majority of the voters stores the synced version of a path. If a majority needs lazy
// voters, it asks just enough of them to download the file.
func (t *Tracker) MajorityStores(n Need) bool {
	voters, all := t.Locks.Voters()
	have, expected, now := 0, 0, time.Now()
	count := func(p *session.Peer) {
		switch s := t.copyStateOf(p, n); {
		case s == stored:
			have++
		case s == undecided && (p == nil || !p.Silence.Absent(now)):
			expected++
		}
	}
	var downloaders []*session.Peer
	for _, v := range voters {
		switch p := t.peers[merkle.NodeID(v)]; {
		case merkle.NodeID(v) != t.self && (p == nil || p.SendOnly):
		case t.wouldDownload(p, n):
			downloaders = append(downloaders, p)
		default:
			count(p)
		}
	}
	for _, p := range downloaders {
		if !isMajority(have+expected, all) {
			count(p)
		}
	}
	return isMajority(have, all)
}

// needsCopy reports whether the writer of n needs the file's content on a node's disk, so that the version in that
// node's tree is not enough.
func (t *Tracker) needsCopy(n Need) bool {
	e := t.tree.Get(n.Path)
	return !n.NameOnly && e.Live() && !e.IsDir()
}

// wouldDownload reports whether asking a node about its copy of n.Path may make it download the file, because it is
// lazy. p is nil for this node.
func (t *Tracker) wouldDownload(p *session.Peer, n Need) bool {
	switch {
	case !t.needsCopy(n):
		return false
	case p == nil:
		return t.Lack(n.Path, t.tree.Get(n.Path)) == syncproto.LackNotDownloaded
	}
	return !t.isKeeper(p)
}

// copyStateOf tells whether a node stores a file, and asks it if that is due. p is nil for this node.
func (t *Tracker) copyStateOf(p *session.Peer, n Need) copyState {
	if p == nil {
		return t.ownCopyState(n)
	}
	knows := t.hasAcknowledged(p, n)
	if !knows {
		t.sessions.FlushHeld(p)
	}
	s := stored
	if t.needsCopy(n) && !t.receiptsOf(p).complete {
		s = t.byReceipt(p, n, knows)
	}
	if !knows {
		return undecided
	}
	return s
}

func (t *Tracker) ownCopyState(n Need) copyState {
	switch {
	case t.wouldDownload(nil, n):
		t.host.Download(n.Path)
		return undecided
	case t.needsCopy(n) && t.Lack(n.Path, t.tree.Get(n.Path)) != syncproto.LackNone:
		return lacking
	}
	return stored
}

func (t *Tracker) hasAcknowledged(p *session.Peer, n Need) bool {
	if n.To[p] {
		return !t.sessions.HasUnsentAt(p, folder.Below(n.Path))
	}
	return t.hasFile(p, n.Path)
}

func (t *Tracker) receiptsOf(p *session.Peer) *receipts {
	if t.receipts[p] == nil {
		t.receipts[p] = &receipts{byPath: make(map[string]*receipt)}
	}
	return t.receipts[p]
}

// byReceipt tells from p's cached answer whether p stores the synced version of n.Path, and sends p a new query if one
// is due. knows says whether p has acknowledged the version.
func (t *Tracker) byReceipt(p *session.Peer, n Need, knows bool) copyState {
	all, e, now := t.receiptsOf(p), t.tree.Get(n.Path), time.Now()
	r := all.byPath[n.Path]
	if r == nil || r.version != e.Hash() {
		r = &receipt{version: e.Hash()}
		all.byPath[n.Path] = r
	}
	r.used = now
	s, due := undecided, knows || !r.premature
	switch {
	case !r.isFor(n):
	case r.lacks == "":
		return stored
	default:
		s, due = lacking, due && !n.Since.IsZero() && !now.Before(r.next)
	}
	if due && !r.asking && all.asking < maxAwaited {
		t.request(r, inquiry{peer: p, path: n.Path, await: &e.Version.Vector, early: !knows, fetch: t.wouldDownload(p, n)})
	}
	return s
}

// request starts a worker that asks in.peer whether it stores in.path, and records the answer in r.
func (t *Tracker) request(r *receipt, in inquiry) {
	all := t.receiptsOf(in.peer)
	r.asking = true
	all.asking++
	t.loop.Go(func() {
		v := t.judge(t.loop.Context(), in)
		t.loop.Post(func() {
			all.asking--
			r.asking, r.premature, r.held, r.declined = false, v.premature, v.held, v.declined
			if !v.premature {
				r.take(v)
				r.answered = time.Now()
			}
		})
	})
}

// Delivers reports whether one of paths is on its way to a peer that makes progress.
func (t *Tracker) Delivers(paths []string, now time.Time) bool {
	return slices.ContainsFunc(t.Present(now), func(p *session.Peer) bool {
		downloads := func(path string) bool {
			r := t.receiptsOf(p).byPath[path]
			return r != nil && r.asking && !t.isKeeper(p)
		}
		return p.Progressing(now) && (t.sessions.HasUnsentAt(p, folder.Below(paths...)) || slices.ContainsFunc(paths, downloads))
	})
}

// dropReceipts forgets the answers that no writer needs any more.
func (t *Tracker) dropReceipts(now time.Time) {
	if now.Sub(t.dropped) < receiptTime {
		return
	}
	t.dropped = now
	for _, all := range t.receipts {
		maps.DeleteFunc(all.byPath, func(_ string, r *receipt) bool { return now.Sub(r.used) > receiptTime })
	}
}
