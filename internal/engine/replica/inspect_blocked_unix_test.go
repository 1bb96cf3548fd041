//go:build unix

package replica

import (
	"testing"
	"time"
)

func TestUnreadablePathBlocksTheSyncButAPipeDoesNot(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/": ""}), startNode(t, "b", nil)
	connect(a, b)
	if err := mkfifo(a.path("pipe")); err != nil {
		t.Fatal(err)
	}
	until(t, "the pipe is reported", func() bool { return len(a.status().Problems) == 1 })
	a.isFree()
	a.inLoop(func(r *Replica) { // root can list everything
		r.reportUnreadable("d", "permission denied")
		r.scanner.unchanged("d")
		if r.reportUnreadable("gone/f", "permission denied"); r.blockedAt("d/f") == nil || r.blockedAt("gone") != nil {
			t.Errorf("got %v and %v, want the directory to block, and not what is gone", r.blockedAt("d/f"), r.blockedAt("gone"))
		}
	})
	a.inLoop(func(r *Replica) { r.scanner.retryBlocked(time.Now().Add(markerInterval)) })
	a.isFree()
}
