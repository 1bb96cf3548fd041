package replica

import "testing"

// Both files wait for a comparison, which begins while the roots and vectors that the receiver knows are empty.
func TestADatabaseAndItsJournalAreTheFirstFiles(t *testing.T) {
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
