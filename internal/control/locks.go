package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Errors of the lock calls. errors.Is works on both sides of the socket.
var (
	// ErrHeldElsewhere means that somebody else holds the lock. The error is a *HeldError, which names the holders.
	ErrHeldElsewhere = errors.New("held elsewhere")
	// ErrNotHeld means that the lock was released or has expired. The error's text says which.
	ErrNotHeld = errors.New("no longer held")
	// ErrNoMajority means that no majority of the voters is reachable. Nothing was granted.
	ErrNoMajority = errors.New("no majority of the voters is reachable")
	// ErrQueueFull means that there are too many waiting requests or held locks.
	ErrQueueFull = errors.New("too many requests are waiting")
	// ErrNoLocks means that this node is a guest, or that its lock service is stopping.
	ErrNoLocks = errors.New("this machine cannot take or list locks")
)

// The limits of a request.
const (
	MinTTL = time.Second
	MaxTTL = 30 * 24 * time.Hour
	// MaxWait is the longest that one request waits.
	MaxWait = 24 * time.Hour
	// MaxPermits is the greatest number of permits.
	MaxPermits = 1024
	// MaxCached is the most repetitions that one call of Cached makes.
	MaxCached = 10_000

	minRequestID = 16 // characters; shorter IDs would collide
	maxRequestID = 128
	maxOwner     = 256  // bytes
	maxWhy       = 1024 // bytes
)

// Locker is a node's API for the cluster's locks. Any node can handle any lock. All methods are safe for concurrent
// use, honour ctx, and may fail with ErrNoMajority, ErrTimeout or ErrNoLocks.
type Locker interface {
	// Lock acquires a lock, waiting in order for up to q.Wait, or fails with a *HeldError. A request with a RequestID
	// is idempotent on any node, and continues after ctx is done. Without one, cancelling ctx withdraws the request,
	// and nothing stays held.
	Lock(ctx context.Context, q LockRequest) (Lock, error)
	// Renew restarts a lock's TTL. ErrNotHeld and ErrNotFound mean that the lock is lost.
	Renew(ctx context.Context, id string, ttl time.Duration) (Lock, error)
	// Unlock releases a lock once the changes made under it are sent; the caller keeps renewing a short lock until
	// then. It is idempotent, and continues after ctx is done. ErrNotHeld means that the lock had expired or was
	// broken, so its holder was fenced. ErrNotFound means that the lock is unknown. ErrTimeout means that it was
	// released before all changes were sent.
	Unlock(ctx context.Context, id string) error
	// Settle keeps or rolls back the changes made under a lock with Undo, and waits for a rollback. ErrNotHeld means
	// that the lock had ended, so they were rolled back.
	Settle(ctx context.Context, id string, stays bool) error
	// Force breaks all locks that overlap r, fences their holders, and returns the locks. why is recorded and shown.
	Force(ctx context.Context, r Resource, why string) ([]Lock, error)
	// Watch blocks until the lock has ended, and then returns ErrNotHeld or ErrNotFound. On the node that requested the
	// lock, the error says how it ended.
	Watch(ctx context.Context, id string) error
	// Locks lists the held and waiting locks that overlap r, or all for the zero Resource. They are sorted by resource,
	// with holders first and then waiters in order.
	Locks(ctx context.Context, r Resource) ([]Lock, error)
	// Cached locks a path under this node's delegation the given number of times, at most MaxCached, and returns each
	// duration. It sends no messages, and stops early if no delegation covers the path.
	Cached(ctx context.Context, path string, times int) ([]time.Duration, error)
	// Quorum returns the state of the voters. A missing majority is not an error.
	Quorum(ctx context.Context) (Quorum, error)
	// TakeOver makes this node the only voter of a new generation. The lost voters are fenced if they return. It
	// fails if [Quorum.CheckTakeOver] does.
	TakeOver(ctx context.Context) (Quorum, error)
}

// A LockRequest asks for a lock.
type LockRequest struct {
	RequestID string // 16 to 128 printable ASCII characters, unique like a UUID; optional, see Lock
	Resource  Resource
	Shared    bool          // a shared lock
	Permits   int           // take one of this many permits; 0: exclusive or shared
	TTL       time.Duration // how long it is held unless it is renewed
	Wait      time.Duration // how long to wait; 0: do not wait
	Batch     bool          // for a path: send the local changes there as one operation, at the release
	Undo      bool          // with Batch: roll them back when the lock ends, unless Settle keeps them
	Session   bool          // it also ends when this node stops, or its session expires
	Owner     string        // the user or program
	Why       string        // shown to anyone whom the lock blocks
}

