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
