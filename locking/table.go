package locking

import (
	"container/list"
	"encoding/binary"
	"slices"
	"strings"
	"time"
)

// This file has the Table, and the commands for sessions, releases and TTLs. acquire.go has those that grant and narrow
// claims. The package comment has the terms.
//
// A claim is queued or held. Acquire creates it in either state, and a queued claim becomes held when a command frees
// its scopes. End removes a claim, and so does the end of its session, unless it is a held free claim. The table then
// remembers the request's ID (finished.go), and the versions that an exclusive holder left (lastversion.go).

// A Table is the replicated state: sessions, claims, and the versions that holders left. Only Apply changes it, and the
// same commands produce the same table and Snapshot on every machine. It is not safe for concurrent use.
//
// Claims are served in request order: a claim is granted when it conflicts with no held claim and no earlier queued
// claim. A claim on several scopes is granted or queued as a whole.
type Table struct {
	watch func(Change)

	generation uint64
	index      uint64 // of the last command
	lastToken  uint64 // the Index of the last token
	seq        uint64 // the number of the last claim, in request order

	owners       map[NodeID]*owner
	claims       map[RequestID]*claim
	tree         *lockTree
	lastVersions *lastVersions
	finished     *finished
	waiting      int // number of queued claims
	scopes       int // number of scopes in all claims
	// searches numbers the searches for overlapping claims, so that each can visit a claim only once: see
	// claim.lastSearch.
	searches uint64
}

// A Change describes a change of the table to its watcher.
type Change struct {
	Index uint64
	What  ChangeKind
	Claim Claim // its current or final state; for a session, only Session and Host are set
	Cause Cause // for SessionEnded and ClaimEnded
	By    string
}

// A ChangeKind says what happened.
type ChangeKind uint8

// The kinds of changes.
const (
	SessionOpened ChangeKind = iota
	SessionEnded             // its claims end after it
	ClaimQueued              // the claim has to wait
	ClaimGranted             // at once, or after a wait
	ClaimNarrowed            // scopes were removed from the claim
	ClaimEnded
	ClaimAged     // its remaining TTL was updated
	TableRestored // the whole table was replaced
)

// NewTable returns an empty table. If watch is not nil, Apply and Restore call it for each change. It may read the
// table, which is consistent during the call for the last change of a command.
func NewTable(watch func(Change)) *Table {
	at := &lockTree{names: make(map[string]*lockNode)}
	return &Table{
		watch: watch, owners: make(map[NodeID]*owner), claims: make(map[RequestID]*claim), tree: at,
		lastVersions: &lastVersions{tree: at, order: list.New()}, finished: &finished{reasons: make(map[RequestID]Reason)},
	}
}

// Index returns the index of the last command.
func (t *Table) Index() uint64 { return t.index }

// Vacant reports whether no lock is held or requested.
func (t *Table) Vacant() bool { return len(t.claims) == 0 }

// Generation returns the generation of the tokens that are granted.
func (t *Table) Generation() uint64 { return t.generation }

// Apply applies the command at a log index and returns the encoded Result. The table's index advances even if the
// command is malformed. Failures are reported in the result.
func (t *Table) Apply(index uint64, command []byte) (result []byte) {
	r := t.apply(index, command)
	return r.encode()
}

func (t *Table) apply(index uint64, command []byte) Result {
	if index <= t.index {
		return deny(OutOfOrder)
	}
	t.index = index
	c, err := decodeCommand(command)
	if err != nil {
		return deny(Invalid)
	}
	return c.apply(t)
}

// Raise starts a new token generation, like the Raise command. It is for callers that record generations in their own
// log, and must be called in log order.
func (t *Table) Raise(generation uint64) { (&Raise{generation}).apply(t) }

// apply starts a new generation. A recovered table may be older than what its nodes have seen, so all sessions end and
// all last versions are dropped. Held claims that are bound to no session stay, with their old tokens.
func (c *Raise) apply(t *Table) Result {
	if c.Generation <= t.generation {
		return Result{Status: Done}
	}
	t.generation = c.Generation
	for _, o := range t.sortedOwners() {
		if o.epoch != 0 {
			t.endSession(o, Closed)
		}
	}
	for at := t.lastVersions.order.Front(); at != nil; at = t.lastVersions.order.Front() {
		t.lastVersions.forget(at.Value.(*lastVersion))
	}
	return Result{Status: Done}
}

func deny(r Reason) Result { return Result{Status: Denied, Reason: r} }

// nextToken returns the token of the next grant.
func (t *Table) nextToken() Token {
	t.lastToken = max(t.lastToken+1, t.index)
	return Token{t.generation, t.lastToken}
}

func (t *Table) notify(what ChangeKind, c *claim, cause Cause, by string) {
	if t.watch != nil {
		t.watch(Change{Index: t.index, What: what, Claim: c.Claim, Cause: cause, By: by})
	}
}

func (t *Table) notifySession(what ChangeKind, o *owner, cause Cause) {
	if t.watch != nil {
		t.watch(Change{Index: t.index, What: what, Claim: Claim{Session: o.session(), Host: o.host}, Cause: cause})
	}
}

