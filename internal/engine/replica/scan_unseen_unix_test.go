//go:build unix

package replica

import (
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/pkg/fs/safefs"
)

// The record of a received file must not claim that its attributes were read after a user could have changed them.
func TestRecordDoesNotCoverLaterAttributeChanges(t *testing.T) {
	needsLinux(t, "events that tell a rename into the folder from a write")
	a, b := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base"}, a, b)
	for _, row := range []struct {
		label safefs.Label
		path  string
	}{{"apply.new", "g"}, {"apply.swap", "f"}} {
		begun := make(chan time.Time, 1)
		b.once(row.label, func() {
			begun <- time.Now()
			<-time.After(2 * changecheck.Racy)
		})
		a.write(row.path, "new "+row.path)
		until(t, "it has come", func() bool { return b.tree()[row.path] == "new "+row.path })
		b.inLoop(func(r *Replica) {
			if looked, from := time.Unix(0, r.catalog.CurrentDisk(row.path).ReadAt), <-begun; looked.Sub(from) > changecheck.Racy {
				t.Errorf("%s counts as looked at %v after it was to be put there, of which %v it was not", row.path, looked.Sub(from), 2*changecheck.Racy)
			}
		})
	}
}
