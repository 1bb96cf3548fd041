package userlocks

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/timers"
)

const (
	// saveTime is how long a lock keeps its old name after a rename. If a file has that name again by then, the rename
	// was a part of an editor's save, and the lock stays.
	saveTime = time.Second
	// followTimeout is how long a rename waits while its lock is queued for the new name. Later requests queue behind
	// that one, so no other node gets the name first.
	followTimeout = recallWait
	followWait    = time.Minute            // how long a lock is queued for its new name
	followRetry   = 100 * time.Millisecond // the interval at which it checks whether locks are available
)

// backupSuffixes mark the name of a backup. A lock keeps both names then, however long the save takes.
var backupSuffixes = []string{"~", ".bak", ".old", ".orig", ".tmp"}

// Renamed makes the locks at and below from follow a rename in a mount. It returns when they have, so that another node
// cannot get the new name once the program has been answered.
func (l *Locker) Renamed(ctx context.Context, from, to string) {
	if l.documents.any(nil) {
		ctx, cancel := context.WithTimeout(ctx, followTimeout)
		defer cancel()
		l.documents.rename(from, to)
		l.documents.awaitFollowed(ctx, to)
	}
}

// rename notes a rename, and starts to move the locks at and below from. It does not wait.
func (ds *documents) rename(from, to string) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	var moved []*document
	for _, d := range ds.all {
		if home, next := d.after(from, to); home != d.home || next != d.next {
			moved = append(moved, d)
		}
	}
	for _, d := range moved {
		home, next := d.after(from, to)
		// This node's other lock would block the request, and protects the new name anyway.
		covers := func(o *document) bool {
			return o.scope(o.name()).Covers(d.scope(cmp.Or(next, home))) && !slices.Contains(moved, o)
		}
		if !ds.anyLocked(covers) {
			d.home, d.next, d.moved, d.queued = home, next, time.Now(), false
			ds.changed(d)
			ds.wake(d)
		}
	}
}

// wake makes a goroutine bring the claims of d in line with its names. The caller holds the mutex.
func (ds *documents) wake(d *document) {
	if d.interrupt != nil {
		d.interrupt()
	}
	if !d.following {
		d.following = true
		go ds.follow(d) // ends with the node at the latest
	}
}

// follow locks the new name of d, decides which name it keeps, and releases the other.
func (ds *documents) follow(d *document) {
	for {
		ctx, cancel := context.WithCancel(context.Background())
		ds.mu.Lock()
		state, undecided := *d, d.next != "" && !d.stays
		name, lacks := d.missing()
		old, hasOld := d.spare()
		d.following = ds.lists(d) && !ds.l.lockService.Ends() && (undecided || lacks || hasOld)
		d.interrupt = cancel
		goesOn := d.following
		ds.mu.Unlock()
		switch {
		case !goesOn:
			cancel()
			return
		case undecided && time.Since(state.moved) >= saveTime && ds.decide(d, &state):
		case lacks:
			ds.lockNewName(ctx, d, &state, name)
		case hasOld:
			ds.releaseOldName(ctx, d, old)
		default:
			_ = timers.Sleep(ctx, saveTime-time.Since(state.moved)%saveTime)
		}
		cancel()
	}
}

