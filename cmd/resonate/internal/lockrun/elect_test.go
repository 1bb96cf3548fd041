package lockrun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
)

// refusals is a Locker that fails with each of these in turn, and then grants.
type refusals struct {
	control.Locker
	left []error
}

func (r *refusals) Lock(context.Context, control.LockRequest) (control.Lock, error) {
	if len(r.left) == 0 {
		return control.Lock{ID: "granted"}, nil
	}
	err := r.left[0]
	r.left = r.left[1:]
	return control.Lock{}, err
}

// A standby keeps waiting across a restart of its daemon, whatever error that causes.
func TestTurnOutlivesDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported bytes.Buffer
		r := &refusals{left: []error{
			errors.New("ask the daemon at s: EOF"), errors.New("context canceled"), fmt.Errorf("%w: this node is ending", control.ErrNoLocks),
			control.ErrNoDaemon, fmt.Errorf("its turn came while nothing was heard of this node: %w", control.ErrNotHeld),
		}}
		g := &Guard{Err: &reported, locker: r}
		held, err := awaitTurn(t.Context(), g, control.LockRequest{Resource: control.Resource{Name: "x"}, TTL: time.Minute})
		if err != nil || held.ID != "granted" {
			t.Errorf("got %q, %v; want the lock in the end; reported:\n%s", held.ID, err, &reported)
		}
	})
}

// An invalid request is reported, and not retried.
func TestTurnOfBadRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := fmt.Errorf("ttl: %w", control.ErrBadArgument)
		g := &Guard{Err: new(bytes.Buffer), locker: &refusals{left: []error{bad}}}
		if _, err := awaitTurn(t.Context(), g, control.LockRequest{TTL: time.Minute}); !errors.Is(err, bad) {
			t.Errorf("got %v, want %v", err, bad)
		}
	})
}

// oneLock is a Locker that lists one lock.
type oneLock struct {
	control.Locker
	lock     control.Lock
	released bool
}

func (o *oneLock) Locks(context.Context, control.Resource) ([]control.Lock, error) {
	return []control.Lock{o.lock}, nil
}

func (o *oneLock) Unlock(context.Context, string) error {
	o.released = true
	return nil
}

// A new leader restarts the TTL of a finished run, which must not cost the next run.
func TestWhichRunsAreOutdated(t *testing.T) {
	for _, row := range []struct {
		name, why string
		age, ttl  time.Duration
		want      bool
	}{
		{"finished, and its time is over", "runs once in 50s: backup", time.Minute, 49 * time.Second, true},
		{"finished, and still counts", "runs once in 1h0m0s: backup", time.Minute, 59 * time.Minute, false},
		{"still running", "runs once in 50s: backup", time.Hour, TTL, false},
		{"its TTL is unknown", "runs once in 50s: backup", time.Hour, 0, false},
		{"another kind of lock", "50s: maintenance", time.Hour, 10 * time.Second, false},
	} {
		l := &oneLock{lock: control.Lock{State: "held", Why: row.why, Since: time.Now().Add(-row.age), TTLSeconds: row.ttl.Seconds()}}
		if err := (&Guard{locker: l}).releaseOutdated(t.Context(), control.Resource{Name: "x"}); err != nil || l.released != row.want {
			t.Errorf("%s: released: %v, %v; want %v", row.name, l.released, err, row.want)
		}
	}
}