// apply opens the session, and ends the node's previous one. Repeating the Open of the current session changes nothing.
func (c *Open) apply(t *Table) Result {
	// The epoch derives from the random request ID, so it is unique even in a table that replaces this one.
	epoch := c.epoch()
	o := t.owners[c.Node]
	if o != nil && o.epoch == epoch {
		return Result{Status: Done, Epoch: epoch}
	}
	if r, ok := t.finished.reasons[c.Request]; ok {
		return deny(r)
	}
	if o == nil && len(t.owners) >= maxOwners {
		return deny(TableFull)
	}
	if o != nil && o.epoch != 0 {
		t.endSession(o, Closed)
	}
	if o = t.owners[c.Node]; o == nil { // otherwise the node has claims that outlive its sessions
		o = &owner{node: c.Node}
		t.owners[c.Node] = o
	}
	o.host, o.epoch, o.length = strings.Clone(c.Host), epoch, c.Length
	t.finished.add(c.Request, Over)
	t.notifySession(SessionOpened, o, 0)
	return Result{Status: Done, Epoch: epoch}
}

// epoch returns the epoch of the session that c opens. It is the same in every table.
func (c *Open) epoch() uint64 { return binary.LittleEndian.Uint64(c.Request[:]) | 1 }

func (c *Close) apply(t *Table) Result {
	o := t.owners[c.Session.Node]
	if o == nil || o.epoch != c.Session.Epoch {
		return deny(NoSession)
	}
	t.endSession(o, c.Cause)
	return Result{Status: Done}
}

// endSession ends o's session and the claims bound to it. It also ends o's queued claims that would outlive the
// session, because nobody would receive their grants.
func (t *Table) endSession(o *owner, cause Cause) {
	session := o.session()
	t.notifySession(SessionEnded, o, cause)
	o.epoch, o.length = 0, 0
	var freed []Scope
	for _, c := range slices.Clone(o.claims) {
		if c.Session == session || !c.Held {
			freed = append(freed, c.Scopes...)
			t.finish(c, cause, "")
		}
	}
	t.dropOwner(o)
	t.promote(freed)
}

func (t *Table) dropOwner(o *owner) {
	if o.epoch == 0 && len(o.claims) == 0 {
		delete(t.owners, o.node)
	}
}

// apply ends the claims, and grants those that waited for them. It spares a claim that is not held under the given
// token, or that was granted before its timeout reached the log.
func (c *End) apply(t *Table) Result {
	var freed []Scope
	r := Result{Status: Done}
	for _, e := range c.Endings {
		k := t.claims[e.Request]
		if k == nil {
			r.Reason = t.finished.reasons[e.Request] // how it ended earlier, if it did
			t.finished.add(e.Request, Over)
			continue
		}
		if e.Token != (Token{}) && (!k.Held || k.Token != e.Token) || c.Cause == TimedOut && k.Held {
			r = deny(NotHeld)
			continue
		}
		freed = append(freed, k.Scopes...)
		t.recordLastVersions(k, e.Left, c.Seen)
		t.finish(k, c.Cause, c.By)
		t.dropOwner(k.owner)
	}
	t.promote(freed)
	return r
}

// recordLastVersions stores the versions that the holder of c reports as it releases scopes. seen is a log index from
// before the holder computed them.
func (t *Table) recordLastVersions(c *claim, left []LastVersion, seen uint64) {
	if !c.Held || c.Mode != Exclusive {
		return
	}
	for _, l := range left {
		if c.excludes(l.Scope) || !anyCovers(c.Scopes, l.Scope) {
			continue
		}
		l.Token = c.Token
		if t.lastVersions.lostSince(l.Scope, seen) {
			l.Version = "" // a lock has ended there since without a report, and may have left a newer version
		}
		t.lastVersions.record(l, within(c.Except, l.Scope), t.index, seen)
	}
}

// within returns those of scopes that overlap s.
func within(scopes []Scope, s Scope) []Scope {
	var out []Scope
	for _, e := range scopes {
		if e.Overlaps(s) {
			out = append(out, e)
		}
	}
	return out
}

// finish removes c from the table. The caller must call promote to grant its scopes to queued claims.
func (t *Table) finish(c *claim, cause Cause, by string) {
	t.tree.remove(c)
	delete(t.claims, c.Request)
	o := c.owner
	if i := slices.Index(o.claims, c); i >= 0 {
		o.claims = slices.Delete(o.claims, i, i+1)
	}
	t.addScopeCount(c, -len(c.Scopes))
	if !c.Held {
		t.waiting--
	}
	// The holder has not reported its versions, so they are recorded as unknown.
	if c.Held && c.Mode == Exclusive && cause != Released {
		for _, s := range c.Scopes {
			t.lastVersions.record(LastVersion{Scope: s, Token: c.Token}, within(c.Except, s), t.index, t.index)
		}
	}
	// A claim that was queued when its session ended is not recorded as finished: it may be requested again in another
	// session or through another node. A late duplicate from the old session is refused with NoSession.
	switch {
	case c.Held && cause == Released:
		t.finished.add(c.Request, Freed)
	case c.Held || cause != Expired && cause != Closed:
		t.finished.add(c.Request, Over)
	}
	t.notify(ClaimEnded, c, cause, by)
}

func (c *Age) apply(t *Table) Result {
	for _, r := range c.Remaining {
		k := t.claims[r.Request]
		if k != nil && k.Held && k.TTL > 0 {
			k.Remaining = min(max(r.TTL, time.Millisecond), k.TTL)
			t.notify(ClaimAged, k, 0, "")
		}
	}
	return Result{Status: Done}
}

// apply changes the TTL of a held claim that has one.
func (c *Extend) apply(t *Table) Result {
	k := t.claims[c.Request]
	if k == nil || !k.Held || k.TTL == 0 {
		return deny(NotHeld)
	}
	k.TTL, k.Remaining = c.TTL, c.TTL
	t.notify(ClaimAged, k, 0, "")
	return Result{Status: Done}
}