// decide settles on one of the two names of d, whose state was as given. It returns false if it has to keep both.
func (ds *documents) decide(d, state *document) bool {
	home, dir := state.home, path.Dir(state.home)
	switch {
	case ds.exists(home):
	case !ds.exists(state.next) && (dir == "." || ds.exists(dir)): // it was deleted by way of another name
	case path.Dir(state.next) == dir && isBackup(state.next) && !isBackup(home):
		return false
	default:
		home = state.next
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d.moved == state.moved {
		d.home, d.next = home, ""
		ds.changed(d)
	}
	return true
}

func isBackup(name string) bool {
	return slices.ContainsFunc(backupSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

func (ds *documents) exists(path string) bool {
	return ds.l.files.Exists(path) || ds.l.files.Elsewhere(path) != nil
}

// lockNewName tries once to get a claim on a name of d, on the terms of the claim that it has.
func (ds *documents) lockNewName(ctx context.Context, d, state *document, name string) {
	locks, last := ds.l.lockService, state.claims[len(state.claims)-1]
	if !locks.Guaranteed() {
		if time.Now().After(state.until) {
			ds.l.lost(state.id, &lockservice.Ended{Cause: locking.Expired})
		}
		ds.noteStranded(d)
		_ = timers.Sleep(ctx, min(max(followRetry, time.Since(state.moved)/10), saveTime))
		return
	}
	old, _, err := locks.Claim(ctx, last.id)
	switch {
	case err != nil:
		_ = timers.Sleep(ctx, followRetry)
		return
	case old == nil:
		ds.l.lost(state.id, &lockservice.Ended{Cause: locking.Expired})
		return
	}
	c, asked := successor(old, state, name), time.Now()
	maxWait := time.AfterFunc(followTimeout, func() { ds.noteQueued(d, state) })
	held, err := locks.Lock(ctx, c)
	maxWait.Stop()
	if err == nil {
		ds.granted(d, state, claim{held.ID, c.Scopes[0], held.Grant.Token}, held.Ended, c.TTL)
		return
	}
	_ = locks.Unlock(c.Request, nil) // it may still be queued, or have been granted
	refused, ok := errors.AsType[*lockservice.RefusedError](err)
	madeWay := ok && refused.Cause == locking.TimedOut && time.Since(asked) < followWait // see locking.Server
	if ok && !madeWay && !endedEarly(refused) {
		ds.l.log.Warn("a lock cannot follow a rename, and stays at the old name", "path", last.scope.Path, "name", name, "cause", err,
			"remedy", "lock the new name when it is free")
		ds.stay(d, state)
	}
	_ = timers.Sleep(ctx, followRetry)
}

// successor returns the request for a new name of d.
func successor(old *locking.Claim, d *document, name string) *locking.Acquire {
	c := &locking.Acquire{
		Request: d.id, Scopes: []locking.Scope{d.scope(name)}, Mode: old.Mode, Permits: old.Permits, Wait: followWait,
		TTL: old.Remaining, Free: d.free, Why: old.Why, Owner: old.Owner,
	}
	binary.BigEndian.PutUint32(c.Request[len(family{}):], rand.Uint32())
	if !d.free { // no other node can have renewed it
		c.TTL = min(time.Until(d.until), locking.MaxTTL)
	}
	c.TTL = max(c.TTL, locking.MinTTL)
	return c
}

// noteQueued lets the rename of d be published, if the table has had its request for a while.
func (ds *documents) noteQueued(d, state *document) {
	guaranteed := ds.l.lockService.Guaranteed() && ds.l.lockService.Unheard() == 0
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if guaranteed && ds.lists(d) && d.moved == state.moved {
		d.queued = true
		ds.changed(d)
	}
}

// noteStranded is called while locks are unavailable. It lets the rename of d be published once this node has had peers
// for followWait. The voters may be lost for good, and files have to sync without them.
func (ds *documents) noteStranded(d *document) {
	alone := ds.l.lockService.Alone()
	ds.mu.Lock()
	defer ds.mu.Unlock()
	switch {
	case alone:
		d.stranded = time.Time{}
	case d.stranded.IsZero():
		d.stranded = time.Now()
	case time.Since(d.stranded) >= followWait && ds.lists(d) && d.waits():
		ds.l.log.Warn("locks are unavailable: a rename is sent before its lock has followed", "name", d.name(),
			"remedy", "see resonate cluster; the lock follows when the voters are reachable")
		d.queued = true
		ds.changed(d)
	}
}

// stay makes d keep a name that it has locked.
func (ds *documents) stay(d, state *document) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.lists(d) && d.moved == state.moved {
		d.home, d.next, d.queued = d.claims[len(d.claims)-1].scope.Path, "", false
		ds.changed(d)
	}
}

// granted adds a claim to d, which was requested for a time when d had the given state.
func (ds *documents) granted(d, state *document, c claim, ended *lockservice.Ended, ttl time.Duration) {
	ds.mu.Lock()
	listed, until := ds.lists(d), d.until
	if listed {
		d.claims, d.queued, d.stranded = append(slices.Clip(d.claims), c), false, time.Time{}
		ds.changed(d)
	}
	ds.mu.Unlock()
	if !listed {
		_ = ds.l.lockService.Unlock(c.id, []locking.Scope{c.scope}) // otherwise its TTL ends it
		return
	}
	go ds.watch(d, c, ended)
	if left := time.Until(until); until != state.until || left > ttl+time.Second { // it was renewed meanwhile, or is long
		_ = ds.l.lockService.Renew(context.Background(), c.id, max(left, locking.MinTTL)) // otherwise watch reports its end
	}
}

// watch ends the lock of d if the claim c is lost. It returns when d no longer has c.
func (ds *documents) watch(d *document, c claim, ended *lockservice.Ended) {
	for {
		ds.mu.Lock()
		id, held := d.id, ds.lists(d) && slices.Contains(d.claims, c)
		ds.changes = cmp.Or(ds.changes, make(chan struct{}))
		changes := ds.changes
		ds.mu.Unlock()
		if !held {
			return
		}
		select {
		case <-ended.Done:
			ds.l.lost(id, ended)
			return
		case <-ds.l.lockService.Done():
			return
		case <-changes:
		}
	}
}

// releaseOldName releases a claim on a name that d no longer has, once the rename is published.
func (ds *documents) releaseOldName(ctx context.Context, d *document, c claim) {
	within, cancel := context.WithTimeout(ctx, publishTime)
	defer cancel()
	_ = ds.l.files.AwaitPublished(within, []locking.Scope{c.scope}) // otherwise the changes ask for their locks
	ds.mu.Lock()
	spare := ds.lists(d) && ctx.Err() == nil
	if spare {
		d.claims = slices.DeleteFunc(slices.Clone(d.claims), func(o claim) bool { return o == c })
		ds.changed(d)
	}
	ds.mu.Unlock()
	if spare {
		_ = ds.l.lockService.Unlock(c.id, []locking.Scope{c.scope}) // otherwise its TTL ends it
	}
}
