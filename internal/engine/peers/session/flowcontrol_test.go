package session

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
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

func TestSmallFilesWaitForASlowDiskButNotForAStuckPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &sendBatch{p: new(Peer)}
		o.count(maxInline)
		if time.Sleep(time.Second); !o.p.full() {
			t.Error("a peer that flushes for a second counts as stuck")
		}
		time.Sleep(time.Second)
		o.count(100) // an edit does not prolong the wait
		if o.p.full() {
			t.Error("bulk work still waits for a peer that has acknowledged nothing")
		}
	})
}
