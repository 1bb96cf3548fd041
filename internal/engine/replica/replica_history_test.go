package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/ignore"
)

// sharing returns two connected nodes that hold a tree.
func sharing(t *testing.T, base tree) (a, b *node, w *wire) {
	t.Helper()
	a, b = startNode(t, "a", base), startNode(t, "b", nil)
	w = connect(a, b)
	holds(t, base, a, b)
	return a, b, w
}

func (n *node) restores(p string, at time.Time) control.Version {
	n.t.Helper()
	k, err := n.replica().restorer.Restore(n.t.Context(), p, at)
	if err != nil {
		n.t.Fatalf("restore %.30q at %s: %v", p, n.name, err)
	}
	return k
}

// cannotRestore wants a restore to fail with a text, and to list the given paths as missing.
func (n *node) cannotRestore(p, text string, missing ...string) {
	n.t.Helper()
	_, err := n.replica().Restore(n.t.Context(), p, time.Time{})
	var failed *control.RestoreError
	if !errors.As(err, &failed) || !strings.Contains(err.Error(), text) {
		n.t.Fatalf("restore %q: got %v, want an error with %q", p, err, text)
	}
	var got []string
	for _, m := range failed.Missing {
		got = append(got, m.Path)
	}
	if !slices.Equal(got, missing) {
		n.t.Errorf("restore %q: got %q as missing, want %q", p, got, missing)
	}
}

func (n *node) allHistory(p string) control.AllHistory {
	n.t.Helper()
	all, err := n.replica().restorer.AllHistory(n.t.Context(), p)
	if err != nil {
		n.t.Fatal(err)
	}
	return all
}

func (n *node) isAlone() {
	n.t.Helper()
	until(n.t, n.name+" has no peer", func() bool { return len(n.status().Peers) == 0 })
}

func TestOwnChangesAreRestoredFromThePeersHistory(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"f": "v1", "l": "-> one", "empty": ""}.storable())
	a.write("f", "v2")
	holds(t, tree{"f": "v2", "l": "-> one", "empty": ""}.storable(), a, b)
	b.write("f", "v3")
	want := tree{"f": "v3", "l": "-> one", "empty": ""}.storable()
	holds(t, want, a, b)
	for _, p := range []string{"f", "l", "empty"} {
		if p == "l" && !hasSymlinks {
			continue
		}
		b.remove(p) // the restore does not wait for the test
		if k := b.restores(p, time.Time{}); k.Peer == "" || k.Note != "" {
			t.Errorf("restored %s: got %+v, want it from the peer", p, k)
		}
		holds(t, want, a, b)
	}
	b.write("f", "mistake")
	b.restores("f", time.Time{})
	holds(t, want, a, b)
	b.restores("f", time.Time{}) // which undoes the restore
	until(t, "the mistake is back", func() bool { return a.tree()["f"] == "mistake" })

	versions := b.allHistory("f").Versions
	i := len(versions) - 1
	if i < 1 || versions[i].Peer != "" || versions[i-1].Peer == "" || versions[i-1].File != "" {
		t.Fatalf("history: got %+v, want v1 here, and v2 at the peer before it", versions)
	}
	for v, want := range map[control.Version]string{versions[i]: "v1", versions[i-1]: "v2", {Path: "f"}: ""} {
		var got strings.Builder
		if err := b.replica().restorer.ReadVersion(t.Context(), v, &got); got.String() != want || (err == nil) != (want != "") {
			t.Errorf("read %+v: got %q, %v; want %q", v, &got, err, want)
		}
	}
	b.restores("f", versions[i-1].Time.Truncate(time.Millisecond))
	until(t, "the listed version is back", func() bool { return a.tree()["f"] == "v2" })
}

