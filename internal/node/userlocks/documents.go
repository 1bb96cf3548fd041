package userlocks

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// A lock on a path follows a rename by its holder. The table cannot rename a claim, and voters of earlier releases must
// be able to apply its log. So the lock gets a further claim on the new name, before peers hear of the rename, and then
// releases the old one (follow.go). The request IDs of its claims begin alike, so that any node finds them by the ID
// that the user was given.

// A family is what the request IDs of one lock have in common.
type family [12]byte

func familyOf(id locking.RequestID) family { return family(id[:]) }

// A claim is one of the table's claims for a lock.
type claim struct {
	id    locking.RequestID
	scope locking.Scope
	token locking.Token
}

// A document is a lock of this node on a path or a directory.
type document struct {
	id     locking.RequestID // that the user was given
	first  locking.Scope     // what the user has locked
	home   string            // its name
	next   string            // its name after a rename that may yet turn out to be an editor's save; "": none
	claims []claim           // held, oldest first
	free   bool              // it is valid without a session
	sole   bool              // it is known to be exclusive
	stays  bool              // a command works at its first name, which it keeps
	until  time.Time         // when it expires, as far as this node knows
	saved  bool              // it has a file: see store.go

	moved     time.Time          // when it was last renamed
	queued    bool               // the rename need not wait: its request has its place in the table, or cannot get one
	stranded  time.Time          // since when it has waited for the voters while peers were connected; zero: it has not
	following bool               // a goroutine runs follow
	interrupt context.CancelFunc // makes that goroutine look again
}

func (d *document) scope(path string) locking.Scope {
	return locking.Scope{Kind: d.first.Kind, Path: path}
}

// name returns the latest name of the document.
func (d *document) name() string {
	if d.next != "" {
		return d.next
	}
	return d.home
}

func (d *document) has(path string) bool {
	return slices.ContainsFunc(d.claims, func(c claim) bool { return c.scope.Path == path })
}

// names returns the names that d needs claims on, the latest first.
func (d *document) names() []string {
	names := []string{d.name(), d.home}
	if d.stays {
		names = append(names, d.first.Path)
	}
	return names
}

// missing returns a name that d has no claim on yet.
func (d *document) missing() (name string, ok bool) {
	for _, name := range d.names() {
		if !d.has(name) {
			return name, true
		}
	}
	return "", false
}

// spare returns a claim on a name that d no longer has.
func (d *document) spare() (_ claim, ok bool) {
	for _, c := range d.claims {
		if !slices.Contains(d.names(), c.scope.Path) {
			return c, true
		}
	}
	return claim{}, false
}

// waits reports whether peers must not hear of its latest names yet.
func (d *document) waits() bool {
	_, missing := d.missing()
	return missing && !d.queued
}

