package userlocks

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/audit"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// TestLockIsReportedOnce delivers a lock's events both from the node's own notes and from the leader's news. Listeners
// get each once, in either order, and also without news.
func TestLockIsReportedOnce(t *testing.T) {
	self, id := merkle.NodeID{1}, locking.RequestID{7}
	begun := time.Unix(0, 0)
	note := func(over bool) lockNote {
		rec := audit.Record{Kind: audit.Granted, Name: "n"}
		if over {
			rec.Kind = audit.Released
		}
		return lockNote{Record: rec, lockEvent: lockEvent{id, over}}
	}
	news := func(over bool) lockservice.EventBatch {
		c := locking.Claim{Request: id, Session: locking.Session{Node: locking.NodeID(self)}, Scopes: []locking.Scope{{Kind: locking.Name, Path: "n"}}}
		return lockservice.EventBatch{News: []locking.LockEvent{{Over: over, Claim: c}}}
	}
	for _, row := range []struct {
		name  string
		steps string // n: a note, h: news, each of the grant and then of the end; w: a long wait
		want  string // the events of each step
	}{
		{"news first", "hnhnw", "[lock-granted] [] [lock-released] [] []"},
		{"notes first", "nhnhw", "[] [lock-granted] [] [lock-released] []"},
		{"late news", "nwhnwh", "[] [lock-granted] [] [] [lock-released] []"},
		{"no news", "nnw", "[] [] [lock-granted lock-released]"},
	} {
		tell := lockReporter{self: self}
		now, got := begun, []string{}
		notes, heard := 0, 0
		for _, step := range row.steps {
			var out []replica.LockNote
			switch step {
			case 'n':
				if kept := tell.noted(note(notes > 0), true, now); kept.Only != replica.ToAudit {
					t.Errorf("%s: a note that is not for the audit alone", row.name)
				}
				notes++
			case 'h':
				out = tell.heard(news(heard > 0), now)
				heard++
			case 'w':
				now = now.Add(newsTimeout)
			}
			late, _ := tell.overdue(now, false)
			kinds := []string{}
			for _, n := range slices.Concat(out, late) {
				kinds = append(kinds, n.Kind.String())
			}
			got = append(got, fmt.Sprint(kinds))
		}
		if all := fmt.Sprint(got); all != "["+row.want+"]" {
			t.Errorf("%s: got %s, want %s", row.name, all, row.want)
		}
	}
}
