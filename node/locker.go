package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"resonate/control"
	"resonate/fusefs"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/members"
	"resonate/merkle"
	"resonate/replica"
)

// A Locker is the cluster's locks as people and scripts see them. It remembers the locks that were asked for through this node, and how
// they ended. It is safe for concurrent use.
type Locker struct {
	desk    *desk.Desk
	self    locking.NodeID
	host    string
	members func() map[merkle.NodeID]members.Member
	log     *slog.Logger
	files   *replica.Replica                   // nil: there are no files that paths are of
	note    func(c *locking.Claim, why string) // is told which lock of another node was ended by force
	holds   bool                               // without locks, changes wait in the folder: -partition readonly

	mu   sync.Mutex
	own  map[locking.RequestID]*ownLock
	over []locking.RequestID // of own: those that have ended, the first first

	mount atomic.Pointer[fusefs.View] // nil: there is none
}

var _ control.Locker = (*Locker)(nil)

// maxOver is how many locks that have ended are remembered.
const maxOver = 4096

// An ownLock is one that was asked for through this node.
type ownLock struct {
	lock  control.Lock
	ended *desk.Ended
	done  chan struct{} // closed when it is over
	err   error         // why: valid then; ErrNotHeld
	freed bool          // by its holder
	heard time.Time     // when somebody last asked something about it

	abandoned time.Time // unless renewed until then, its end is prepared for: letOutInTime
}

// lasts notes the time that a lock has from begun on.
func (o *ownLock) lasts(begun time.Time, ttl time.Duration) {
	expires := begun.Add(ttl)
	o.lock.Expires, o.abandoned = &expires, expires.Add(-min(lastMoments, ttl/3))
}

func newLocker(n *Node) *Locker {
	return &Locker{
		desk: n.desk, self: locking.NodeID(n.replica.Node()), host: n.replica.Name(), members: n.memberMap,
		log: n.o.Folder.Log, files: n.replica, note: n.noteForced,
		holds: n.o.Folder.Partition == replica.ReadOnly, own: make(map[locking.RequestID]*ownLock),
	}
}

// memberMap returns the members.
func (n *Node) memberMap() map[merkle.NodeID]members.Member {
	out := make(map[merkle.NodeID]members.Member)
	for _, m := range n.replica.Members().List() {
		out[merkle.NodeID(m.ID)] = m
	}
	return out
}

// Lock acquires: see control.Locker. Who locks a name that is a path of the folder, too, may have meant that.
func (l *Locker) Lock(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	lock, err := l.take(ctx, q)
	if err == nil && q.Resource.Name != "" && l.files != nil && l.files.StandsAt(q.Resource.Name) {
		lock.Warning = fmt.Sprintf("%s is a path of the folder, too: a lock of a name neither keeps others from changing that nor brings its newest version",
			q.Resource.Name)
	}
	return lock, err
}

// take is Lock, without a warning.
func (l *Locker) take(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	if err := q.Check(); err != nil {
		return control.Lock{}, err
	}
	if q.Resource.Path != "" {
		if err := replica.ScriptPath(q.Resource.Path); err != nil {
			return control.Lock{}, err
		}
	}
	if q.RequestID == "" {
		return l.acquire(ctx, locking.RequestID{}, q)
	}
	id := requestOf(q.RequestID)
	if known, err := l.again(id, q); err != nil {
		return control.Lock{}, err
	} else if known {
		return l.stillHeld(ctx, id)
	}
	type answer struct {
		lock control.Lock
		err  error
	}
	got := make(chan answer, 1)
	go func() { // ends when the wait does, at the latest: who asked may have gone, and asks again
		lock, err := l.acquire(context.WithoutCancel(ctx), id, q)
		got <- answer{lock, err}
	}()
	select {
	case a := <-got:
		return a.lock, a.err
	case <-ctx.Done():
		return control.Lock{}, context.Cause(ctx)
	}
}

