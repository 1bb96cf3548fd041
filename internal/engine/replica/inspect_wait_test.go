package replica

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

func (n *node) wait(path string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
	defer cancel()
	return n.replica().Wait(ctx, path)
}

// wantWaitTimeout fails the test unless a wait times out and names cause. The first waits may name other causes while
// the node is busy.
func (n *node) wantWaitTimeout(path, cause string) {
	n.t.Helper()
	eventually(n.t, "a wait for "+strconv.Quote(path)+" tells its cause, "+cause, func() string {
		if err := n.wait(path, 500*time.Millisecond); !errors.Is(err, control.ErrTimeout) || !strings.Contains(err.Error(), cause) {
			return fmt.Sprint(err)
		}
		return ""
	})
}

func TestWaitSucceedsWithoutPeersUntilTheNodeStops(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", tree{"f": "f"})
	n.start()
	if err := n.wait("", maxWait); err != nil { // at once after the start, too
		t.Errorf("wait of a lone node: %v", err)
	}
	if err := n.end(); err != nil {
		t.Fatal(err)
	}
	if err := n.wait("", maxWait); !errors.Is(err, ErrStopped) {
		t.Errorf("wait of an ended node: got %v, want ErrStopped", err)
	}
}