func TestRestoreNeverTakesAnOlderVersion(t *testing.T) {
	t.Parallel()
	a, b, w := sharing(t, tree{"d/f": "v1", "d/g": "g"})
	a.write("d/f", "v2")
	holds(t, tree{"d/f": "v2", "d/g": "g"}, a, b)
	w.cut()
	b.isAlone()
	b.write("d/f", "v3") // which no history will ever have
	settled(t, b)
	b.cannotRestore("d/f", "is not connected", "d/f")
	b.remove("d")
	b.cannotRestore("d", "is not connected", "d/f", "d/g")
	if all := b.allHistory("d"); len(all.Unasked) != 1 || len(all.Versions) != 1 {
		t.Errorf("history: got %+v, want v1, and that the peer is away", all)
	}
	w.restore()
	holds(t, tree{}, a, b)
	b.cannotRestore("d", "here or on any peer", "d/f")
	holds(t, tree{"d/g": "g"}, a, b)
}

// An earlier release wrote no notes of long names. The audit has them, or else the restore says what it leaves out.
func TestRestoreLongNamesWithoutNotes(t *testing.T) {
	t.Parallel()
	long, lost := "d/"+strings.Repeat("n", 255), "d/"+strings.Repeat("m", 255)
	base := tree{long: "long", "d/short": "short"}
	a, b, _ := sharing(t, base)
	a.remove("d")
	holds(t, tree{}, a, b)
	notes, _ := filepath.Glob(b.path(historydir.MirrorPath("d") + "/*N"))
	if len(notes) != 1 || os.Remove(notes[0]) != nil {
		t.Fatalf("notes: got %q, want one", notes)
	}
	b.write(historydir.KeptPath(lost, time.Now()), "lost")
	b.cannotRestore("d", "long name is unknown", "d/"+historydir.KeptName(lost[2:]))
	holds(t, base, a, b)
	b.restores(lost, time.Time{})
	if err := b.replica().history.Trim(t.Context(), time.Now().Add(time.Hour), time.Minute, 0); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(b.path(folder.HistoryDir)); err != nil || len(left) > 0 {
		t.Errorf("left after a trim: got %v, %v, want nothing", left, err)
	}
}

func TestRestoreOfAMovedPathNamesItsNewPlace(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"d/f": "f", "d/g": "g"})
	if err := os.Rename(a.path("d"), a.path("e")); err != nil {
		t.Fatal(err)
	}
	want := tree{"e/f": "f", "e/g": "g"}
	holds(t, want, a, b)
	a.cannotRestore("d/f", "moved to e/f", "d/f")
	a.remove("e")
	a.restores("", time.Time{})
	holds(t, want, a, b)
}

func TestRestoreAsOfATimeFromPeers(t *testing.T) {
	t.Parallel()
	base := tree{"f": "f", "d/g": "g", "same": "same"}
	a, b, _ := sharing(t, base)
	then := time.Now()
	a.write("f", "by a")
	a.write("new", "new")
	a.remove("d")
	holds(t, tree{"f": "by a", "same": "same", "new": "new"}, a, b)
	b.write("f", "by b")
	b.remove("new")
	holds(t, tree{"f": "by b", "same": "same"}, a, b)
	a.restores("", then)
	holds(t, base, a, b)
}

// Of three nodes, one was away and keeps an older version under a later time.
func TestRestoreAmongThreeNodes(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"f": "v1"})
	c := startNode(t, "c", nil)
	w := connect(a, c)
	holds(t, tree{"f": "v1"}, a, b, c)
	w.cut()
	a.write("f", "v2")
	holds(t, tree{"f": "v2"}, a, b)
	a.remove("f")
	holds(t, tree{}, a, b)
	w.restore()
	holds(t, tree{}, a, b, c)
	a.restores("f", time.Time{})
	holds(t, tree{"f": "v2"}, a, b, c)
}