// Lock is a lock that is held or waited for.
type Lock struct {
	ID        string     `json:"id"`
	Resource  Resource   `json:"resource"`
	Mode      string     `json:"mode"`              // "exclusive", "shared", "permit"
	Permits   int        `json:"permits,omitempty"` // the total number of permits
	Token     Token      `json:"token"`             // zero while it waits
	Node      string     `json:"node"`              // the ID of the node that requested it
	Host      string     `json:"host"`              // name of that machine
	Mine      bool       `json:"mine"`              // it was requested through this node
	Owner     string     `json:"owner,omitempty"`
	Program   string     `json:"program,omitempty"` // for a lock by flock or fcntl in a mount: the name and ID of the process
	User      string     `json:"user,omitempty"`    // and who runs it
	Why       string     `json:"why,omitempty"`
	Since     time.Time  `json:"since,omitzero"`    // held or waiting since; zero for a delegation
	Expires   *time.Time `json:"expires,omitempty"` // the end of its TTL or its wait; nil: never
	Session   bool       `json:"session"`
	State     string     `json:"state"`               // "held", "waiting"
	Position  int        `json:"position,omitempty"`  // in the queue; 1 is next
	Delegated bool       `json:"delegated,omitempty"` // cached by the node, and released on request
	Overdue   bool       `json:"overdue,omitempty"`   // it is Delegated, but its node does not release it
	Undo      bool       `json:"undo,omitempty"`      // see LockRequest
	Warning   string     `json:"warning,omitempty"`   // for a new lock: a likely mistake in the request

	TTLSeconds  float64 `json:"ttl_seconds,omitempty"`  // in a list: the TTL of its last renewal
	RenamedFrom string  `json:"renamed_from,omitempty"` // on the holder's node: the path that was locked, if it has another name now
}

// HeldError names the holders of a requested lock. It matches ErrHeldElsewhere.
type HeldError struct {
	Resource Resource
	Holders  []Lock // the overlapping locks, truncated
	Waiting  int    // how many wait for it
}

func (e *HeldError) Error() string {
	if len(e.Holders) == 0 {
		return fmt.Sprintf("%s is held", e.Resource)
	}
	h := e.Holders[0]
	text := fmt.Sprintf("%s is held by %s on %s", e.Resource, cmp.Or(h.Owner, h.Node), h.Host)
	if !h.Since.IsZero() {
		text += " since " + h.Since.UTC().Format(time.RFC3339)
	}
	return text
}

// Is implements errors.Is.
func (e *HeldError) Is(target error) bool { return target == ErrHeldElsewhere }

// Quorum is the state of the voters.
type Quorum struct {
	Line       string  `json:"line"`     // for users: whether locks are available, and if not what to do
	Majority   bool    `json:"majority"` // locks are available
	Leader     string  `json:"leader"`   // the node's own name, which is the same on all nodes; "": none
	Generation uint64  `json:"generation"`
	Voters     []Voter `json:"voters"`
	Held       int     `json:"held"` // without delegations
	Waiting    int     `json:"waiting"`
	// NeedsTakeOver means that too many voters were removed from the members: the remaining ones have no locks until
	// one of them takes over.
	NeedsTakeOver bool `json:"needs_take_over,omitempty"`
	// Outdated names the members that are refused because their resonate is too old. Any of them may vote.
	Outdated []string `json:"outdated,omitempty"`
	// CheckOuts has, without a Majority, the check-outs that were held when locks were last available.
	CheckOuts []Lock `json:"check_outs,omitempty"`
}

// CheckTakeOver returns an error while members are refused for their age. They may still have a majority among
// themselves, so locks would be granted twice.
func (q Quorum) CheckTakeOver() error {
	if len(q.Outdated) == 0 {
		return nil
	}
	return fmt.Errorf("resonate is too old on %s, which may still grant locks: upgrade resonate there and restart it",
		strings.Join(q.Outdated, ", "))
}

