package userlocks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"resonate/internal/control"
	"resonate/internal/control/locktest"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

func TestMain(m *testing.M) {
	level.Parallel(6)
	goleak.VerifyTestMain(m)
}

// newTestLocker runs a lock service, and returns its locks.
func newTestLocker(t *testing.T, number byte) *Locker {
	t.Helper()
	id := locking.NodeID{number}
	d, err := lockservice.Open(lockservice.Config{Dir: t.TempDir(), Node: id, Host: "here", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	l := &Locker{
		lockService: d, self: id, host: func() string { return "here" }, log: slog.New(slog.DiscardHandler), members: func() map[merkle.NodeID]members.Member { return nil },
		note: func(*locking.Claim, string) {}, own: make(map[locking.RequestID]*ownLock),
	}
	l.documents = newDocuments(l)
	return l
}

// ready waits until locks are granted.
func (l *Locker) ready(t *testing.T, leader locking.NodeID) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		if s := l.lockService.Status(); s.Guaranteed && (s.Leads == leader || leader == (locking.NodeID{}) && s.Leads != leader) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("no locks within a minute: %+v", l.lockService.Status())
		}
	}
}

// TestRequestThatIsOver asks for the words of a refusal: of a request ID only where the script has given one.
func TestRequestThatIsOver(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{"": "n: the lock was granted while this node was unreachable", "given": `the lock of request ID "given" was released or has expired`} {
		q := control.LockRequest{Resource: control.Resource{Name: "n"}, RequestID: id}
		err := new(Locker).explain(t.Context(), q, &lockservice.RefusedError{Reason: locking.Over})
		if !errors.Is(err, control.ErrNotHeld) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("request ID %q: got %v, want %s", id, err, want)
		}
	}
}

// TestLockOfOurs requests locks on paths that are never synced.
func TestLockOfOurs(t *testing.T) {
	t.Parallel()
	for _, path := range []string{".resonate", ".resonate/history"} {
		q := control.LockRequest{Resource: control.Resource{Path: path}, TTL: time.Minute}
		if _, err := new(Locker).Lock(t.Context(), q); !errors.Is(err, control.ErrBadArgument) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}

// TestTimeOfALockThatWasWaitedFor has a lock be waited for longer than it then lasts. It ends when it was said to end,
// or a little later.
func TestTimeOfALockThatWasWaitedFor(t *testing.T) {
	t.Parallel()
	leader, client := leaderAndClient(t)
	for name, l := range map[string]*Locker{"leader": leader, "client": client} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := control.LockRequest{Resource: control.Resource{Name: name}, TTL: 2 * time.Second, Wait: time.Minute}
			if _, err := leader.Lock(t.Context(), q); err != nil {
				t.Fatal(err)
			}
			q.TTL = time.Second
			lock, err := l.Lock(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			if left := time.Until(*lock.Expires); left <= 0 {
				t.Errorf("%s: granted now, it is said to have ended %v ago", name, -left)
			}
			if err := l.Watch(t.Context(), lock.ID); !errors.Is(err, control.ErrNotHeld) {
				t.Errorf("%s: got %v, want its end", name, err)
			}
			if early := time.Until(*lock.Expires); early > 100*time.Millisecond {
				t.Errorf("%s: it has ended %v before the time that was said", name, early)
			}
		})
	}
}

// TestLockOfManyDays has a lock that ends with its node be asked for longer than the table grants one at once: it is
// held as long as it is said to be.
func TestLockOfManyDays(t *testing.T) {
	t.Parallel()
	leader, client := leaderAndClient(t)
	for name, l := range map[string]*Locker{"leader": leader, "client": client} {
		const ttl = 7 * 24 * time.Hour
		lock, err := l.Lock(t.Context(), control.LockRequest{Resource: control.Resource{Name: name}, TTL: ttl, Session: true})
		if err != nil {
			t.Fatal(err)
		}
		claims, err := leader.lockService.Claims(t.Context(), scopeOf(lock.Resource))
		if err != nil || len(claims) != 1 || claims[0].Remaining != ttl || time.Until(*lock.Expires) < ttl-time.Minute {
			t.Errorf("%s: reported that it is held until %v; the table has %+v, %v", name, lock.Expires, claims, err)
		}
	}
}

// TestDelegationHasNoTimes has a delegation be listed, held and waited for: the table does not know since when, and so
// not until when.
func TestDelegationHasNoTimes(t *testing.T) {
	t.Parallel()
	for state, held := range map[string]bool{"held": true, "waiting": false} {
		lock := (&Locker{documents: new(documents)}).lockOf(locking.Claim{Delegation: true, Held: held, Wait: time.Hour})
		if lock.State != state || !lock.Since.IsZero() || lock.Expires != nil {
			t.Errorf("%s: got %+v", state, lock)
		}
	}
}

