package replica

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// sendsAll makes a node one of an earlier version, which sends what is resonate's own.
func (n *node) sendsAll() {
	n.tune = func(r *Replica) { r.rules.Reserve(func(string, string) *ignore.Rule { return nil }) }
}

// ours returns what a status tells of what is not synchronised for being resonate's own.
func (n *node) ours() control.Status {
	n.t.Helper()
	s, err := n.replica().Status(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	return s
}

func TestOwnStateFilesAreNotSynced(t *testing.T) {
	t.Parallel()
	id := merkle.NodeID{7}.String()
	own := tree{
		".config/resonate/home.toml": "settings", "x/y/resonate/" + id + "/key": "of another user", "x/z/resonate/" + id + "/index.db": "of a third",
		"etc/resonate/trusted_keys": "keys", "etc/resonate/it.toml": "settings beside them", "copy/" + id + "/key": "moved away",
		"x/y/resonate/machine/key": "of that user's machine", "x/y/resonate/machine/system": "its tag",
		"p/.resonate/history/f": "a copy of a folder's", ".config/systemd/user/resonate@.service": "unit",
	}
	synced := tree{
		rule: "!*\n!resonate/\n!.resonate/\n", ".config/f": "f", "src/resonate/main.go": "the program is one like any other", "p/f": "f",
		"resonate@home": "no unit",
	}
	a, b := newNode(t, "a", own), newNode(t, "b", nil)
	synced.write(t, a.dir)
	a.o.StateHome, a.o.ConfigHome, a.o.RuntimeDir = a.path("my/state"), a.path(".config"), a.path("run")
	a.start()
	b.start()
	connect(a, b)
	for _, dir := range []string{".config/systemd/user/", "copy/" + id + "/", "etc/resonate/", "my/state/", "x/y/resonate/machine/", "x/z/resonate/"} {
		synced[dir] = "" // which others may use, too
	}
	holds(t, synced, b)
	for path, content := range own {
		if got, err := os.ReadFile(a.path(path)); err != nil || string(got) != content {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
		if w := a.why(path); w.State != "own" {
			t.Errorf("why %s: got %+v", path, w)
		}
	}
	for _, path := range a.synced() {
		if strings.Contains(path, "my/state/") || own[path] != "" {
			t.Errorf("%s was reported", path)
		}
	}
	want := []string{
		".config/resonate", ".config/systemd/user/resonate@.service", "copy/" + id, "etc/resonate", "my/state/resonate", "p/.resonate",
		"x/y/resonate/" + id, "x/y/resonate/machine", "x/z/resonate/" + id,
	}
	if got := a.ours().Own; !slices.Equal(got, want) {
		t.Errorf("status: got %q, want %q", got, want)
	}
}

// An earlier release sends resonate's own files, and has those that others have sent. This node takes and gives none.
func TestStateFilesAreNotExchangedWithAnOldPeer(t *testing.T) {
	t.Parallel()
	mine := tree{".config/resonate/home.toml": "mine", "p/.resonate/note": "mine", ".local/state/resonate/secret": "mine"}
	a, b := newNode(t, "a", tree{"p/f": "f", "q/f": "f"}), newNode(t, "b", tree{
		".config/resonate/home.toml": "theirs", ".config/resonate/new.toml": "theirs", "p/.resonate/note": "theirs", "q/.resonate/note": "theirs",
	})
	mine.write(t, a.dir)
	b.sendsAll()
	a.start()
	b.start()
	connect(a, b)
	b.write("p/g", "g")
	root := func(n *node) (h merkle.Hash) {
		n.inLoop(func(r *Replica) {
			if !r.backlog.busy(unsettled) {
				h = r.tree.Root().State
			}
		})
		return h
	}
	same := func(what string, want tree) {
		t.Helper()
		maps.Copy(want, mine)
		eventually(t, what, func() string {
			if d := a.tree().diff(want); d != "" {
				return d
			}
			if h := root(a); h.IsZero() || h != root(b) {
				return "not in sync"
			}
			return ""
		})
	}
	same("first sync", tree{"p/f": "f", "p/g": "g", "q/f": "f"})
	b.write(".config/resonate/home.toml", "changed")
	b.remove("p/.resonate/note")
	if err := os.Rename(b.path("q"), b.path("r")); err != nil {
		t.Fatal(err)
	}
	same("after edits and a move", tree{"p/f": "f", "p/g": "g", "r/f": "f"})
	b.moveIn(tree{"d/f": "f", "d/.resonate/note": "theirs", "d/.config/resonate/it.toml": "theirs"})
	same("after a new directory", tree{"p/f": "f", "p/g": "g", "r/f": "f", "d/f": "f", "d/.config/": ""})
	if err := errors.Join(os.Rename(b.path("p"), b.path("s")), os.RemoveAll(b.path("d"))); err != nil {
		t.Fatal(err)
	}
	same("after a move of what holds a's own", tree{"s/f": "f", "s/g": "g", "r/f": "f"})
	if err := os.RemoveAll(b.path(".config")); err != nil {
		t.Fatal(err)
	}
	same("after a recursive deletion", tree{"s/f": "f", "s/g": "g", "r/f": "f"})
}

// The files that an earlier release has sent stay in the tree, but no peer gets them, and changes elsewhere do not
// apply.
func TestStateFilesThatWereSyncedAreNoLongerSent(t *testing.T) {
	t.Parallel()
	const secret = ".local/state/resonate/secret"
	a, b := newNode(t, "a", tree{"f": "f", secret: "of a"}), newNode(t, "b", nil)
	a.sendsAll()
	b.sendsAll()
	a.start()
	b.start()
	w := connect(a, b)
	holds(t, tree{"f": "f", secret: "of a"}, a, b)
	e := a.entry(secret)
	w.cut()
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.tune = nil
	a.start()
	w.restore()
	a.write("g", "g")
	until(t, "b has g", func() bool { return b.tree()["g"] == "g" })
	if _, err := a.replica().blocks.For(new(peer)).OpenContent(secret, e.Content); err == nil {
		t.Error("the content is still given away")
	}
	if data := a.replica().sessions.ReadInline(secret, 4); data != nil {
		t.Errorf("it goes along with announcements: %q", data)
	}
	a.write(secret, "changed")
	b.remove(secret)
	b.write("h", "h")
	until(t, "a has h", func() bool { return a.tree()["h"] == "h" })
	settled(t, a)
	if got := a.tree()[secret]; got != "changed" {
		t.Errorf("at a: got %q, want what was written there", got)
	}
	if got, there := b.tree()[secret]; there {
		t.Errorf("b was sent %q", got)
	}
}

// A folder of an earlier release gets this protection at its next start.
func TestGitNeitherAddsNorCleansTheStateDir(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		skip(t, "no git: %v", err)
	}
	a := startNode(t, "a", tree{"f": "f"})
	settled(t, a)
	if err := errors.Join(a.end(), os.Remove(a.path(folder.StateDir+"/.gitignore"))); err != nil {
		t.Fatal(err)
	}
	a.start()
	git := func(args ...string) string {
		t.Helper()
		cmd := exec.Command("git", append([]string{"-C", a.dir}, args...)...)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL=/dev/null")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	git("init", "-q")
	if got := git("add", "-A", "-n"); got != "add 'f'\n" {
		t.Errorf("git add -A: got %q, want f alone", got)
	}
	git("add", "f")
	git("clean", "-fdq")
	for _, path := range []string{folder.MarkerPath, folder.StateDir + "/lock", folder.HistoryDir, folder.StateDir + "/.gitignore"} {
		if _, err := os.Lstat(a.path(path)); err != nil {
			t.Errorf("after git clean -fd: %v", err)
		}
	}
}
