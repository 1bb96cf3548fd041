package replica

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"
)

// A backupScene is two nodes that have synced lastWeek, and then b's work since. a is stopped and disconnected.
type backupScene struct {
	a, b  *node
	w     *wire
	saved string // has a's folder and state of last week
}

var (
	lastWeek = tree{"report": "last week", "gone": "gone", "old/x": "x", "same": "same", "d/same": "same", "mode": "mode", "link": "-> same"}
	thisWeek = tree{"report": "this week", "new": "new", "fresh/y": "y", "same": "same", "d/same": "same", "mode": "mode", "link": "-> same"}
)

func newBackupScene(t *testing.T) *backupScene {
	s := &backupScene{a: startNode(t, "a", lastWeek), b: startNode(t, "b", nil), saved: t.TempDir()}
	s.w = connect(s.a, s.b)
	holds(t, lastWeek, s.a, s.b)
	s.stop()
	s.shell(`cp -a "$dir" "$saved/folder"; ln "$dir/.resonate/generation" "$saved"; cp -a "$state" "$saved/state"`)
	s.start()
	s.b.write("report", "this week")
	s.b.write("new", "new")
	s.b.write("fresh/y", "y")
	s.b.remove("gone")
	s.b.remove("old")
	if err := os.Chmod(s.b.path("mode"), 0o600); err != nil {
		t.Fatal(err)
	}
	settled(t, s.b)
	holds(t, thisWeek, s.a, s.b)
	s.stopSynced()
	return s
}

// stopSynced stops a when it knows that b has the same tree.
func (s *backupScene) stopSynced() {
	s.a.t.Helper()
	until(s.a.t, "a knows that it is synced", func() (synced bool) {
		s.a.inLoop(func(r *Replica) {
			p := r.peers[s.b.replica().Node()]
			synced = p != nil && p.WasEqual && p.Idle()
		})
		return synced
	})
	s.stop()
}

func (s *backupScene) stop() {
	s.a.t.Helper()
	settled(s.a.t, s.a)
	s.w.cut()
	if err := s.a.end(); err != nil {
		s.a.t.Fatal(err)
	}
}

func (s *backupScene) start() {
	s.a.start()
	s.w.restore()
}

// shell runs commands as a's administrator does. They begin in a later tick of the file system's clock.
func (s *backupScene) shell(script string) {
	s.a.t.Helper()
	cmd := exec.Command("sh", "-ec", "sleep 0.1; "+script)
	cmd.Env = append(os.Environ(), "dir="+s.a.dir, "state="+s.a.o.StateHome, "saved="+s.saved)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.a.t.Fatalf("%s: %v %s", script, err, out)
	}
}

// asks waits until a holds exactly these paths.
func (s *backupScene) asks(want ...string) {
	s.a.t.Helper()
	eventually(s.a.t, "what a holds", func() string {
		var got []string
		status := s.a.status()
		for _, h := range status.Held {
			got = append(got, h.Path)
		}
		if status.State != "held" || !slices.Equal(got, want) {
			return fmt.Sprintf("%s: got %q, want %q", status.State, got, want)
		}
		return ""
	})
	settled(s.a.t, s.a)
}

func (s *backupScene) revert() {
	s.a.t.Helper()
	if _, err := s.a.replica().Revert(s.a.t.Context(), nil); err != nil {
		s.a.t.Fatal(err)
	}
}

const replaceFolder = `rm -rf "$dir"; cp -a "$saved/folder" "$dir"`

// The peer's newer work comes to a folder that was restored. What the peer has deleted is held, over a restart too.
func TestFolderFromABackup(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, script string
		held         []string
	}{
		{"replaced", replaceFolder, []string{"gone", "old", "old/x"}},
		{"files alone", `rm -rf "$dir"/*; cp -a "$saved"/folder/* "$dir"`, []string{"gone", "old", "old/x"}},
		{"copied over", `cp -a "$saved"/folder/. "$dir"`, []string{"gone", "old", "old/x"}},
		{"from hard links", replaceFolder + `; cp -a "$saved/generation" "$dir/.resonate"`, []string{"gone", "old", "old/x"}},
		{"without its times", `rm -rf "$dir"; cp -R "$saved/folder" "$dir"`, []string{"gone", "old", "old/x", "report"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := newBackupScene(t)
			s.shell(row.script)
			for range 2 {
				s.start()
				s.asks(row.held...)
				if d := s.b.tree().diff(thisWeek); d != "" {
					t.Fatalf("at the peer: %s", d)
				}
				s.stop()
			}
			s.start()
			s.asks(row.held...)
			s.revert()
			holds(t, thisWeek, s.a, s.b)
			for _, n := range []*node{s.a, s.b} {
				if info, err := os.Stat(n.path("mode")); err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("the peer's chmod at %s: got %v, %v, want 0600", n.name, info.Mode(), err)
				}
			}
			if !s.a.keeps("last week") || !s.a.keeps("gone") {
				t.Errorf("the history lacks what the backup had: %v", s.a.history())
			}
			s.stop()
			s.a.remove("new") // an ordinary deletion again
			s.start()
			until(t, "the deletion is sent", func() bool { return s.b.tree()["new"] == "" })
		})
	}
}