// requestOf names a request: the same text is the same request, through whatever node.
func requestOf(text string) (id locking.RequestID) {
	sum := sha256.Sum256([]byte("resonate lock request\n" + text))
	copy(id[:], sum[:])
	return id
}

// again tells whether this node has the lock of that request already; ErrNotHeld, if it has had it.
func (l *Locker) again(id locking.RequestID, q control.LockRequest) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.own[id]
	switch {
	case o == nil:
		return false, nil
	case o.lock.Resource != q.Resource || o.lock.Mode != modeOf(q) || o.lock.Permits != q.Permits:
		return false, fmt.Errorf("request ID %q was for %s, and not for this: %w", q.RequestID, o.lock.Resource, control.ErrBadArgument)
	}
	select {
	case <-o.done:
		return false, fmt.Errorf("the lock of request ID %q is over: %w", q.RequestID, control.ErrNotHeld)
	default:
		return true, nil
	}
}

func modeOf(q control.LockRequest) string {
	switch {
	case q.Shared:
		return "shared"
	case q.Permits > 0:
		return "permit"
	}
	return "exclusive"
}

// recallWait is how long who does not want to wait does so all the same, for what another node only keeps ready.
const recallWait = 3 * time.Second

// acquire asks the cluster, again and again where a wait is longer than the table lets one be. id is zero for a request that nobody else knows.
func (l *Locker) acquire(ctx context.Context, id locking.RequestID, q control.LockRequest) (control.Lock, error) {
	begun := time.Now()
	c := &locking.Acquire{
		Request: id, Scopes: []locking.Scope{scopeOf(q.Resource)}, TTL: q.TTL, Free: !q.Session, Permits: uint32(q.Permits),
		Why: cut(q.Why), Owner: stamped(begun, q.Owner),
	}
	switch {
	case q.Shared:
		c.Mode = locking.Shared
	case q.Permits > 0:
		c.Mode = locking.Permits
	}
	if q.Session {
		c.TTL = min(c.TTL, locking.MaxTTL) // the rest comes by a renewal
	}
	if q.RequestID != "" { // of which a refusal would be remembered
		q.Wait = max(q.Wait, recallWait)
	}
	for left := q.Wait; ; left = q.Wait - time.Since(begun) {
		c.Wait = min(max(left, 0), locking.MaxWait)
		asked := time.Now()
		held, err := l.desk.Lock(ctx, c)
		if err == nil {
			granted, err := l.timed(ctx, q, held, asked)
			if err != nil {
				return control.Lock{}, l.explain(ctx, q, err)
			}
			if q.Session && q.TTL > locking.MaxTTL && l.desk.Renew(ctx, held.ID, q.TTL) != nil {
				q.TTL = locking.MaxTTL
			}
			granted = l.bringNewest(ctx, held, c.Scopes[0], q.TTL, granted)
			if granted, err = l.gather(ctx, q, held, c.Scopes[0], granted); err != nil {
				return control.Lock{}, err
			}
			return l.keep(q, held, begun, granted), nil
		}
		var refused *desk.RefusedError
		if errors.As(err, &refused) && refused.Reason == locking.Elsewhere {
			lock, over, err := l.elsewhere(ctx, id, q, asked)
			if over {
				continue
			}
			return lock, err
		}
		if errors.As(err, &refused) && refused.Reason == locking.Taken && refused.Blocker != nil && refused.Blocker.Delegation && q.Wait < recallWait {
			q.Wait = time.Since(begun) + recallWait // nobody holds it: it is given up when somebody waits for it
			c.Request = locking.RequestID{}
			continue
		}
		if errors.As(err, &refused) && refused.Cause == locking.TimedOut && left > locking.MaxWait && q.RequestID == "" {
			c.Request = locking.RequestID{}
			continue
		}
		return control.Lock{}, l.explain(ctx, q, err)
	}
}

