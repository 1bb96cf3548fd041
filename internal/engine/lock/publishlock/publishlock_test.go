package publishlock

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"resonate/internal/reconcile"
	"resonate/locking"
)

// TestScopesWithinTheLimitFitOneRequest: of what is not too many, a request can name all. Else changes would go out
// without a lock.
func TestScopesWithinTheLimitFitOneRequest(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		count, length int
		many          bool
	}{{1, 4000, false}, {maxLockPaths, 100, false}, {maxLockPaths + 1, 1, true}, {900, 800, true}} {
		var scopes []locking.Scope
		for i := range row.count {
			scopes = append(scopes, onePath(fmt.Sprint(strings.Repeat("d", row.length), i)))
		}
		slices.SortFunc(scopes, locking.Scope.Compare)
		if got := TooMany(scopes); got != row.many {
			t.Errorf("%d paths of %d bytes: got %v, want %v", row.count, row.length, got, row.many)
		}
		if _, err := locking.Encode(&locking.Acquire{Session: locking.Session{Node: locking.NodeID{1}, Epoch: 1}, Request: locking.RequestID{1}, Scopes: scopes}); !row.many && err != nil {
			t.Errorf("%d paths of %d bytes: %v", row.count, row.length, err)
		}
	}
}

func TestChangeWaitsForItsLockAndThenForTheNewestVersion(t *testing.T) {
	pm := New(Options{})
	pm.requests = []*lockRequest{
		{paths: map[string]bool{"asked": true}},
		{paths: map[string]bool{"parked": true}, parked: true},
		{from: "old", to: "new"},
		{paths: map[string]bool{"granted": true}, grant: new(locking.Grant)},
	}
	for _, row := range []struct {
		path         string
		want         reconcile.Reason
		holder, move bool
	}{
		{"asked", reconcile.ForLock, false, false},
		{"parked", reconcile.ForLock, true, false},
		{"new/f", reconcile.ForLock, false, true},
		{"granted", 0, false, false},
		{"other", 0, false, false},
	} {
		got, holder, move := pm.Awaited(row.path), pm.AwaitsHolder(row.path), pm.MovePending(row.path)
		if got != row.want || holder != row.holder || move != row.move {
			t.Errorf("%s: waits for %v, a holder %v, a move %v, want %v, %v, %v", row.path, got, holder, move, row.want, row.holder, row.move)
		}
	}
}
