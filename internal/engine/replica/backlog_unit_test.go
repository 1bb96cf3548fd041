package replica

import (
	"testing"

	"resonate/pkg/appfiles"
)

// Both files wait for a comparison, which begins while the roots and vectors that the receiver knows are empty.
func TestDatabaseAndJournalSyncIntoAnEmptyFolder(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	settled(t, a, b)
	a.atOnce(func() {
		a.write("db", "")
		a.write("db-journal", "header")
	})
	settled(t, a, b)
}

// If the log were published first, the database's version would cover it, and a reader's checkpoint could not yield.
func TestALogBelongsToADatabaseWhoseEventIsLate(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	a.inLoop(func(r *Replica) {
		a.write("db", "SQLite format 3\x00pages")
		a.write("db-wal", "commits")
		if u, _ := r.backlog.unitOf("db-wal"); u.Kind != appfiles.SQLite {
			t.Errorf("the log is in the unit %v, want that of its database", u)
		}
	})
}