// timed returns from when on the TTL of a lock counts that is had now. Where the request may be one of before this daemon was started, and was granted
// then, nobody here knows how much of it is left: it begins anew.
func (l *Locker) timed(ctx context.Context, q control.LockRequest, held *desk.Lock, asked time.Time) (time.Time, error) {
	now := time.Now()
	if q.RequestID == "" || !held.Grant.Again {
		return timeBegun(asked, now, q.TTL), nil
	}
	err := l.desk.Renew(ctx, held.ID, q.TTL)
	if errors.Is(err, desk.ErrLost) {
		err = &desk.RefusedError{Reason: locking.Over}
	}
	return now, err
}

// timeBegun returns from when on the TTL of a lock counts, of which it is known now that it was granted. From when it was asked for, to be safe;
// but where half of the TTL went by with waiting, it has begun only now: see locking.Holder, which has it begin anew if need be.
func timeBegun(asked, now time.Time, ttl time.Duration) time.Time {
	if now.Sub(asked) > ttl/2 {
		return now
	}
	return asked
}

// keep remembers a lock that was granted. It was asked for when begun, and its TTL counts from granted on.
func (l *Locker) keep(q control.LockRequest, held *desk.Lock, begun, granted time.Time) control.Lock {
	o := &ownLock{ended: held.Ended, done: make(chan struct{}), lock: control.Lock{
		ID: hex.EncodeToString(held.ID[:]), Resource: q.Resource, Mode: modeOf(q), Permits: q.Permits, Token: control.Token(held.Grant.Token),
		Node: merkle.NodeID(l.self).String(), Host: l.host, Mine: true, Owner: q.Owner, Why: q.Why, Since: begun,
		Session: q.Session, State: "held", Undo: q.Undo,
	}}
	o.lasts(granted, q.TTL)
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.own[held.ID]; old != nil {
		o = old
	} else {
		l.own[held.ID] = o
		go l.follow(held.ID, o)
		if q.Batch && !q.Undo && l.files != nil {
			go l.letOutInTime(held.ID, o)
		}
	}
	return o.lock
}

