package session

import (
	"fmt"
	"strings"
	"testing"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// queueOf queues moves such as "a>b", each with its note, and other paths. In the result, "(a>b)" is a note.
func queueOf(changes ...string) []string {
	a, notes := newOutbox(), make(map[string]string)
	for i, c := range changes {
		from, to, isMove := strings.Cut(c, ">")
		if !isMove {
			a.Announce(c, false)
			continue
		}
		op := &Operation{From: from, To: to, By: reconcile.Author{Stamp: merkle.Stamp(i + 1)}, Noted: to != ""}
		if a.pushOperation(outgoing{op: op}); op.Noted {
			a.Announce(reconcile.NotePath(op.By), false)
			notes[reconcile.NotePath(op.By)] = "(" + c + ")"
		}
	}
	var queue []string
	for _, o := range a.out {
		switch {
		case o.op != nil:
			queue = append(queue, o.op.From+">"+o.op.To)
		case notes[o.path] != "":
			queue = append(queue, notes[o.path])
		default:
			queue = append(queue, o.path)
		}
	}
	return queue
}

func TestMovesGoAheadOfTheirNotes(t *testing.T) {
	for changes, want := range map[string]string{
		"a>b ab>bc d/a>d/b": "a>b ab>bc d/a>d/b (a>b) (ab>bc) (d/a>d/b)",
		"a>b f c>d e>g":     "a>b (a>b) f c>d e>g (c>d) (e>g)",
		"a>b c>d b>e":       "a>b c>d (a>b) (c>d) b>e (b>e)",
		"a>b c>a":           "a>b (a>b) c>a (c>a)",
		"a>b b/f>g":         "a>b (a>b) b/f>g (b/f>g)",
		"f>d/f d>e":         "f>d/f (f>d/f) d>e (d>e)",
		"a>b c> d>e":        "a>b (a>b) c> d>e (d>e)",
	} {
		if got := strings.Join(queueOf(strings.Fields(changes)...), " "); got != want {
			t.Errorf("%s: got %s, want %s", changes, got, want)
		}
	}
}

func TestGroupsOfMovesAreBounded(t *testing.T) {
	var moves []string
	for i := range maxMoveGroup + 1 {
		moves = append(moves, fmt.Sprintf("a%d>b%d", i, i))
	}
	if got, want := queueOf(moves...)[2*maxMoveGroup], moves[maxMoveGroup]; got != want {
		t.Errorf("after a full group: got %s, want %s", got, want)
	}
}