func TestHistoryIsNotSharedWhereItIsPrivate(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"secret": "s", "mine": "m", "open": "o"})
	for _, p := range []string{"secret", "mine", "open"} {
		a.remove(p)
	}
	holds(t, tree{}, a, b)
	for n, pattern := range map[*node]string{b: "secret", a: "mine"} {
		if _, err := n.replica().Ignore(t.Context(), []string{pattern}); err != nil {
			t.Fatal(err)
		}
	}
	longAgo := time.Now().Add(-time.Hour)
	b.write(historydir.KeptPath("never-synced", time.Now()), "x")
	b.write(historydir.KeptPath("lost+found/1", longAgo), "x")
	b.write(historydir.KeptPath(".config/resonate/trusted_keys", longAgo), "x")
	b.write(historydir.KeptPath("sub/"+folder.MarkerPath, longAgo), "x")
	b.write(historydir.KeptPath("before-the-audit", longAgo), "x")
	var got []string
	for _, k := range a.allHistory("").Versions {
		got = append(got, k.Path)
	}
	if want := []string{"before-the-audit", "open"}; !slices.Equal(got, want) {
		t.Errorf("listed: got %q, want %q", got, want)
	}
	a.cannotRestore("secret", "not in the history", "secret")
}

func TestReceiveOnlyNodeSharesOnlyWhatWasSynced(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "synced", ignore.Name: ""}), newNode(t, "b", nil)
	b.o.Mode = Receive
	b.start()
	connect(a, b)
	holds(t, tree{"f": "synced", ignore.Name: ""}, a, b)
	a.remove("f")
	holds(t, tree{ignore.Name: ""}, a, b)
	local := time.Now().Add(time.Second)
	b.write(historydir.KeptPath("f", local), "local")
	if _, err := a.replica().Restore(t.Context(), "f", local.Truncate(time.Millisecond)); err == nil || !strings.Contains(err.Error(), "not shared") {
		t.Errorf("restore of a local change: got %v, want a refusal", err)
	}
	a.restores("f", time.Time{})
	holds(t, tree{"f": "synced", ignore.Name: ""}, a, b)
}

func TestRestoreLeavesNothingBehindIfThePeerDisconnects(t *testing.T) {
	t.Parallel()
	base := tree{"f": strings.Repeat("content", 1<<18)}
	a, b, w := sharing(t, base)
	a.remove("f")
	holds(t, tree{}, a, b)
	w.cutAfter(w.blocks.Load()+1<<19, func() { a.cannotRestore("f", "fetch it from", "f") })
	if _, err := os.Lstat(a.path("f")); !errors.Is(err, fs.ErrNotExist) || leftovers(a) != "" {
		t.Errorf("got %v and %q, want nothing left of the try", err, leftovers(a))
	}
	w.restore()
	settled(t, a, b)
	a.restores("f", time.Time{})
	holds(t, base, a, b)
}

func TestHistoryIsTrimmedToMakeRoomForAnIncomingVersion(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), newNode(t, "b", nil)
	b.o.DiskReserve = 1
	old := historydir.KeptPath("old", time.Now().Add(-time.Hour))
	b.write(old, "ten bytes.")
	var failed atomic.Bool
	b.on("fetch.create", func() error {
		if _, err := os.Lstat(b.path(old)); err != nil {
			return nil
		}
		failed.Store(true)
		return syscall.EDQUOT
	})
	b.start()
	until(t, "the history is measured", func() bool { return b.replica().pruner.Size() != nil })
	if s, err := b.replica().Status(t.Context()); err != nil || s.History.Versions != 1 || s.History.Inodes != 2 || s.History.Bytes < 512 {
		t.Errorf("size of the history: got %+v, %v, want the blocks of 1 version and its directory", s.History, err)
	}
	connect(a, b)
	a.write("f", "new")
	holds(t, tree{"f": "new"}, a, b)
	if !failed.Load() {
		t.Error("the history gave way before anything needed that")
	}
}

