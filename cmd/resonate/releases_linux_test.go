package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/test/level"
)

// eachRelease runs a test for each archive that testdata/make-fixture.sh has made.
func eachRelease(t *testing.T, test func(t *testing.T, release string)) {
	t.Parallel()
	archives, err := filepath.Glob("testdata/releases/*.tar.gz")
	if len(archives) == 0 {
		t.Fatalf("found no archives (%v)", err)
	}
	for _, archive := range archives {
		release := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// TestStateOfEachRelease starts the nodes that a release has left, and compares them with what that release printed.
func TestStateOfEachRelease(t *testing.T) {
	eachRelease(t, func(t *testing.T, release string) {
		h := unpackRelease(t, release)
		h.mustBeWhole()
		h.mustBeMigrated(h.docs)
		h.mustBeMigrated(h.mirror)
		if h.has("usb.history") {
			h.mustPrint(h.usb, "history", "-local")
			h.mustPrint(h.usb, "peers")
			if h.meta(h.usb).IsCurrent() {
				t.Error("the portable disk has a format that 0.7 refuses")
			}
		}
	})
}

// TestStoredDeviceHookAndCode uses the device, the hook and the reusable code that a release has stored.
func TestStoredDeviceHookAndCode(t *testing.T) {
	t.Parallel()
	h := unpackRelease(t, "0.8")
	p, invitation := &phone{d: h.docs}, control.Invitation{}
	for name, into := range map[string]any{"docs.devices": &p.login, "docs.invite": &invitation} {
		text, err := os.ReadFile(h.expected(name))
		h.must(errors.Join(err, json.Unmarshal(text, into)))
	}
	h.docs.start(storedBoot)

	p.connect()
	h.must(errors.Join(p.read("notes"), p.put("notes", "from the phone")))
	h.docs.holds("notes", "from the phone")
	h.docs.holds("../copy-of-notes", "from the phone") // the hook writes it

	joiner := h.add("joiner", h.docs)
	joiner.state, joiner.args = filepath.Join(h.root, "state-of-joiner"), onLoopback
	address := fmt.Sprint("127.0.0.1:", h.docs.lastPort())
	joiner.mustRun("join", append([]string{address, invitation.Code, "-no-daemon", "-port", "0"}, onLoopback...)...)
	joiner.start()
	joiner.holds("notes", "from the phone")
}

// TestReadersLeaveOldStateAlone runs the commands that must not write, on state that is not migrated.
func TestReadersLeaveOldStateAlone(t *testing.T) {
	eachRelease(t, func(t *testing.T, release string) {
		h := unpackRelease(t, release)
		before := h.contents()
		listing := h.run("serve", "-list", "-dir", h.docs.dir)
		if got := bytes.Count(listing, []byte(`"held":"burst"`)); got != 5 {
			t.Errorf("the listing of a dry run has %d held deletions, want 5:\n%s", got, listing)
		}
		// 0.1 and 0.2 have recorded no flags.
		if listing := h.run("serve", "-list", "-dir", h.mirror.dir); release != "0.1" && release != "0.2" && !bytes.Contains(listing, []byte(`"mode":"receive"`)) {
			t.Errorf("the listing of a dry run does not have the recorded mode:\n%s", listing)
		}
		if h.has("docs.select") {
			h.mustPrint(h.docs, "select")
		}
		h.run("ignore", "-dir", h.docs.dir)
		_ = h.docs.command("status", "-dir", h.docs.dir).Run() // it fails, because no daemon runs
		_ = h.docs.command("check", "-dir", h.docs.dir).Run()  // it reports that the inodes are new
		after := h.contents()
		maps.DeleteFunc(after, func(path, text string) bool { old, ok := before[path]; delete(before, path); return ok && old == text })
		if len(before)+len(after) > 0 {
			t.Errorf("removed: %q; written: %q", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
		}
	})
}

// A command that changes the rules of a stopped folder migrates it first. The old file would else undo the change.
func TestChangeOfRulesMigrates(t *testing.T) {
	t.Parallel()
	h := unpackRelease(t, "0.6")
	h.must(os.WriteFile(filepath.Join(h.stateOf(h.docs), "git-exposed"), []byte(rareFiles["0.6"]["git-exposed"]), 0o600))
	h.must(os.WriteFile(filepath.Join(h.docs.dir, ".env"), nil, 0o600))
	h.run("ignore", "-dir", h.docs.dir, "-remove", "/.env")
	h.mustBeMigrated(h.docs)
	if text, err := os.ReadFile(filepath.Join(h.stateOf(h.docs), "ignored-paths")); err != nil || bytes.Contains(text, []byte(".env")) {
		t.Errorf("ignored-paths has %q, %v; want the path released", text, err)
	}
}

// rareFiles are what releases have stored in cases that their archives lack.
var rareFiles = map[string]map[string]string{
	"0.3": {"origins": "0123456789abcdef0123 456789abcdef01234567\n", "renamed": `"old-name" "new-name"` + "\n"},
	"0.4": {"renamed": `"old-name" "new-name"` + "\n", "renamed-unlocked": `7 "albums" "photos"` + "\n"},
	"0.6": {"git-exposed": `".env" false 1 0 true` + "\n"},
}

// TestMigrationSurvivesACrash kills a daemon before each write of the migration in turn.
func TestMigrationSurvivesACrash(t *testing.T) {
	level.Slow(t)
	strikeMigration(t, "kill")
}

// TestMigrationSurvivesAnError fails each of those writes.
func TestMigrationSurvivesAnError(t *testing.T) {
	level.E2E(t)
	strikeMigration(t, "EIO")
}

func strikeMigration(t *testing.T, how string) {
	// The writes of each step. In 0.3 they concern the mirror, whose settings are in no configuration file.
	writes := map[string]map[string]int{
		"0.1": {"index": 1},
		"0.3": {"index": 1, "renames": 2, "settings": 2, "origins": 1},
		"0.4": {"index": 1, "renames": 3, "selection": 1},
		"0.6": {"ignored": 2},
		"0.7": {"index": 1, "selection": 1, "history": 2},
	}
	eachRelease(t, func(t *testing.T, release string) {
		for step, count := range writes[release] {
			for n := 1; n <= count; n++ {
				strike := fmt.Sprintf("migrate.%s:%d:%s", step, n, how)
				t.Run(strike, func(t *testing.T) {
					t.Parallel()
					h := unpackRelease(t, release)
					d := h.docs
					if release == "0.3" {
						d = h.mirror
					}
					for name, text := range rareFiles[release] {
						h.must(os.WriteFile(filepath.Join(h.stateOf(d), name), []byte(text), 0o600))
					}
					alone := &daemon{c: h.cluster, name: d.name, dir: d.dir, log: d.log, bare: d.bare, args: d.args}
					t.Cleanup(alone.kill)
					alone.launch(storedBoot, envFault+"="+strike)
					if goesOn := step == "history" && how == "EIO"; alone.answers() != goesOn { // the next start converts the rest
						t.Fatalf("the daemon runs after that write: got %v, want %v", !goesOn, goesOn)
					}
					alone.kill()
					if raised := h.meta(d).IsCurrent(); raised != (step != "index") {
						t.Errorf("the format is raised: got %v, but that must be the first write", raised)
					}
					if d == h.mirror && !bytes.Contains(h.run("serve", "-list", "-dir", d.dir), []byte(`"mode":"receive"`)) {
						t.Error("the recorded mode is lost")
					}
					h.mustBeWhole()
					h.mustBeMigrated(d)
				})
			}
		}
	})
}

// mustBeWhole runs both daemons, compares them with what the release has printed, and stops them.
func (h *storedHome) mustBeWhole() {
	h.t.Helper()
	h.docs.start(storedBoot, envLocks+"="+clusterLocks)
	h.mustPrint(h.docs, "tree") // before a peer could supply it
	h.mustPrint(h.docs, "peers")
	h.mirror.start(storedBoot)
	h.mustPrint(h.mirror, "peers")
	for _, d := range []*daemon{h.docs, h.mirror} {
		h.mustPrint(d, "status")
		h.mustPrint(d, "history", "-local")
		h.mustPrint(d, "held")
	}
	h.mustPrintAs("docs.tree", h.mirror, "tree")
	h.mustPrint(h.docs, "locks")
	if h.has("docs.select") {
		h.mustPrint(h.docs, "select")
	}
	for path, want := range map[string]string{"mirror/late": "only in the intents\n", "mirror/script": "a local change\n", "mirror/drafts/1": "first drafts/1\n"} {
		if got, err := os.ReadFile(filepath.Join(h.root, path)); string(got) != want {
			h.t.Errorf("%s has %q, %v; want %q", path, got, err, want)
		}
	}
	h.mirror.stop()
	h.docs.stop()
}

// mustBeMigrated checks that a stopped node has no old forms, and that the releases before 0.8 refuse it.
func (h *storedHome) mustBeMigrated(d *daemon) {
	h.t.Helper()
	if !h.meta(d).IsCurrent() {
		h.t.Errorf("%s: the format of the index is not raised", d.name)
	}
	top := filepath.Join(d.dir, folder.HistoryDir)
	h.must(filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
		if err == nil && path != top && !strings.Contains(e.Name(), "~") {
			h.t.Errorf("%s has kept its name", path)
		}
		return err
	}))
	for _, name := range []string{"flags.toml", "origins", "git-exposed", "renamed", "renamed-unlocked"} {
		if _, err := os.Lstat(filepath.Join(h.stateOf(d), name)); err == nil {
			h.t.Errorf("%s: %s is still there", d.name, name)
		}
	}
}

// meta returns the meta record of a stopped node.
func (h *storedHome) meta(d *daemon) index.Meta {
	h.t.Helper()
	x, err := index.OpenReadOnly(filepath.Join(h.stateOf(d), "index.db"))
	h.must(err)
	defer x.Close()
	return x.Meta()
}

// lasting has the JSON fields of each command that an upgrade must not change.
var lasting = map[string][]string{
	"status":  {"node_id", "mode"},
	"peers":   {"id", "key", "admitted"}, // a name follows the host name
	"tree":    {"path", "kind", "mode", "size", "mtime", "hash", "target"},
	"history": {"path", "time", "size", "mtime", "kind"}, // the file is renamed
	"held":    {"path", "kind"},
	"locks":   {"id", "resource", "mode", "token", "node", "why"},
	"select":  {"all", "selected", "unselected"},
}

// lastingPart returns those fields of each object in a command's output, sorted.
func lastingPart(command string, output []byte) (rows []string, _ error) {
	if output = bytes.TrimSpace(output); !bytes.HasPrefix(output, []byte("[")) {
		output = fmt.Appendf(nil, "[%s]", output)
	}
	var objects []map[string]any
	err := json.Unmarshal(output, &objects)
	for _, o := range objects {
		if o["session"] != true { // such a lock ends with its daemon
			maps.DeleteFunc(o, func(key string, _ any) bool { return !slices.Contains(lasting[command], key) })
			rows = append(rows, fmt.Sprint(o))
		}
	}
	slices.Sort(rows)
	return rows, err
}

// mustPrint waits until a command prints of a folder what the release has printed.
func (h *storedHome) mustPrint(d *daemon, command string, flags ...string) {
	h.t.Helper()
	h.mustPrintAs(d.name+"."+command, d, command, flags...)
}

func (h *storedHome) mustPrintAs(expected string, d *daemon, command string, flags ...string) {
	h.t.Helper()
	text, err := os.ReadFile(h.expected(expected))
	h.must(err)
	want, err := lastingPart(command, text)
	if h.must(err); len(want) == 0 {
		h.t.Fatalf("the archive expects nothing in %s", expected)
	}
	h.until(time.Minute, func() error {
		var complaints bytes.Buffer
		cmd := d.command(append([]string{command, "-json", "-dir", d.dir}, flags...)...)
		cmd.Stderr = &complaints
		out, _ := cmd.Output() // status exits with 3 while changes are held
		got, err := lastingPart(command, out)
		if err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("%s of %s (%v; %q): got\n%s\nwant\n%s",
				command, d.name, err, &complaints, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		return nil
	})
}
