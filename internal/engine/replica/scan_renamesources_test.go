package replica

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
)

// wantMove fails unless the node has published a rename as one move.
func (n *node) wantMove(from, to string) {
	n.t.Helper()
	until(n.t, "the rename is published", func() bool { return n.entry(to).Live() && !n.entry(from).Live() })
	if !strings.Contains(n.log.String(), fmt.Sprintf("msg=\"published a move\" from=%s to=%s\n", from, to)) {
		n.t.Errorf("the rename of %s to %s is not published as a move", from, to)
	}
}

// A scan lists the new name of a move before the events of the old name are handled.
func TestMoveIsFoundIfTheScanListsItsNewNameFirst(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ name, from, to string }{
		{"a directory", "z/project", "a/project"},
		{"a file", "z/letter", "a/letter"},
		{"a directory into a new one", "z/project", "a/new/project"},
		{"a file into a new directory", "z/letter", "a/new/letter"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", tree{"a/other": "1", "z/letter": "2", "z/project/sub/file": "3"})
			settled(t, n)
			n.inLoop(func(r *Replica) {
				if err := os.MkdirAll(n.path(dirOf(row.to)), 0o755); err != nil {
					t.Error(err)
				}
				n.tryRename(row.from, row.to)
				s := &scan{sc: r.scanner}
				s.dir("a")
				r.scanner.compareAll(s.batch)
			})
			n.wantMove(row.from, row.to)
		})
	}
}

// Events were lost. The scan finds the old name missing long before it lists the new one.
func TestDeletionWaitsForTheScanOfLostEvents(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"a/project/file": "1"})
	settled(t, n)
	n.inLoop(func(r *Replica) {
		r.scanner.evidence.MissingBelow("")
		r.scanner.scans++
		r.scanner.rescan[""] = true
		n.tryRename("a/project", "z")
		for _, want := range []bool{true, true, false} { // later scans find it again, and do not prolong the wait
			r.scanner.scanPath("a/project", changecheck.ByScan)
			if got := r.scanner.awaitsScan(r.at("a/project").change); got != want {
				t.Errorf("after %d scans the deletion waits: %v, want %v", r.scanner.scansEnded, got, want)
			}
			r.scanner.scansEnded++
		}
		r.scanner.scanEnded("", false, time.Now())
	})
	n.wantMove("a/project", "z")
}

// A program saves a file in a directory that was renamed while no daemon ran, before the first scan has found that.
func TestMoveIsFoundIfAnEventPrecedesTheFirstScan(t *testing.T) {
	t.Parallel()
	for _, saved := range []string{"final/sub/new", "final/sub/chapter"} {
		t.Run(saved, func(t *testing.T) {
			t.Parallel()
			base := tree{"draft/sub/chapter": "1", "draft/title": "2"}
			a, b, scan := restartedWithoutScan(t, base, func(a *node) { a.rename("draft", "final") })
			a.write(saved, "saved")
			until(t, "the save is at the peer", func() bool { return b.has(saved, "saved") })
			scan()
			a.wantMove("draft", "final")
			want := tree{"final/sub/chapter": "1", "final/title": "2"}
			want[saved] = "saved"
			holds(t, want, a, b)
		})
	}
}