// What the user does in a restored folder is sent, unless it would replace newer work.
func TestWorkInARestoredFolder(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.shell(replaceFolder + `; cd "$dir"; printf edited >same; printf mine >mine; printf "last week, edited" >report; rm d/same`)
	s.start()
	s.asks("d/same", "gone", "old", "old/x", "report")
	want := maps.Clone(thisWeek)
	want["same"], want["mine"] = "edited", "mine"
	eventually(t, "the peer", func() string { return s.b.tree().diff(want) })
	if _, err := s.a.replica().Approve(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	maps.Copy(want, tree{"gone": "gone", "old/x": "x", "report": "last week, edited", "d/": ""})
	delete(want, "d/same")
	holds(t, want, s.a, s.b)
}

// A restored folder waits for its peer, also over a kill. An edit of an outdated file meanwhile is a conflict.
func TestRestoredFolderWithoutAPeer(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.shell(replaceFolder)
	s.a.start()
	settled(t, s.a)
	s.a.kill()
	s.a.start()
	settled(t, s.a)
	s.a.write("report", "last week, edited")
	settled(t, s.a)
	s.w.restore()
	s.asks("gone", "old", "old/x")
	s.revert()
	until(t, "a conflict copy", func() bool { return len(s.b.tree().copies()) == 1 })
	got := sameFolders(t, s.a, s.b)
	if got["new"] != "new" || got["report"] != "last week, edited" || got[got.copies()[0]] != "this week" {
		t.Errorf("got %v, want the peer's new file, and both reports", got)
	}
}

// A node whose state was restored does not take what it had synced since for its user's edits.
func TestStateFromABackup(t *testing.T) {
	t.Parallel()
	for name, boot := range map[string]string{"same boot": "boot-1", "another boot": "boot-2"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newBackupScene(t)
			s.b.write("report", "today")
			s.b.remove("new")
			settled(t, s.b)
			s.shell(`rm -rf "$state"; cp -a "$saved/state" "$state"; printf edited >"$dir/same"`)
			s.a.o.BootID = boot
			s.start()
			want := maps.Clone(thisWeek)
			want["report"], want["same"] = "today", "edited"
			delete(want, "new")
			holds(t, want, s.a, s.b)
			until(t, "in sync", func() bool { st := s.a.status(); return st.State == "in sync" && len(st.Held) == 0 })
		})
	}
}

// A backup of a running machine may have a folder that is a little newer than the state. Its files are no edits either.
func TestStateAndFolderFromTwoMoments(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.b.write("report", "today")
	s.b.remove("new")
	settled(t, s.b)
	s.shell(`rm -rf "$state"; cp -a "$saved/state" "$state"; mv "$dir" "$saved/later"; cp -a "$saved/later" "$dir"; printf edited >"$dir/same"`)
	s.start()
	want := maps.Clone(thisWeek)
	want["report"], want["same"] = "today", "edited"
	delete(want, "new")
	holds(t, want, s.a, s.b)
}

// A file counts as synced although its commit came before a peer had it.
func TestStateFromABackupAfterALateSync(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.a.start()
	s.a.write("late", "late")
	settled(t, s.a)
	s.w.restore()
	s.stopSynced()
	s.b.remove("late")
	settled(t, s.b)
	s.shell(`rm -rf "$state"; cp -a "$saved/state" "$state"`)
	s.start()
	if got := sameFolders(t, s.a, s.b); !maps.Equal(got, thisWeek) {
		t.Errorf("got %v, want %v", got, thisWeek)
	}
}

// Ordinary work while the daemon is stopped does not look like a backup.
func TestWorkThatIsNoBackup(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.shell(`cd "$dir"; rm report new; cp -a "$saved/folder/report" "$saved/folder/gone" .`)
	s.start()
	want := maps.Clone(thisWeek)
	want["report"], want["gone"] = "last week", "gone"
	delete(want, "new")
	holds(t, want, s.a, s.b)
}

// A machine and its clone are used by turns, and each edits the same file. Both edits stay in the folder.
func TestCloneUsedByTurns(t *testing.T) {
	t.Parallel()
	for _, early := range []bool{false, true} {
		t.Run(fmt.Sprint("the offline edit is published first: ", early), func(t *testing.T) {
			t.Parallel()
			s := newBackupScene(t)
			s.shell(`mkdir "$saved/off"; cp -a "$dir" "$saved/off/folder"; cp -a "$state" "$saved/off/state"`)
			changeMachines := func() {
				s.shell(`cd "$saved"; mv off on; mkdir off; mv "$dir" off/folder; mv "$state" off/state
					mv on/folder "$dir"; mv on/state "$state"; rmdir on`)
			}
			s.a.write("report", "offline")
			if early {
				s.a.start()
				settled(t, s.a)
				s.stop()
			}
			changeMachines()
			s.start()
			until(t, "in sync", func() bool { return s.a.status().State == "in sync" })
			s.a.write("report", "online")
			until(t, "the edit is sent", func() bool { return s.b.tree()["report"] == "online" })
			s.stop()
			changeMachines()
			s.start()
			eventually(t, "both edits", func() string {
				got := s.b.tree()
				if c := got.copies(); len(c) == 1 && (got["report"]+got[c[0]] == "onlineoffline" || got["report"]+got[c[0]] == "offlineonline") {
					return ""
				}
				return fmt.Sprint(got)
			})
			sameFolders(t, s.a, s.b)
		})
	}
}

// A copy to a new disk that was made while the daemon ran may have an outdated file, and a current generation.
func TestOutdatedFileOnANewDisk(t *testing.T) {
	t.Parallel()
	s := newBackupScene(t)
	s.shell(`cp -a "$dir" "$saved/new"; cp -a "$saved/folder/report" "$saved/new"; rm -rf "$dir"; cp -a "$saved/new" "$dir"`)
	s.start()
	s.asks("report")
	s.revert()
	holds(t, thisWeek, s.a, s.b)
}
