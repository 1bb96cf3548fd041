package permits

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"resonate/locking"
)

// TestTooManyForARequest: of what is not too many, a request can name all. Else changes would go out without a lock.
func TestTooManyForARequest(t *testing.T) {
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
