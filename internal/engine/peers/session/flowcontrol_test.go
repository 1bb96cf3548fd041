package session

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// A few changes in each of many directories all count as edits.
func TestSurplusEditIsFetchedAsADifference(t *testing.T) {
	a := newOutbox()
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
		r := &announceRound{p: new(Peer)}
		r.count(maxInline)
		if time.Sleep(time.Second); !r.p.inlineFull() {
			t.Error("a peer that flushes for a second counts as stuck")
		}
		time.Sleep(time.Second)
		r.count(100) // an edit does not prolong the wait
		if r.p.inlineFull() {
			t.Error("bulk work still waits for a peer that has acknowledged nothing")
		}
	})
}
