package settle

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// node returns a node with these states, one for each call. It keeps the last one.
func node(states ...State) Node {
	return func(context.Context) (State, error) {
		s := states[0]
		if len(states) > 1 {
			states = states[1:]
		}
		s.Name = s.ID
		return s, nil
	}
}

func TestCheck(t *testing.T) {
	type peers = map[string]bool
	a, b := State{ID: "a", Peers: peers{"b": true}}, State{ID: "b", Peers: peers{"a": true}}
	for _, row := range []struct {
		name  string
		nodes []Node
		want  string // in the error; "": none
	}{
		{"a pair", []Node{node(a), node(b)}, ""},
		{"a peer that is not asked for", []Node{node(State{ID: "a", Peers: peers{"b": false}})}, ""},
		{"a chain", []Node{node(a), node(State{ID: "c", Peers: peers{"b": true}}), node(State{ID: "b", Peers: peers{"a": true, "c": true}})}, ""},
		{"busy", []Node{node(State{ID: "a", Busy: "scanning"})}, "a is busy: scanning"},
		{"equal, and apart", []Node{node(a), node(b), node(State{ID: "c", Peers: peers{"d": true}})}, "c is not connected"},
		{"one side is connected", []Node{node(a), node(State{ID: "b"})}, "not in sync"},
		{"something is owed", []Node{node(State{ID: "a", Peers: peers{"b": false}}), node(b)}, "not in sync"},
		{"other roots", []Node{node(a), node(State{ID: "b", Root: "new", Peers: b.Peers})}, "not in sync"},
		{"a change after the first round", []Node{node(State{ID: "a"}, State{ID: "a", Root: "new"})}, "just changed"},
	} {
		err := Check(t.Context(), row.nodes...)
		if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: got %v, want %q", row.name, err, row.want)
		}
	}
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		busy := State{ID: "a", Busy: "scanning"}
		if err := Await(ctx, node(busy, busy, State{ID: "a"})); err != nil {
			t.Errorf("a node that settles: %v", err)
		}
		if err := Await(ctx, node(busy)); err == nil || !strings.Contains(err.Error(), "scanning") {
			t.Errorf("a node that stays busy: got %v, want the cause", err)
		}
	})
}
