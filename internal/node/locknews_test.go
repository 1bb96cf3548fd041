package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/merkle"
)

// listener collects a node's lock and file events, one per line.
type listener struct {
	kinds map[string]bool
	set   *members.Set
	mu    sync.Mutex
	list  []string
}

// listens begins to listen on a node, to events of some kinds.
func (m *testNode) listens(kinds ...string) *listener {
	m.t.Helper()
	l, begun := &listener{kinds: make(map[string]bool), set: m.replica.Members()}, make(chan struct{})
	for _, k := range kinds {
		l.kinds[k] = true
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = m.Replica().Events(ctx, func(e control.Event) error {
			if e.Kind == control.EventListening {
				close(begun)
			}
			l.add(e)
			return nil
		})
	})
	m.t.Cleanup(func() { cancel(); wg.Wait() })
	select {
	case <-begun:
	case <-time.After(time.Minute):
		m.t.Fatalf("%s does not listen within a minute", m.name)
	}
	return l
}

func (l *listener) add(e control.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Delegated || !l.kinds[e.Kind] {
		return
	}
	line := strings.TrimSpace(e.Kind + " " + e.Path + e.Name)
	if e.Author != nil {
		id, _ := merkle.ParseNodeID(e.Author.ID)
		author, _ := l.set.Member(members.ID(id))
		_, name, _ := strings.Cut(author.Name, ":")
		line += " " + name
	}
	l.list = append(l.list, line)
}

// wants waits for these events, and wants no others.
func (l *listener) wants(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	eventually(t, "events", func() string {
		l.mu.Lock()
		defer l.mu.Unlock()
		if got = slices.Clone(l.list); len(got) < len(want) {
			return fmt.Sprintf("got %q, want %q", got, want)
		}
		return ""
	})
	if !slices.Equal(got, want) {
		t.Errorf("events: got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestLocksAreReportedEverywhere listens on three machines. Each reports all their locks, once.
func TestLocksAreReportedEverywhere(t *testing.T) {
	t.Parallel()
	hub, b, c := starOf(t, map[string]string{"f": "base"})
	var all []*listener
	for _, m := range []*testNode{hub, b, c} {
		all = append(all, m.listens("lock-granted", "lock-released", "lock-expired", "missed"))
	}
	b.unlocks(b.locks("f", 10*time.Second))
	c.unlocks(c.locks("f", 10*time.Second))
	hub.locks("f", 10*time.Second)
	for _, l := range all {
		l.wants(t, "lock-granted f b", "lock-released f b", "lock-granted f c", "lock-released f c", "lock-granted f hub")
	}
}

// TestChangeIsAnnouncedBeforeItsLockIsFree writes files, each under its lock. A peer reports each change before the
// release of its lock.
func TestChangeIsAnnouncedBeforeItsLockIsFree(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	heard := b.listens("applied", "lock-released")
	const files = 5
	for i := range files {
		name := fmt.Sprint("new ", i)
		held := a.locks(name, 10*time.Second)
		a.write(name, strings.Repeat(name, 100_000))
		a.unlocks(held)
	}
	var list []string
	eventually(t, "all locks are free", func() string {
		heard.mu.Lock()
		defer heard.mu.Unlock()
		list = slices.Clone(heard.list)
		if got := strings.Count(strings.Join(list, "\n"), "lock-released"); got < files {
			return fmt.Sprint("reported of ", got)
		}
		return ""
	})
	for i := range files { // a file is reported twice if it was read during the write
		free := slices.Index(list, fmt.Sprintf("lock-released new %d a", i))
		if !slices.Contains(list[:max(free, 0)], fmt.Sprintf("applied new %d a", i)) {
			t.Errorf("file %d: got %q", i, list)
		}
	}
}