// explain turns an error of the desk into one of the API.
func (l *Locker) explain(ctx context.Context, q control.LockRequest, err error) error {
	var refused *desk.RefusedError
	switch {
	case errors.Is(err, desk.ErrNoLeader):
		return control.ErrNoMajority
	case errors.Is(err, desk.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case !errors.As(err, &refused):
		return err
	case refused.Reason == locking.QueueFull || refused.Reason == locking.TableFull:
		return fmt.Errorf("%w: %v", control.ErrQueueFull, refused.Reason)
	case refused.Reason == locking.Taken || refused.Cause == locking.TimedOut:
		return l.whoHas(ctx, q.Resource, refused.Blocker)
	case (refused.Reason == locking.Over || refused.Reason == locking.Freed) && q.RequestID == "":
		return fmt.Errorf("%s: its turn came while nothing was heard of this node, or somebody has ended the request: %w", q.Resource, control.ErrNotHeld)
	case refused.Reason == locking.Over || refused.Reason == locking.Freed:
		return fmt.Errorf("the lock of request ID %q is over: %w", q.RequestID, control.ErrNotHeld)
	case refused.Reason == locking.Invalid:
		return fmt.Errorf("%w: %w", control.ErrBadArgument, err)
	}
	return fmt.Errorf("%w: %w", control.ErrNoMajority, err)
}

// maxHolders is how many holders a HeldError names.
const maxHolders = 8

func (l *Locker) whoHas(ctx context.Context, r control.Resource, blocker *locking.Claim) error {
	e := &control.HeldError{Resource: r}
	list, err := l.Locks(ctx, r)
	for _, lock := range list {
		switch {
		case lock.State == "waiting":
			e.Waiting++
		case !lock.Delegated && len(e.Holders) < maxHolders: // a delegation is given up when somebody asks
			e.Holders = append(e.Holders, lock)
		}
	}
	if (err != nil || len(e.Holders) == 0) && blocker != nil {
		e.Holders = append(e.Holders, l.lockOf(*blocker))
	}
	return e
}

// Renew gives a lock another TTL: see control.Locker.
func (l *Locker) Renew(ctx context.Context, id string, ttl time.Duration) (control.Lock, error) {
	key, o, err := l.find(id)
	switch {
	case errors.Is(err, control.ErrNotFound):
		return l.renewForeign(ctx, key, ttl, err)
	case err != nil:
		return control.Lock{}, err
	}
	begun := time.Now()
	switch err := l.desk.Renew(ctx, key, ttl); {
	case errors.Is(err, desk.ErrLost):
		l.end(key, false, fmt.Errorf("%s: %w", locking.Expired, control.ErrNotHeld))
		return control.Lock{}, o.err
	case err != nil:
		return control.Lock{}, control.ErrNoMajority
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	o.lasts(begun, ttl)
	return o.lock, nil
}

// find returns a lock of this node that is held; ErrNotHeld or ErrNotFound where there is none.
func (l *Locker) find(id string) (key locking.RequestID, o *ownLock, err error) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != len(key) {
		return key, nil, fmt.Errorf("lock %.64q: %w", id, control.ErrNotFound)
	}
	copy(key[:], b)
	l.mu.Lock()
	defer l.mu.Unlock()
	if o = l.own[key]; o == nil {
		return key, nil, fmt.Errorf("lock %s: %w", id, control.ErrNotFound)
	}
	o.heard = time.Now()
	select {
	case <-o.done:
		return key, o, o.err
	default:
		return key, o, nil
	}
}

// Unlock lets go of a lock: see control.Locker.
func (l *Locker) Unlock(ctx context.Context, id string) error {
	done := make(chan error, 1)
	go func() { done <- l.unlock(context.WithoutCancel(ctx), id) }() // ends with the node, at the latest
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l *Locker) unlock(ctx context.Context, id string) error {
	key, o, err := l.find(id)
	if l.files != nil && (o == nil || o.lock.Undo) { // of a lock of an earlier run, only the files know
		if undoErr := l.files.UndoBatch(ctx, key); undoErr != nil { // nothing, if it was said that it stays
			l.log.Warn("what a command did is not undone in all", "cause", undoErr)
		}
	}
	switch {
	case o != nil && err != nil && o.freed:
		return l.gone(ctx, key)
	case errors.Is(err, control.ErrNotFound):
		return l.unlockForeign(ctx, key, err)
	case err != nil:
		return err
	}
	scope := scopeOf(o.lock.Resource)
	late := l.awaitRead(ctx, scope)
	l.letOut(ctx, key, scope)
	err = l.free(ctx, key, []locking.Scope{scope})
	l.end(key, !errors.Is(err, control.ErrNotHeld), fmt.Errorf("%s: %w", locking.Released, control.ErrNotHeld))
	return cmp.Or(err, late)
}

// free has the table end a claim. ErrNotHeld: it was over before.
func (l *Locker) free(ctx context.Context, key locking.RequestID, scopes []locking.Scope) error {
	switch fate, err := l.desk.Free(ctx, key, scopes); {
	case errors.Is(err, desk.ErrEnded):
		return fmt.Errorf("%w: %w", control.ErrNoLocks, err)
	case err != nil:
		return control.ErrNoMajority
	case fate == locking.Over:
		return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
	}
	return nil
}

// gone waits until the table has no claim of that request any more. ErrNotHeld: it was over before it could be let go.
func (l *Locker) gone(ctx context.Context, key locking.RequestID) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		switch c, fate, err := l.desk.Claim(ctx, key); {
		case err != nil:
			return control.ErrNoMajority
		case c == nil && fate == locking.Over:
			return fmt.Errorf("%v: %w", fate, control.ErrNotHeld)
		case c == nil:
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", control.ErrTimeout, context.Cause(ctx))
		}
	}
}

