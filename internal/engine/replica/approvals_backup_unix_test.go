//go:build unix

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

const replaceFolder = `rm -rf "$dir"; cp -a "$saved/folder" "$dir"`

func TestWorkInARestoredFolderIsSentUnlessItReplacesNewerWork(t *testing.T) {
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
