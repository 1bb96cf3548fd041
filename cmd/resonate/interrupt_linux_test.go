package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

var interruptions = flag.Int("interruptions", 10, "how often TestInterruptedAtTheGrant ends a command that waits for a lock")

// TestInterruptedAtTheGrant ends resonate lock and resonate elect within milliseconds of the grant that they wait for.
// Unless the command has said that it has the lock, that is free again, and not after its hour.
func TestInterruptedAtTheGrant(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Parallel()
	nodes := startLockers(t, 3, 3)
	var longest time.Duration
	for i := range *interruptions {
		holder, name := nodes[i%3], control.Resource{Name: fmt.Sprint("x", i)}
		held, err := holder.client.Lock(t.Context(), control.LockRequest{Resource: name, TTL: time.Hour, Wait: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		args, signal := []string{"lock", "-name", name.Name, "-wait", "5m"}, syscall.SIGINT
		if i%2 == 1 {
			args, signal = []string{"elect", name.Name, "-ttl", "1h", "--", "sleep", "3600"}, syscall.SIGTERM
		}
		waiter := nodes[(i+1)%3].begin(args...)
		holder.awaitClaims(name, 2)
		time.AfterFunc(rand.N(5*time.Millisecond), func() { _ = waiter.Process.Signal(signal) }) // it may have ended
		if err := holder.client.Unlock(t.Context(), held.ID); err != nil {
			t.Fatal(err)
		}
		waiter.wait(t, time.Minute)
		if strings.Contains(waiter.out.String(), "locked") {
			continue
		}
		ended := time.Now()
		holder.awaitClaims(name, 0)
		longest = max(longest, time.Since(ended))
	}
	t.Logf("a lock was without a holder for %v at most", longest.Round(time.Millisecond))
}

// awaitClaims waits until a lock has the given number of holders and waiters.
func (d *daemon) awaitClaims(r control.Resource, want int) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		if list, err := d.client.Locks(d.c.t.Context(), r); err != nil || len(list) != want {
			return fmt.Errorf("claims on %v: %+v, %v; want %d", r, list, err, want)
		}
		return nil
	})
}