// Voter is a node that runs the lock service.
type Voter struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Self      bool   `json:"self"`
	Leader    bool   `json:"leader"`
	Connected bool   `json:"connected"`          // true for this node
	Witness   bool   `json:"witness"`            // it has no folder
	Outdated  bool   `json:"outdated,omitempty"` // as in Peer
}

// Check validates a request. Its errors wrap ErrBadArgument.
func (q LockRequest) Check() error {
	if err := q.Resource.Check(); err != nil {
		return err
	}
	bad := func(format string, args ...any) error {
		return fmt.Errorf(format+": %w", append(args, ErrBadArgument)...)
	}
	switch {
	case q.Permits < 0 || q.Permits > MaxPermits:
		return bad("%d permits: want at most %d", q.Permits, MaxPermits)
	case q.Permits > 0 && q.Shared:
		return bad("a lock cannot both be shared and have permits")
	case q.Batch && (q.Resource.Name != "" || q.Shared || q.Permits > 0):
		return bad("a batch needs an exclusive lock on a path")
	case q.Undo && !q.Batch:
		return bad("only a batch can be undone")
	case q.Wait < 0 || q.Wait > MaxWait:
		return bad("wait of %v: want at most %v", q.Wait, MaxWait)
	case len(q.Owner) > maxOwner || !utf8.ValidString(q.Owner):
		return bad("owner: want text of at most %d bytes", maxOwner)
	case len(q.Why) > maxWhy || !utf8.ValidString(q.Why):
		return bad("why: want text of at most %d bytes", maxWhy)
	case q.RequestID != "" && !validRequestID(q.RequestID):
		return bad("request ID: want a unique string of %d to %d printable ASCII characters", minRequestID, maxRequestID)
	}
	return checkTTL(q.TTL, MaxTTL)
}

// errTTL has its own code in the HTTP API.
var errTTL = fmt.Errorf("out of bounds: %w", ErrBadArgument)

func checkTTL(ttl, most time.Duration) error {
	if ttl < MinTTL || ttl > most {
		return fmt.Errorf("ttl of %v: want %v to %v: %w", ttl, MinTTL, most, errTTL)
	}
	return nil
}

func validRequestID(id string) bool {
	return len(id) >= minRequestID && len(id) <= maxRequestID && !strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' })
}

// undoTimeout limits the release of a lock whose client has gone.
const undoTimeout = 5 * time.Second

// grant acquires a lock, and releases it again if the caller has gone and cannot retry. confirms means that the caller
// confirms the response explicitly.
func grant(ctx context.Context, l Locker, q LockRequest, confirms bool) (Lock, error) {
	if err := q.Check(); err != nil {
		return Lock{}, err
	}
	lock, err := l.Lock(ctx, q)
	if err != nil || q.RequestID != "" {
		return lock, err
	}
	revoke := func() error {
		undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		return l.Unlock(undo, lock.ID)
	}
	if ctx.Err() == nil && clientOf(ctx).trackGrant(confirms, func() { _ = revoke() }) { // on failure, the lock expires
		return lock, nil
	}
	return Lock{}, errors.Join(cmp.Or(ctx.Err(), context.Canceled), revoke())
}

// noLocks is the Locker of a node that has none.
type noLocks struct{}

var _ Locker = noLocks{}

func (noLocks) Lock(context.Context, LockRequest) (Lock, error)            { return Lock{}, ErrNoLocks }
func (noLocks) Renew(context.Context, string, time.Duration) (Lock, error) { return Lock{}, ErrNoLocks }
func (noLocks) Unlock(context.Context, string) error                       { return ErrNoLocks }
func (noLocks) Force(context.Context, Resource, string) ([]Lock, error)    { return nil, ErrNoLocks }
func (noLocks) Settle(context.Context, string, bool) error                 { return ErrNoLocks }
func (noLocks) Watch(context.Context, string) error                        { return ErrNoLocks }
func (noLocks) Locks(context.Context, Resource) ([]Lock, error)            { return nil, ErrNoLocks }
func (noLocks) Cached(context.Context, string, int) ([]time.Duration, error) {
	return nil, ErrNoLocks
}
func (noLocks) Quorum(context.Context) (Quorum, error)   { return Quorum{}, ErrNoLocks }
func (noLocks) TakeOver(context.Context) (Quorum, error) { return Quorum{}, ErrNoLocks }
