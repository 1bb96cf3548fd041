package replica

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/fs/safefs"
)

// many is a change of several files: by path, what is put there; "" has it deleted.
type many map[string]string

// putMany makes several changes of n as one, each over what if says, by hash.
func (n *node) putMany(m many, match map[string]string) error {
	n.t.Helper()
	d, tree := n.replica().locks, locking.Scope{Kind: locking.Tree}
	until(n.t, "there are locks", d.Guaranteed)
	answered := make(chan lockservice.RequestUpdate, 8)
	if _, err := d.Ask([]locking.Scope{tree}, 0, func(a lockservice.RequestUpdate) { answered <- a }); err != nil {
		n.t.Fatal(err)
	}
	a := <-answered
	if a.Grant == nil {
		n.t.Fatalf("no lock: %+v", a)
	}
	defer d.EndUse(tree)
	var changes []*ScriptChange
	for path, content := range m {
		c := &ScriptChange{Path: path, Token: a.Grant.Token}
		if hash, ok := match[path]; ok {
			c.Match = []string{hash}
		}
		if content != "" {
			w, err := n.replica().Receive(n.t.Context(), strings.NewReader(content))
			if err != nil {
				n.t.Fatal(err)
			}
			defer w.Discard()
			c.File = w
		}
		changes = append(changes, c)
	}
	_, err := n.replica().PutTogether(n.t.Context(), changes)
	return err
}

var (
	accounts = tree{"from": "100", "to": "0", "draft": "pay 40", "else": "untouched"}
	paid     = tree{"from": "60", "to": "40", "log/1": "paid 40", "else": "untouched"}
	pay      = many{"from": "60", "to": "40", "log/1": "paid 40", "draft": ""}
)

// If one file fails its condition, none is changed. A peer gets all of them at once.
func TestPutTogetherChangesAllFilesOrNone(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", accounts), startNode(t, "b", nil)
	withLocks(a)
	a.start()
	connect(a, b)
	holds(t, accounts, a, b)
	var changed *control.ChangedError
	if err := a.putMany(pay, map[string]string{"to": "another"}); !errors.As(err, &changed) || changed.Path != "to" {
		t.Fatalf("got %v, want that to is another", err)
	}
	holds(t, accounts, a, b)
	held := make(chan struct{})
	b.on("apply.intent", func() error { // the last moment before any of it is in place
		if d := b.tree().diff(accounts); d != "" {
			t.Errorf("a part of it is in place: %s", d)
		}
		<-held
		return nil
	})
	done := make(chan error, 1)
	go func() { done <- a.putMany(pay, map[string]string{"to": a.entryHash("to")}) }()
	until(t, "it is in place where it was put", func() bool { return a.tree().diff(paid) == "" })
	b.on("apply.intent", nil)
	close(held)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	holds(t, paid, a, b)
}

func (n *node) entryHash(p string) string { return n.entry(p).Content.String() }

// Each step fails once. The earlier steps are undone, and a later start does not repeat them.
func TestFailedPutTogetherIsUndone(t *testing.T) {
	t.Parallel()
	for _, label := range []safefs.Label{"apply.swap", "apply.new", "apply.away"} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a := newNode(t, "a", accounts)
			withLocks(a)
			a.start()
			settled(t, a)
			a.on(label, func() error { return syscall.EIO })
			if err := a.putMany(pay, nil); !errors.Is(err, syscall.EIO) {
				t.Fatalf("got %v", err)
			}
			a.on(label, nil)
			a.remove("log") // a directory that was made for it may stay
			holds(t, accounts, a)
			a.kill()
			a.start()
			settled(t, a)
			holds(t, accounts, a)
		})
	}
}

// The node is killed at each step. Its next run has all changes or none.
func TestPutTogetherSurvivesAKill(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, label := range []safefs.Label{"apply.intent", "apply.swap", "apply.new", "apply.away", "history.move"} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a := newNode(t, "a", accounts)
			withLocks(a)
			a.start()
			settled(t, a)
			a.once(label, func() { a.dead.Store(true) })
			err := a.putMany(pay, nil)
			a.kill()
			a.on(label, nil)
			a.start()
			settled(t, a)
			got := sameFolders(t, a)
			if got.diff(paid) != "" && (err == nil || got.diff(accounts) != "") {
				t.Errorf("after %v, neither all nor nothing: %v", err, got)
			}
		})
	}
}
