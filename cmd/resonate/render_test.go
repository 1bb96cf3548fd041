package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/failure"
)

// Each lock is listed once, with its waiters below. Cached locks are only counted.
func TestRenderLocks(t *testing.T) {
	now := time.Date(2026, 11, 2, 10, 20, 0, 0, time.UTC)
	until := now.Add(time.Hour)
	held := control.Lock{
		Resource: control.Resource{Path: "docs", Below: true}, Mode: "exclusive", Host: "nas", Owner: "anna", Why: "figures\x1b[2J", Since: now.Add(-time.Minute),
		Expires: &until, State: "held",
	}
	waits := control.Lock{Resource: control.Resource{Path: "docs/a"}, Host: "desk", Mine: true, Since: now.Add(-3 * time.Second), State: "waiting", Position: 1}
	permit := control.Lock{Resource: control.Resource{Name: "pool"}, Mode: "permit", Permits: 3, Host: "nas", Owner: "bert", Since: now, State: "held"}
	kept := control.Lock{Resource: control.Resource{Path: "src", Below: true}, Node: "n", State: "held", Delegated: true}
	inMount := control.Lock{Resource: control.Resource{Path: "docs/b"}, Host: "laptop", State: "waiting", Delegated: true}
	got := renderLocks([]control.Lock{held, waits, inMount, permit, kept}, now, time.UTC)
	want := `docs/                             anna on nas, since 2026-11-02 10:19:00 (1 min 0 s) until 2026-11-02 11:20:00: figures [2J
    this machine waits for docs/a, since 2026-11-02 10:19:57 (3 s)
    laptop waits for docs/b
name pool                         bert on nas (one of 3), since 2026-11-02 10:20:00 (0 ms)
1 node has 1 cached lock, released on request
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := renderLocks(nil, now, time.UTC); !strings.Contains(got, "nothing is locked") {
		t.Errorf("got %q", got)
	}
}

var update = flag.Bool("update", false, "rewrite the golden files")

// golden compares got with testdata/NAME.golden.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s: got\n%s\nwant\n%s\n(-update rewrites it)", path, got, want)
	}
}

var noon = time.Date(2026, 11, 2, 12, 0, 0, 0, time.UTC)

// busyStatus has something of everything.
func busyStatus() control.Status {
	soon := noon.Add(4 * time.Second)
	return control.Status{
		Version: "v0.1.0", Node: "k7f3a", Started: noon.Add(-3*time.Hour - 2*time.Minute), PID: 4711,
		Folder: control.Folder{Path: "/home/u/test1", ID: "f4a1", Shared: true}, Listen: "127.0.0.1:1234", State: "held",
		Roots:     control.Roots{State: strings.Repeat("ab", 32), Content: strings.Repeat("cd", 32)},
		Conflicts: 2, Files: 15036, Directories: 1, Symlinks: 2, Bytes: 92_000_000,
		Peers: []control.Peer{
			{ID: "b1c2d", Name: "nas", Address: "10.0.0.2:7373", State: "connected", Since: noon.Add(-50 * time.Hour), RTTMillis: 0.83, InSync: true},
			{ID: "e9", Address: "h:1", State: "connected", Since: noon.Add(-5 * time.Second), ToSend: control.Work{Files: 1, Bytes: 20}, ToReceive: control.Work{Files: 1200, Bytes: 5 << 20}},
			{Address: "localhost:4321", State: "away", Since: noon.Add(-90 * time.Second), NextTry: &soon, Error: "connection refused\x1b[2J"},
		},
		MessagesSent: 1, BytesSent: 20, MessagesReceived: 2000, BytesReceived: 3 << 20, KeepalivesSent: 7, KeepalivesReceived: 8,
		Held:     []control.Held{{Path: "docs/a.txt", Kind: "deleted", Cause: "part of a burst of 120 deletions", Remedy: "resonate held approve docs/a.txt"}},
		HeldMore: 119,
		Problems: []control.Problem{{Path: "evil\x1b]0;x\a name", Cause: "permission denied", Remedy: "chmod u+r it"}},
		Watch:    control.Watch{Mode: "mixed", Directories: 1200, Uncovered: []string{"big"}, Cause: "the kernel's limit of watches is reached", Remedy: "sysctl fs.inotify.max_user_watches=524288", Overflows: 1, OpenFilesHidden: true},
		Progress: &control.Progress{What: "receive", Files: 300, FilesTotal: 1200, Bytes: 1 << 20, BytesTotal: 4 << 20, BytesPerSecond: 512 << 10, SecondsLeft: 6},
	}
}

func TestStatusNamesMissingSafeguards(t *testing.T) {
	got := renderStatus(control.Status{MissingSafeguards: []string{"statx: one", "openat2: two"}}, noon)
	if want := "\nkernel     lacks statx: one\n           lacks openat2: two\n"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func TestRenderStatus(t *testing.T) {
	golden(t, "status-busy", renderStatus(busyStatus(), noon))
	golden(t, "status-alone", renderStatus(control.Status{
		Version: "devel", Node: "n", Started: noon, Folder: control.Folder{Path: "/t", ID: "f"}, Listen: "127.0.0.1:7373",
		State: "alone", Files: 1, Watch: control.Watch{Mode: "inotify", Directories: 1},
	}, noon))
}

func TestRenderStatusIsShort(t *testing.T) {
	s := control.Status{Held: make([]control.Held, 1000), HeldMore: 234, Problems: make([]control.Problem, 1000), ProblemsMore: 1}
	text := renderStatus(s, noon)
	for _, want := range []string{"held (1,234)", "and 1,224 more (see: resonate held)", "not synced (1,001)", "and 981 more (see: resonate status -json)"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	if lines := strings.Count(text, "\n"); lines > 80 {
		t.Errorf("got %d lines, want what a person reads", lines)
	}
}

func TestRenderModes(t *testing.T) {
	s := control.Status{
		Mode: "send", Untaken: make([]control.UnappliedChange, 11), UntakenMore: 1,
		Peers: []control.Peer{{ID: "p", State: "connected", SendsOnly: true, InSync: true}},
	}
	s.Untaken[0] = control.UnappliedChange{Path: "a\x1b", Peer: "nas"}
	text := renderStatus(s, noon)
	for _, want := range []string{
		"mode       send-only", "not applied (12)", "12 changes from peers are not applied: this machine is send-only", "\"a\\x1b\"  (nas)",
		"and 2 more (see: resonate status -json)", "differs: its changes are not applied here, send-only",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	s = control.Status{Mode: "receive", ReadOnly: true, Peers: s.Peers}
	if text := renderStatus(s, noon); strings.Contains(text, "send-only") {
		t.Errorf("of a guest:\n%s", text)
	}
	s = control.Status{Mode: "witness", Peers: []control.Peer{{ID: "p", State: "connected", SendsOnly: true, Witness: true, InSync: true}}}
	if text := renderStatus(s, noon); !strings.Contains(text, "witness: this node has no files") || !strings.Contains(text, "in sync, witness") || strings.Contains(text, "send-only") {
		t.Errorf("of a witness among witnesses:\n%s", text)
	}
	list := renderMembers([]control.Member{{Name: "nas", Short: "abc", State: "away", Witness: true}}, control.Status{}, noon)
	if want := "nas (abc)                         witness, away\n"; !strings.HasPrefix(list, want) {
		t.Errorf("got %q, want it to begin %q", list, want)
	}
	if text := renderStatus(control.Status{Mode: "both"}, noon); strings.Contains(text, "mode") || strings.Contains(text, "taken") {
		t.Errorf("without a mode: got\n%s", text)
	}
}

func TestRenderPaused(t *testing.T) {
	until := noon.Add(time.Hour)
	for _, row := range []struct {
		paused control.Paused
		want   string
	}{
		{control.Paused{Since: noon.Add(-time.Minute)}, "\n           for 1 min 0 s; to continue: resonate resume\n"},
		{control.Paused{Since: noon, Until: &until}, "\n           for 0 ms until 2026-11-02 13:00:00; to continue earlier: resonate resume\n"},
	} {
		if text := renderStatus(control.Status{State: "paused", Paused: &row.paused}, noon); !strings.Contains(text, row.want) {
			t.Errorf("no %q in\n%s", row.want, text)
		}
	}
}

func TestTimedOut(t *testing.T) {
	rows := map[string]string{
		"timed out": "timed out after 2s", "a is held\ntimed out": "timed out after 2s: a is held",
		"ask the daemon: timed out": "timed out after 2s: ask the daemon", "a\nb\ntimed out": "timed out after 2s: a; b",
	}
	for text, want := range rows {
		got := timedOut(errors.New(text), config.Duration(2*time.Second))
		if got.Error() != want || exitCode(got) != exitTimeout {
			t.Errorf("%q: got %q, exit code %d; want %q, %d", text, got, exitCode(got), want, exitTimeout)
		}
	}
}

func TestPrintErrorHasTwoLines(t *testing.T) {
	var out bytes.Buffer
	printError(&out, errors.Join(failure.New("a", errors.New("x\n  y\n"), "do z"), errors.New("b")))
	if want := "resonate: a: x; y; b\n  do z\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestRenderHistory(t *testing.T) {
	kept := []control.Version{
		{Path: "a.txt", Time: noon, Size: 1200, Kind: "file"},
		{Path: "bad\xffname", Time: noon.Add(-time.Hour), Size: 0, Kind: "deleted"},
	}
	golden(t, "history", renderHistory(kept, time.UTC)+renderHistory(nil, time.UTC))
}

func TestRenderHeldList(t *testing.T) {
	held := []control.Held{
		{Path: "d/a", Kind: "rewritten", Cause: "a burst", Remedy: "look at it", Since: noon},
		{Path: "d/b", Kind: "suspect", Cause: "a crash", Remedy: "wait", Since: noon},
		{Path: "d/c\n", Kind: "deleted", Cause: "a burst", Remedy: "look at it", Since: noon},
	}
	golden(t, "held", renderHeldList(held, time.UTC)+renderHeldList(nil, time.UTC))
	if got := renderHeldList(slices.Repeat(held[:1], 30), time.UTC); !strings.HasSuffix(got, "30 changes; "+held[0].Remedy+"\n") {
		t.Errorf("a long list does not end with the remedy:\n%s", got)
	}
}

func TestHeldListSaysWhatEachCommandDoes(t *testing.T) {
	got := renderHeldList([]control.Held{
		{Path: "a", Cause: "a burst", Approve: "sends it", Revert: "replaces it"},
		{Path: "b", Cause: "a burst", Approve: "deletes it", Revert: "downloads it"},
	}, time.UTC)
	for _, want := range []string{"  approve sends it\n  revert replaces it\n", "  approve deletes it\n  revert downloads it\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestHeldBelow(t *testing.T) {
	held := []control.Held{{Path: "a"}, {Path: "a/b"}, {Path: "ab"}}
	rows := []struct {
		paths []string
		want  string
	}{{nil, "a a/b ab"}, {[]string{"a"}, "a a/b"}, {[]string{"a/b", "ab", "ab"}, "a/b ab"}, {[]string{""}, "a a/b ab"}, {[]string{"x"}, ""}}
	for _, row := range rows {
		var got []string
		for _, h := range heldBelow(held, row.paths) {
			got = append(got, h.Path)
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("below %q: got %q, want %q", row.paths, got, row.want)
		}
	}
}

func TestExitCode(t *testing.T) {
	rows := []struct {
		err  error
		want int
	}{
		{errors.New("disk is full"), 1},
		{fmt.Errorf("restore a: %w", control.ErrNotFound), 1},
		{failure.Usage{Cause: "x"}, 2},
		{fmt.Errorf("wait: %w", control.ErrBadArgument), 2},
		{fmt.Errorf("wait: %w", control.ErrTimeout), 3},
		{failure.New("", fmt.Errorf("%w on x", control.ErrNoDaemon), "start it"), 5},
	}
	for _, row := range rows {
		if got := exitCode(row.err); got != row.want {
			t.Errorf("%v: got %d, want %d", row.err, got, row.want)
		}
	}
}
