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

// A Need says what a writer waits for.
type Need struct {
	Path string
	// Since is when the writer began to wait. Much older answers are not used, and a peer that lacks the file is asked
	// again. If Since is zero, any answer about the synced version is accepted.
	Since time.Time
	To    Recipients // may be nil
	// NameOnly is set if no content is at stake, so that it is enough to know the version.
	NameOnly bool
}

const (
	receiptGrace = time.Second // an answer may be this much older than Need.Since
	receiptTime  = time.Minute // a receipt that is unused for this long is dropped
	maxAwaited   = 256         // unanswered queries with Await, in each direction of a session
)

// A receipt is what a peer has said about one version of a file.
type receipt struct {
	polled
	version        merkle.Hash
	premature      bool      // the peer has answered before it knew the version
	held           bool      // the peer cannot apply the version: see Verdict
	declined       bool      // see Verdict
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

// Stored reports whether a present keeper stores the synced version of a path, and if not, whether one still may.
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

// Takers is Present without the peers that refuse the synced version of a path at present.
func (t *Tracker) Takers(n Need, now time.Time) []*session.Peer {
	return slices.DeleteFunc(t.Present(now), func(p *session.Peer) bool { return t.refuses(p, n) })
}

// MajorityRefuses reports whether so many voters refuse or decline the synced version of n.Path that the others are no
// majority.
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

// StoredOrFetched reports whether a keeper, or the node lazy, stores the synced version of a path. If no keeper will,
// it asks the node lazy to download the file.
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

// needsCopy reports whether knowing the version is not enough for n.
func (t *Tracker) needsCopy(n Need) bool {
	e := t.tree.Get(n.Path)
	return !n.NameOnly && e.Live() && !e.IsDir()
}

// wouldDownload reports whether copyStateOf may make a node download the file. p is nil for this node.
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

// byReceipt is copyStateOf for a peer that has to be asked. knows says whether it has acknowledged the version.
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

// request makes an inquiry on a worker, and notes the verdict in r.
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
