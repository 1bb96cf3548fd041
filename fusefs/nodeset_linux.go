//go:build !386 && !arm

package fusefs

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A nodeSet lists the few nodes that are in some state. Asking an empty one takes no lock. The zero value is empty.
type nodeSet struct {
	any   atomic.Bool
	mu    sync.Mutex
	nodes map[*node]bool
}

func (s *nodeSet) add(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes == nil {
		s.nodes = make(map[*node]bool)
	}
	s.nodes[n] = true
	s.any.Store(true)
}

func (s *nodeSet) remove(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.nodes, n)
	s.any.Store(len(s.nodes) > 0)
}

func (s *nodeSet) all() []*node {
	if !s.any.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.nodes))
}
