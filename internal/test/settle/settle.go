// Package settle lets tests that run in real time wait for their nodes to settle.
//
// Nodes have settled when they are connected with each other, each has seen all changes in its folder and has nothing
// left to do or to send, and all have the same root and know that.
package settle

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"
)

// Timeout is how long a test waits for an expected event. It only limits the time that a failure takes.
const Timeout = 3 * time.Minute

// State is what one node is doing at one moment.
type State struct {
	Name string // for messages
	ID   string
	Root string // the state hash of its tree
	Busy string // its pending work; empty if there is none
	// Peers has the connected peers by ID: true if the peer has reported the same root, and nothing is left to send to
	// it or to receive from it.
	Peers map[string]bool
}

// A Node returns a node's state, after the node has seen all changes made in its folder before the call.
type Node func(context.Context) (State, error)

// Wait returns when the nodes have settled. It fails the test with the cause if they have not after Timeout.
func Wait(t testing.TB, nodes ...Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	if err := Await(ctx, nodes...); err != nil {
		t.Fatalf("the nodes have not settled after %v: %v", Timeout, err)
	}
}

// Await is Wait for a test with a deadline of its own. When ctx ends, it returns why the nodes have not settled.
func Await(ctx context.Context, nodes ...Node) error {
	var cause error
	for {
		begun := time.Now()
		err := Check(ctx, nodes...)
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil { // a check that was cut short says less than the one before it
			cause = err
		}
		select {
		case <-ctx.Done():
			return cause
		case <-time.After(min(max(2*time.Millisecond, time.Since(begun)), 100*time.Millisecond)):
		}
	}
}

// Check returns nil if the nodes have settled, and else why not. Peers that are not among the nodes do not count.
//
// The nodes are asked one after the other, so a change could pass from the last to the first unseen. Therefore all are
// asked twice, and no root may have changed in between.
func Check(ctx context.Context, nodes ...Node) error {
	var roots [2]string
	for round := range roots {
		states := make([]State, len(nodes))
		for i, node := range nodes {
			var err error
			if states[i], err = node(ctx); err != nil {
				return err
			}
			if states[i].Busy != "" {
				return fmt.Errorf("%s is busy: %s", states[i].Name, states[i].Busy)
			}
		}
		if err := compare(states); err != nil {
			return err
		}
		roots[round] = states[0].Root
	}
	if roots[0] != roots[1] {
		return fmt.Errorf("the root has just changed from %.8s to %.8s", roots[0], roots[1])
	}
	return nil
}

// compare checks that all nodes can reach the first one, directly or through each other, and are in sync.
func compare(states []State) error {
	reached := []State{states[0]}
	for i := 0; i < len(reached); i++ {
		s := reached[i]
		for _, peer := range states {
			inSync, connected := s.Peers[peer.ID]
			switch {
			case !connected:
			case !inSync || !peer.Peers[s.ID] || s.Root != peer.Root:
				return fmt.Errorf("%s (root %.8s) and %s (root %.8s) are not in sync", s.Name, s.Root, peer.Name, peer.Root)
			case !has(reached, peer):
				reached = append(reached, peer)
			}
		}
	}
	for _, s := range states {
		if !has(reached, s) {
			return fmt.Errorf("%s is not connected with %s", s.Name, states[0].Name)
		}
	}
	return nil
}

func has(states []State, s State) bool {
	return slices.ContainsFunc(states, func(o State) bool { return o.ID == s.ID })
}