func TestLocksOfOneNode(t *testing.T) {
	t.Parallel()
	l := newTestLocker(t, 1)
	l.ready(t, l.self)
	locktest.Test(t, func(*testing.T) control.Locker { return l })
}

// TestLocksOfAClient has a node that does not lead keep the same contract.
func TestLocksOfAClient(t *testing.T) {
	t.Parallel()
	_, client := leaderAndClient(t)
	locktest.Test(t, func(*testing.T) control.Locker { return client })
}

// TestLocksOfAnyNode has two nodes keep the contract together, of which the one is asked and then the other.
func TestLocksOfAnyNode(t *testing.T) {
	t.Parallel()
	leader, client := leaderAndClient(t)
	locktest.Test(t, func(*testing.T) control.Locker { return &anyNode{nodes: [2]*Locker{client, leader}} })
}

// anyNode has one of two nodes answer, and then the other.
type anyNode struct {
	nodes [2]*Locker
	calls atomic.Int32
}

func (a *anyNode) next() *Locker { return a.nodes[a.calls.Add(1)%2] }

func (a *anyNode) Lock(ctx context.Context, q control.LockRequest) (control.Lock, error) {
	l, err := a.next().Lock(ctx, q)
	l.Mine = err == nil
	return l, err
}

func (a *anyNode) Renew(ctx context.Context, id string, ttl time.Duration) (control.Lock, error) {
	return a.next().Renew(ctx, id, ttl)
}

func (a *anyNode) Unlock(ctx context.Context, id string) error { return a.next().Unlock(ctx, id) }

func (a *anyNode) Settle(ctx context.Context, id string, stays bool) error {
	return a.next().Settle(ctx, id, stays)
}

func (a *anyNode) Force(ctx context.Context, r control.Resource, why string) ([]control.Lock, error) {
	return a.next().Force(ctx, r, why)
}

// Both nodes watch the lock. Only the one that requested it reports how it ended.
func (a *anyNode) Watch(ctx context.Context, id string) error {
	other := make(chan error, 1)
	go func() { other <- a.nodes[0].Watch(ctx, id) }()
	err := a.nodes[1].Watch(ctx, id)
	return both{err, <-other}
}

// both is an error that is another where both of two are.
type both [2]error

func (b both) Error() string        { return fmt.Sprintf("%v; %v", b[0], b[1]) }
func (b both) Is(target error) bool { return errors.Is(b[0], target) && errors.Is(b[1], target) }

// Locks takes all for its own: they were asked for through one of the two.
func (a *anyNode) Locks(ctx context.Context, r control.Resource) ([]control.Lock, error) {
	list, err := a.next().Locks(ctx, r)
	for i := range list {
		list[i].Mine = true
	}
	return list, err
}

func (a *anyNode) Cached(ctx context.Context, path string, times int) ([]time.Duration, error) {
	return a.next().Cached(ctx, path, times)
}

func (a *anyNode) Quorum(ctx context.Context) (control.Quorum, error) { return a.next().Quorum(ctx) }
func (a *anyNode) TakeOver(ctx context.Context) (control.Quorum, error) {
	return a.next().TakeOver(ctx)
}

// leaderAndClient are two nodes with one table.
func leaderAndClient(t *testing.T) (leader, client *Locker) {
	t.Helper()
	a, b := newTestLocker(t, 1), newTestLocker(t, 2)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	to := func(from, to *Locker) lockservice.Opener {
		return func(_ context.Context, kind lockservice.Kind) (io.ReadWriteCloser, error) {
			local, remote := net.Pipe()
			wg.Go(func() {
				if to.lockService.Accept(ctx, from.self, kind, remote) != nil {
					remote.Close()
				}
			})
			context.AfterFunc(ctx, func() { local.Close(); remote.Close() })
			return local, nil
		}
	}
	wg.Go(func() { a.lockService.ServePeer(ctx, b.self, to(a, b)) })
	wg.Go(func() { b.lockService.ServePeer(ctx, a.self, to(b, a)) })
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		x, y := a.lockService.Status(), b.lockService.Status()
		if x.Table == y.Table && x.Leads == y.Leads && x.Guaranteed && y.Guaranteed && x.Leads != (locking.NodeID{}) {
			if x.Leads == a.self {
				return a, b
			}
			return b, a
		}
		if time.Now().After(end) {
			t.Fatalf("no table in common within a minute: %+v, %+v", x, y)
		}
	}
}

// TestWithoutLocks checks that a node reports what happens to changes while locks are unavailable.
func TestWithoutLocks(t *testing.T) {
	d, err := lockservice.Open(lockservice.Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for holds, want := range map[bool]string{false: "changes still sync, without locks", true: "local changes wait"} {
		l := &Locker{lockService: d, members: func() map[merkle.NodeID]members.Member { return nil }, readOnly: holds}
		if q, err := l.Quorum(t.Context()); err != nil || !strings.Contains(q.Line, want) {
			t.Errorf("changes wait: %v: got %q, %v", holds, q.Line, err)
		}
	}
}