// Force ends all locks that overlap r: see control.Locker.
func (l *Locker) Force(ctx context.Context, r control.Resource, why string) ([]control.Lock, error) {
	scope := scopeOf(r)
	claims, err := l.desk.Claims(ctx, scope)
	if err != nil {
		return nil, control.ErrNoMajority
	}
	var out []control.Lock
	for _, c := range claims {
		if c.Delegation || !c.Held {
			continue
		}
		if err := l.desk.Force(c, cut(l.host+": "+why)); err != nil {
			return out, err
		}
		out = append(out, l.lockOf(c))
		if err := l.gone(ctx, c.Request); err != nil && !errors.Is(err, control.ErrNotHeld) { // by force, it is over
			return out, err
		}
		if c.Session.Node != l.self {
			l.note(&c, why)
		}
	}
	return out, nil
}

// Locks lists what overlaps r: see control.Locker.
func (l *Locker) Locks(ctx context.Context, r control.Resource) ([]control.Lock, error) {
	scopes := []locking.Scope{{Kind: locking.Tree}, {Kind: locking.Name}} // all paths, and all names
	if r != (control.Resource{}) {
		scopes = []locking.Scope{scopeOf(r)}
	}
	out := append([]control.Lock{}, l.inMount(r)...)
	for _, s := range scopes {
		claims, err := l.desk.Claims(ctx, s)
		if err != nil {
			return nil, control.ErrNoMajority
		}
		waiting := make(map[control.Resource]int)
		for _, c := range claims {
			lock := l.lockOf(c)
			if !c.Held {
				waiting[lock.Resource]++
				lock.Position = waiting[lock.Resource]
			}
			out = append(out, lock)
		}
	}
	slices.SortStableFunc(out, func(a, b control.Lock) int {
		return cmp.Or(strings.Compare(a.Resource.String(), b.Resource.String()), strings.Compare(a.State, b.State))
	})
	return out, nil
}

// lockOf is a claim as people see it.
func (l *Locker) lockOf(c locking.Claim) control.Lock {
	since, owner := unstamped(c.Owner)
	lock := control.Lock{
		ID: hex.EncodeToString(c.Request[:]), Mode: c.Mode.String(), Permits: int(c.Permits), Token: control.Token(c.Token),
		Node: merkle.NodeID(c.Session.Node).String(), Host: c.Host, Mine: c.Session.Node == l.self, Owner: owner, Why: c.Why, Since: since,
		Session: c.Session.Epoch != 0, State: "held", Delegated: c.Delegation,
	}
	if c.Mode == locking.Permits {
		lock.Mode = "permit"
	}
	if len(c.Scopes) > 0 {
		lock.Resource = resourceOf(c.Scopes[0])
	}
	end := since.Add(c.Remaining)
	if !c.Held {
		lock.State, end = "waiting", since.Add(c.Wait)
	}
	if !since.IsZero() && (!c.Held || c.TTL > 0 && time.Now().Before(end)) { // of a delegation it is not known
		lock.Expires = &end
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if o := l.own[c.Request]; o != nil && c.Held {
		return o.lock
	}
	return lock
}

func scopeOf(r control.Resource) locking.Scope {
	switch {
	case r.Name != "":
		return locking.Scope{Kind: locking.Name, Path: r.Name}
	case r.Below:
		return locking.Scope{Kind: locking.Tree, Path: r.Path}
	}
	return locking.Scope{Kind: locking.OnePath, Path: r.Path}
}

func resourceOf(s locking.Scope) control.Resource {
	if s.Kind == locking.Name {
		return control.Resource{Name: s.Path}
	}
	return control.Resource{Path: s.Path, Below: s.Kind == locking.Tree}
}

// cut shortens a text to what the table takes.
func cut(s string) string {
	if len(s) <= locking.MaxText {
		return s
	}
	return strings.ToValidUTF8(s[:locking.MaxText], "")
}

// stamped puts when a lock was asked for before who asks: the table has no clock, and people want to know since when.
func stamped(at time.Time, owner string) string {
	return cut(strconv.FormatInt(at.UnixMilli(), 36) + " " + owner)
}

func unstamped(s string) (time.Time, string) {
	stamp, owner, _ := strings.Cut(s, " ")
	ms, err := strconv.ParseInt(stamp, 36, 64)
	if err != nil {
		return time.Time{}, s
	}
	return time.UnixMilli(ms), owner
}