func TestClockOfAPeerIsReported(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"f": "f"})
	a.inLoop(func(r *Replica) {
		p, now := r.peers[b.replica().self], time.Now()
		if got := p.Skew.Ahead(now); got != 0 || p.Skew == (peer{}).Skew {
			t.Errorf("skew: got %v, want that the peer has reported a time like ours", got)
		}
	})
	until(t, "a clock that is an hour behind in the status", func() bool { // the peer may report its true time meanwhile
		a.inLoop(func(r *Replica) {
			now := time.Now()
			r.peers[b.replica().self].Skew.Heard(now.Add(-time.Hour).UnixMicro(), now)
			r.sessions.CheckMembersAndClocks(now)
		})
		ahead := a.status().Peers[0].ClockAheadSeconds
		return ahead >= -3610 && ahead <= -3590
	})
	if !strings.Contains(a.log.String(), "clock differs") {
		t.Error("the log does not name the clock")
	}
}

func TestRestoreOfADirectoryTakesNoTextForADatabase(t *testing.T) {
	a, b, _ := sharing(t, tree{"d/travel-journal": "diary"})
	text := strings.Repeat("page", 128)
	a.write("d/travel", text)
	a.remove("d/travel-journal")
	holds(t, tree{"d/travel": text}, a, b)
	a.restores("d", time.Time{})
	holds(t, tree{"d/travel": text, "d/travel-journal": "diary"}, a, b)
}

func TestRestoreOfADirectoryLeavesASpentJournalOut(t *testing.T) {
	a, b, _ := sharing(t, tree{"d/letter": "text", "d/x.db-journal": "undo"})
	committed := "SQLite format 3\x00pages"
	a.write("d/x.db", committed)
	a.remove("d/x.db-journal")
	a.remove("d/letter")
	holds(t, tree{"d/x.db": committed}, a, b)
	a.restores("d", time.Time{})
	holds(t, tree{"d/letter": "text", "d/x.db": committed}, a, b)
}

func TestRestoreForATimeKeepsPresentNames(t *testing.T) {
	t.Parallel()
	for _, top := range []string{"", "site", "web"} {
		a, b, _ := sharing(t, tree{"site/early": "1", "site/late": "2", "site/sub/gone": "3", "site/lost": "4"})
		before := time.Now()
		a.write("site/early", "spoilt")
		a.remove("site/sub")
		holds(t, tree{"site/early": "spoilt", "site/late": "2", "site/lost": "4"}, a, b)
		a.rename("site", "web")
		holds(t, tree{"web/early": "spoilt", "web/late": "2", "web/lost": "4"}, a, b)
		a.write("web/late", "spoilt too")
		a.remove("web/lost")
		holds(t, tree{"web/early": "spoilt", "web/late": "spoilt too"}, a, b)
		a.restores(top, before)
		holds(t, tree{"web/early": "1", "web/late": "2", "web/sub/gone": "3", "web/lost": "4"}, a, b)
		if exists(a.path("site")) {
			t.Errorf("restore %q has made a directory under the old name", top)
		}
	}
}

func TestRestoreTakesALogOfTheSameTimeAlong(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{"d/letter": "text"})
	files, written := tree{"d/letter": "text", "d/x.db": "SQLite format 3\x00pages", "d/x.db-wal": "commits"}, time.Now()
	for _, name := range []string{"d/x.db", "d/x.db-wal"} {
		a.write(name, files[name])
		if err := os.Chtimes(a.path(name), written, written); err != nil {
			t.Fatal(err)
		}
	}
	settled(t, a, b)
	a.remove("d")
	holds(t, tree{}, a, b)
	a.restores("d", time.Time{})
	holds(t, files, a, b)
}

// Only b has the deleted file, so a's own history may go for it.
func TestHistoryIsTrimmedToMakeRoomForARestore(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", tree{"f": "f"}), startNode(t, "b", nil)
	a.o.DiskReserve = 1
	old := historydir.KeptPath("old", time.Now().Add(-time.Hour))
	a.write(old, "ten bytes.")
	a.on("restore.create", func() error {
		if _, err := os.Lstat(a.path(old)); err != nil {
			return nil
		}
		return syscall.EDQUOT
	})
	a.start()
	connect(a, b)
	holds(t, tree{"f": "f"}, a, b)
	a.remove("f")
	holds(t, tree{}, a, b)
	a.restores("f", time.Time{})
	holds(t, tree{"f": "f"}, a, b)
}
