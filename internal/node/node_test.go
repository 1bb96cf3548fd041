package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
	"resonate/internal/test/settle"
	"resonate/pkg/fs/safefs"
)

func TestMain(m *testing.M) {
	level.Parallel(6)
	level.InMemory()
	goleak.VerifyTestMain(m)
}

// A testNode is a node with homes of its own, so that nothing but members makes it known to others.
type testNode struct {
	t     testing.TB
	name  string
	home  string
	dir   string
	peers []string
	tune  []func(*Options)
	dies  bool // it may end with an error
	log   logBuffer

	session time.Duration
	fault   func(safefs.Label) error
	*Node
	end func() // ends it and waits

	lockless bool // it lets changes out without locks
}

type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// newMachine starts a node on a folder that holds files.
func newMachine(t testing.TB, name string, files map[string]string, tune ...func(*testNode)) *testNode {
	t.Helper()
	m := prepareMachine(t, name, files)
	for _, f := range tune {
		f(m)
	}
	m.start()
	return m
}

// tuned has a machine run with options as tune makes them.
func tuned(tune ...func(*Options)) func(*testNode) { return func(m *testNode) { m.tune = tune } }

// prepareMachine is newMachine, but for the start.
func prepareMachine(t testing.TB, name string, files map[string]string) *testNode {
	t.Helper()
	m := &testNode{t: t, name: name, home: t.TempDir()}
	m.dir = filepath.Join(m.home, name)
	if err := os.Mkdir(m.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for path, content := range files {
		m.write(path, content)
	}
	return m
}

func (m *testNode) start() {
	m.t.Helper()
	n, err := m.open()
	if err != nil {
		m.t.Fatalf("open %s: %v", m.name, err)
	}
	m.run(n)
}

// run runs an opened node until end is called.
func (m *testNode) run(n *Node) {
	m.Node = n
	if m.lockless {
		n.replica.UseLocks(nil)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	m.end = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil && !m.dies {
			m.t.Errorf("%s ended: %v", m.name, err)
		}
	})
	m.t.Cleanup(func() {
		m.end()
		if m.t.Failed() {
			m.t.Logf("log of %s:\n%s", m.name, &m.log)
		}
	})
}

func (m *testNode) open() (*Node, error) {
	o := Options{
		Folder: replica.Options{
			Dir: m.dir, StateHome: filepath.Join(m.home, "state"), Version: "test",
			Log:   slog.New(slog.NewTextHandler(&m.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
			Fault: m.fault, EndTime: time.Minute,
		},
		ConfigHome: filepath.Join(m.home, "config"), Listen: "127.0.0.1", Peers: m.peers, Session: m.session,
	}
	for _, f := range m.tune {
		f(&o)
	}
	return Open(o)
}

func (m *testNode) write(path, content string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, path), []byte(content), 0o644); err != nil {
		m.t.Fatal(err)
	}
}

func (m *testNode) address() string { return m.Addr().String() }

func (m *testNode) invite() members.Code {
	m.t.Helper()
	i, err := m.Invite(m.t.Context(), time.Minute)
	if err != nil {
		m.t.Fatal(err)
	}
	code, err := members.ParseCode(i.Code)
	if err != nil {
		m.t.Fatal(err)
	}
	return code
}

func yes(Preview) (bool, error) { return true, nil }

// joins has m join by the invitation of another machine.
func (m *testNode) joins(inviter *testNode) {
	m.t.Helper()
	if _, err := m.Join(m.t.Context(), inviter.address(), inviter.invite(), yes); err != nil {
		m.t.Fatal(err)
	}
}

// knows returns the names of the members, as m knows them; those of forgotten ones in brackets.
func (m *testNode) knows() string {
	m.t.Helper()
	list, err := m.Members(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	var names []string
	for _, one := range list {
		_, name, _ := strings.Cut(one.Name, ":")
		if one.Forgotten != nil {
			name = "(" + name + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// eventually waits until cond returns "".
func eventually(t testing.TB, what string, cond func() string) {
	t.Helper()
	deadline := time.Now().Add(settle.Timeout)
	for {
		problem := cond()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %s", what, problem)
		}
		time.Sleep(10 * time.Millisecond) // between two looks
	}
}

// settled waits until the machines are connected, have nothing left to do, and have equal trees.
func settled(t testing.TB, machines ...*testNode) {
	t.Helper()
	var all []settle.Node
	for _, m := range machines {
		all = append(all, settle.Daemon(m.name, m.Replica()))
	}
	settle.Wait(t, all...)
}

func allKnow(t testing.TB, want string, machines ...*testNode) {
	t.Helper()
	eventually(t, "all know the members", func() string {
		for _, m := range machines {
			if got := m.knows(); got != want {
				return fmt.Sprintf("%s knows %s, want %s", m.name, got, want)
			}
		}
		return ""
	})
}
