package node

import (
	"errors"
	"testing"

	"resonate/internal/node/storesync"
)

// A StoppedNode has run once, and has one file.
type StoppedNode struct {
	Dir, Home, State string
	m                *testNode
}

func NewStoppedNode(t *testing.T) StoppedNode {
	m := newMachine(t, "a", map[string]string{"f": "one"})
	settled(t, m)
	defer m.end()
	return StoppedNode{m.dir, m.home, m.replica.State(), m}
}

// RunOnce starts and stops the node, which must keep its identity. It returns why the node or its store is refused.
func (s StoppedNode) RunOnce(t *testing.T) error {
	n, err := s.m.open()
	if err != nil {
		return err
	}
	s.m.run(n)
	defer s.m.end()
	if got := n.replica.State(); got != s.State {
		t.Fatalf("got the node %s, want %s", got, s.State)
	}
	if store := statusOf(t, s.m).Store; store != nil && len(store.Problems) > 0 {
		return errors.New(store.Problems[0].Cause)
	}
	return nil
}

// OpenRounds reads what the node keeps of a store in dir.
func (s StoppedNode) OpenRounds(dir string) error {
	_, err := storesync.New(storesync.Options{Replica: s.m.replica, Dir: dir})
	return err
}
