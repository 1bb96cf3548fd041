package storesync_test

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/test/safety"
	"resonate/locking"
)

// everything is the whole folder.
var everything = []locking.Scope{{Kind: locking.Tree}}

// A world is a store in memory.
type world struct {
	t       *testing.T
	objects *memory.Store
	phrase  format.Phrase
	keys    *format.Keys

	// The limits of the machines that are started from now on.
	historyAge  time.Duration
	historySize int64
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	return newSerialWorld(t)
}

// newSerialWorld is newWorld for a test that runs by itself.
func newSerialWorld(t *testing.T) *world {
	w := &world{t: t, objects: memory.New(), phrase: format.NewPhrase()}
	var err error
	w.keys, err = format.Create(t.Context(), w.objects, w.phrase, [16]byte{1})
	w.must(err)
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// names returns the objects whose names have a prefix.
func (w *world) names(prefix string) []string {
	return slices.DeleteFunc(w.objects.Names(), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// A machine is a folder on the real disk, with a replica and a Store that runs rounds only on request.
type machine struct {
	suspension func(node string) error

	*world
	*storesync.Store
	name    string
	root    string // has the folder and its state
	mode    replica.Mode
	poll    time.Duration
	replica *replica.Replica
	stop    func()

	mu    sync.Mutex
	calls []memory.Call
	hook  memory.Hook // nil: all calls succeed
}

// machine returns a machine that is not started yet.
func (w *world) machine(name string) *machine {
	m := &machine{world: w, name: name, root: w.t.TempDir(), poll: 1000 * time.Hour, stop: func() {}}
	w.must(os.Mkdir(m.path(""), 0o755))
	w.t.Cleanup(func() { m.stop() })
	return m
}

// join returns a machine that has some files, each PATH=CONTENT, and has synced once.
func (w *world) join(name string, files ...string) *machine {
	w.t.Helper()
	m := w.machine(name)
	m.write(files...)
	m.start()
	m.sync()
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.root, "folder", name) }

// start starts the machine, or restarts it.
func (m *machine) start() {
	m.t.Helper()
	m.stop()
	log := slog.New(slog.NewTextHandler(m.t.Output(), nil)).With("machine", m.name)
	r, err := replica.Open(replica.Options{
		Dir: m.path(""), StateHome: filepath.Join(m.root, "state"), Mode: m.mode, Log: log,
		HistoryAge: m.historyAge, HistorySize: m.historySize,
		EndTime: time.Minute, // Windows cannot remove the folder before its files are closed
	})
	m.must(err)
	m.replica = r
	r.UseStoreHistory(m.openHistory)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m.stop = func() { cancel(); running.Wait() }
	running.Go(func() { _ = r.Run(ctx) })
	m.must(r.ChangeMembers(ctx, m.admit))
	m.must(r.AwaitFound(ctx))
	m.Store, err = storesync.New(storesync.Options{
		Replica: r, Backend: m.objects.With(m.call), Keys: m.keys, Dir: filepath.Join(r.State(), "store"),
		SendOnly: m.mode == replica.Send, Log: log, Poll: m.poll, Quiet: m.poll, Suspension: m.suspension,
	})
	m.must(err)
	m.publish()
	running.Go(func() { _ = m.Run(ctx) })
}

// admit makes the store and the machine each other's members.
func (m *machine) admit(set *members.Set) error {
	if set.Is(m.keys.Member) {
		return nil
	}
	own := members.New(m.phrase.MemberKey())
	_, _ = own.Admit(set.Key(), m.name, time.Now())
	_, _ = own.StoreProfile("store", time.Now())
	_, _ = set.Admit(own.Key(), "store", time.Now())
	statements, err := members.Decode(own.Encode())
	if err == nil {
		_, err = set.Merge(statements)
	}
	return err
}

func (m *machine) call(ctx context.Context, c memory.Call, do func() error) error {
	m.mu.Lock()
	m.calls = append(m.calls, c)
	hook := m.hook
	m.mu.Unlock()
	if hook != nil {
		return hook(ctx, c, do)
	}
	return do()
}

func (m *machine) setHook(hook memory.Hook) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hook = hook
}

// takeCalls returns the calls since the last time.
func (m *machine) takeCalls() (calls []memory.Call) {
	m.mu.Lock()
	defer m.mu.Unlock()
	calls, m.calls = m.calls, nil
	return calls
}

func count(calls []memory.Call, op backend.Op, prefix string) (n int) {
	for _, c := range calls {
		if c.Op == op && strings.HasPrefix(c.Name, prefix) {
			n++
		}
	}
	return n
}

// publish waits until the changes in the folder are in the tree.
func (m *machine) publish() {
	m.t.Helper()
	m.must(m.replica.AwaitPublished(m.t.Context(), everything))
}

// try runs a round.
func (m *machine) try() error {
	m.t.Helper()
	m.publish()
	return m.Sync(m.t.Context())
}

func (m *machine) sync() {
	m.t.Helper()
	m.must(m.try())
}

func (m *machine) collect() {
	m.t.Helper()
	m.sync()
	m.must(m.Collect(m.t.Context()))
}

// write writes files, each PATH=CONTENT.
func (m *machine) write(files ...string) {
	m.t.Helper()
	for _, f := range files {
		name, content, _ := strings.Cut(f, "=")
		m.must(os.MkdirAll(filepath.Dir(m.path(name)), 0o755))
		m.must(os.WriteFile(m.path(name), []byte(content), 0o644))
	}
}

// noise returns PATH=CONTENT for a file that cannot be compressed.
func noise(path string, seed byte, size int) string {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return path + "=" + string(data)
}

// files returns the files of the folder, each PATH=CONTENT.
func (m *machine) files() map[string]bool {
	m.t.Helper()
	files := make(map[string]bool)
	m.must(fs.WalkDir(os.DirFS(m.path("")), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == ".resonate":
			return fs.SkipDir
		case d.Type().IsRegular():
			data, err := os.ReadFile(m.path(path))
			files[path+"="+string(data)] = true
			return err
		}
		return nil
	}))
	return files
}

// has checks that the folder has exactly some files.
func (m *machine) has(want ...string) {
	m.t.Helper()
	if got := slices.Sorted(maps.Keys(m.files())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		safety.Fatalf(m.t, "%s has %.20q, want %.20q", m.name, got, want)
	}
}

// reports checks that the status has a problem with a text, or none if that is empty.
func (m *machine) reports(text string) {
	m.t.Helper()
	problems := m.Status().Problems
	if text == "" && len(problems) > 0 || !strings.Contains(fmt.Sprint(problems), text) {
		m.t.Fatalf("%s has the problems %q, want %q", m.name, problems, text)
	}
}
