package session

import (
	"fmt"
	"testing"
)

// A few changes in each of many directories all count as edits.
func TestSurplusEditsGoAsDifferences(t *testing.T) {
	a := newAnnouncing()
	for i := range maxQueuedEdits + 2 {
		a.Announce(fmt.Sprint(i), true)
		a.noteEdit(queuedEdit{fmt.Sprint(i), i != 1})
	}
	if changed, created, edit := a.queued["0"], a.queued["1"], a.queued["2"]; changed || !created || !edit {
		t.Errorf("with its content: a changed file %v, a new one %v, an edit %v; want false, true, true", changed, created, edit)
	}
}