// scopes returns all that it has locked, or is about to.
func (d *document) scopes() (scopes []locking.Scope) {
	for _, name := range d.names() {
		scopes = append(scopes, d.scope(name))
	}
	for _, c := range d.claims {
		scopes = append(scopes, c.scope)
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	return slices.Compact(scopes)
}

// after returns the names that d has after a rename. If the document itself was renamed, from any name that it has had
// lately, that may be an editor's save. The rename of a directory above it is none.
func (d *document) after(from, to string) (home, next string) {
	home, next = d.home, d.next
	moved := folder.Below(from)
	if slices.Contains(d.scopes(), d.scope(from)) {
		next = to
	} else {
		if moved(home) {
			home = to + home[len(from):]
		}
		if moved(next) {
			next = to + next[len(from):]
		}
	}
	if next == home {
		next = ""
	}
	return home, next
}

// documents has the locks of this node on paths. It is safe for concurrent use. The replica's loop takes its mutex, so
// nothing that holds the mutex waits for the loop.
type documents struct {
	l     *Locker
	begun time.Time

	mu      sync.Mutex
	all     map[family]*document
	changes chan struct{} // closed at the next change; nil: nobody waits for that
}

func newDocuments(l *Locker) *documents {
	ds := &documents{l: l, begun: time.Now().Truncate(time.Millisecond), all: make(map[family]*document)}
	if l.files != nil {
		l.files.OnRename(ds.rename)
		ds.load()
	}
	return ds
}

// add records a lock that was granted.
func (ds *documents) add(q control.LockRequest, held *lockservice.Lock, until time.Time) {
	s := scopeOf(q.Resource)
	if ds.l.files == nil || s.Kind == locking.Name {
		return
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d := ds.all[familyOf(held.ID)]
	if d == nil {
		d = &document{home: s.Path, claims: []claim{{held.ID, s, held.Grant.Token}}, free: !q.Session}
		d.sole = !q.Shared && q.Permits == 0
		ds.all[familyOf(held.ID)] = d
	}
	d.id, d.first, d.stays, d.until = held.ID, s, q.Batch, until
	ds.changed(d)
}

// changed tells the replica and all who wait of a change of d, and saves it. The caller holds the mutex.
func (ds *documents) changed(d *document) {
	var lock replica.OwnLock
	if ds.lists(d) {
		lock = replica.OwnLock{Scopes: d.scopes(), Token: d.claims[len(d.claims)-1].token, Free: d.free, Waits: d.waits()}
	}
	ds.save(d)
	if d.saved && d.sole {
		lock.Until = d.until
		for _, c := range d.claims {
			lock.CheckedOut = append(lock.CheckedOut, c.scope)
		}
	}
	ds.l.files.SetOwnLock(keyOf(d.id), lock)
	if ds.changes != nil {
		close(ds.changes)
		ds.changes = nil
	}
}

// keyOf returns the same ID for all claims of a lock.
func keyOf(id locking.RequestID) (key locking.RequestID) {
	copy(key[:], id[:len(family{})])
	return key
}

// lists reports whether the lock of d is still held. The caller holds the mutex.
func (ds *documents) lists(d *document) bool { return ds.all[familyOf(d.id)] == d }

// with calls f under the mutex, if a request belongs to a document.
func (ds *documents) with(id locking.RequestID, f func(*document)) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.all[familyOf(id)]; d != nil {
		f(d)
	}
}

// remove forgets a lock, and returns its claims, which the caller has to end.
func (ds *documents) remove(id locking.RequestID) (claims []claim) {
	ds.with(id, func(d *document) {
		delete(ds.all, familyOf(id))
		if claims = d.claims; d.interrupt != nil {
			d.interrupt()
		}
		ds.changed(d)
	})
	return claims
}

// abandon forgets a lock of which one claim has ended, and releases the others.
func (ds *documents) abandon(id locking.RequestID) {
	claims := ds.remove(id)
	for _, c := range claims {
		if len(claims) > 1 {
			_ = ds.l.lockService.Unlock(c.id, []locking.Scope{c.scope}) // otherwise its TTL ends it
		}
	}
}

// original returns the ID that the user was given for the lock that a request belongs to.
func (ds *documents) original(id locking.RequestID) locking.RequestID {
	ds.with(id, func(d *document) { id = d.id })
	return id
}

// scopes returns all that a lock has locked, or is about to.
func (ds *documents) scopes(id locking.RequestID) (scopes []locking.Scope) {
	ds.with(id, func(d *document) { scopes = d.scopes() })
	return scopes
}

// requests returns the IDs of a lock's claims.
func (ds *documents) requests(id locking.RequestID) []locking.RequestID {
	ids := []locking.RequestID{id}
	ds.with(id, func(d *document) {
		ids = ids[:0]
		for _, c := range d.claims {
			ids = append(ids, c.id)
		}
	})
	return ids
}

// renew is lockservice.Renew for all claims of a lock.
func (ds *documents) renew(ctx context.Context, id locking.RequestID, ttl time.Duration) error {
	until := time.Now().Add(ttl)
	ds.with(id, func(d *document) {
		if d.saved && until.Before(d.until) { // the table may shorten it, and its answer get lost
			d.until = until
			ds.changed(d)
		}
	})
	var done []locking.RequestID
	for {
		left := slices.DeleteFunc(ds.requests(id), func(r locking.RequestID) bool { return slices.Contains(done, r) })
		if len(left) == 0 {
			ds.setExpiry(id, until)
			return nil
		}
		err := ds.l.lockService.Renew(ctx, left[0], ttl)
		oldName := errors.Is(err, lockservice.ErrLost) && !slices.Contains(ds.requests(id), left[0]) // released meanwhile
		if err != nil && !oldName {
			return err
		}
		done = append(done, left[0])
	}
}

func (ds *documents) setExpiry(id locking.RequestID, until time.Time) {
	ds.with(id, func(d *document) {
		d.until = until
		ds.changed(d)
	})
}

// renamed returns a lock with the name that it has now.
func (ds *documents) renamed(lock control.Lock, id locking.RequestID) control.Lock {
	ds.with(id, func(d *document) { lock = d.describe(lock, d.name()) })
	return lock
}

// describe returns a lock with the name of one of its claims.
func (ds *documents) describe(lock control.Lock, c *locking.Claim) control.Lock {
	ds.with(c.Request, func(d *document) { lock = d.describe(lock, c.Scopes[0].Path) })
	return lock
}

func (d *document) describe(lock control.Lock, name string) control.Lock {
	if lock.ID, lock.Resource.Path = hex.EncodeToString(d.id[:]), name; name != d.first.Path {
		lock.RenamedFrom = d.first.Path
	}
	return lock
}

// withNewNames returns s, and the names of the locks that were taken on its path and have been renamed since. If no
// lock has that name, it may just have been renamed to it, so this first waits until the locks have followed.
func (ds *documents) withNewNames(ctx context.Context, s locking.Scope) []locking.Scope {
	named := func(d *document) bool { return d.name() == s.Path && !d.waits() }
	if s.Kind != locking.Name && ds.any(nil) && !ds.any(named) {
		ctx, cancel := context.WithTimeout(ctx, followTimeout)
		defer cancel()
		_ = ds.l.files.AwaitFound(ctx) // otherwise the list has the old names
		ds.awaitFollowed(ctx, s.Path)
	}
	scopes := []locking.Scope{s}
	ds.any(func(d *document) bool {
		if now := d.scope(d.name()); s.Kind != locking.Name && d.first.Path == s.Path && !slices.ContainsFunc(scopes, now.Overlaps) {
			scopes = append(scopes, now)
		}
		return false
	})
	return scopes
}

// any reports whether match, which may be nil, is true for a document.
func (ds *documents) any(match func(*document) bool) bool {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return ds.anyLocked(match)
}

func (ds *documents) anyLocked(match func(*document) bool) bool {
	for _, d := range ds.all {
		if match == nil || match(d) {
			return true
		}
	}
	return false
}

// awaitFollowed returns when no lock waits for a new name at or below path, unless locks are unavailable.
func (ds *documents) awaitFollowed(ctx context.Context, path string) {
	for {
		ds.mu.Lock()
		waits := ds.anyLocked(func(d *document) bool { return d.waits() && folder.Below(path)(d.name()) })
		if waits && ds.changes == nil {
			ds.changes = make(chan struct{})
		}
		changes := ds.changes
		ds.mu.Unlock()
		if !waits || !ds.l.lockService.Guaranteed() {
			return
		}
		select {
		case <-changes:
		case <-ctx.Done():
			return
		}
	}
}
