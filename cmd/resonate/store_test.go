//go:build unix

package main

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/store/storetest"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// A storeWorld is some machines and the store through which they sync.
type storeWorld struct {
	*cluster
	address, phrase string
	env             []string // of all commands and daemons
	keys            []string // the variables for create and join
	said            []byte   // all that commands have printed, except the phrase
}

func newStoreWorld(t *testing.T, address string) *storeWorld {
	w := &storeWorld{cluster: newCluster(t), address: address}
	if address == "" {
		w.address = filepath.Join(w.root, "store")
	}
	return w
}

// machine adds a folder that has a state directory of its own.
func (w *storeWorld) machine(name string, peers ...*daemon) *daemon {
	d := w.add(name, peers...)
	d.state = filepath.Join(w.root, name+"-state")
	return d
}

// try runs a command on a machine, with the phrase as its input, and returns what it prints.
func (w *storeWorld) try(d *daemon, env []string, args ...string) (stdout, stderr string, code int) {
	w.t.Helper()
	exe, err := os.Executable()
	w.must(err)
	var out, errs strings.Builder
	cmd := exec.CommandContext(w.t.Context(), w.program(exe), append(args, "-dir", d.dir)...)
	cmd.Env = slices.Concat(d.environment(), w.env, env, []string{"RESONATE_PORT=0", "RESONATE_LOG_LEVEL=debug"})
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(w.phrase), &out, &errs
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		w.must(err)
	}
	if w.said = append(w.said, errs.String()...); !slices.Contains(args, "create") {
		w.said = append(w.said, out.String()...)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// expect runs a command, and demands its exit code and a text in its output. It returns the standard output.
func (w *storeWorld) expect(d *daemon, code int, text string, args ...string) string {
	w.t.Helper()
	var env []string
	if slices.Contains(args, w.address) {
		env = w.keys
	}
	out, errs, got := w.try(d, env, args...)
	if got != code || !strings.Contains(out+errs, text) {
		w.t.Fatalf("%s on %s: got exit code %d, want %d and %q:\n%s%s", args, d.name, got, code, text, out, errs)
	}
	return out
}

// await repeats a command until it succeeds and prints a text.
func (w *storeWorld) await(d *daemon, text string, args ...string) {
	w.t.Helper()
	w.until(time.Minute, func() error {
		if out, errs, code := w.try(d, nil, args...); code != 0 || !strings.Contains(out, text) {
			return fmt.Errorf("%s on %s: got exit code %d, want %q:\n%s%s", args, d.name, code, text, out, errs)
		}
		return nil
	})
}

func (w *storeWorld) create(d *daemon) {
	w.t.Helper()
	w.phrase = strings.TrimSpace(w.expect(d, 0, "created the store", "store", "create", w.address, "-yes"))
}

func (w *storeWorld) join(d *daemon) {
	w.t.Helper()
	w.expect(d, 0, "joined the store", "store", "join", w.address, "-yes")
}

func (w *storeWorld) sync(machines ...*daemon) {
	w.t.Helper()
	for _, d := range machines {
		w.expect(d, 0, "in sync with the store", "sync")
	}
}

func (w *storeWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *storeWorld) put(d *daemon, files map[string]string) {
	w.t.Helper()
	for name, text := range files {
		path := filepath.Join(d.dir, name)
		w.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
	}
}

// contents reads all files below a directory.
func (w *storeWorld) contents(dir string) map[string]string {
	w.t.Helper()
	files := map[string]string{}
	// Not os.DirFS, which refuses names that are not UTF-8.
	w.must(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			name, _ := filepath.Rel(dir, path)
			files[filepath.ToSlash(name)] = string(data)
		}
		return err
	}))
	return files
}

// holds demands that a machine has exactly these files.
func (w *storeWorld) holds(d *daemon, want map[string]string) {
	w.t.Helper()
	got := w.contents(d.dir)
	maps.DeleteFunc(got, func(name, _ string) bool { return strings.HasPrefix(name, ".resonate/") })
	if !maps.Equal(got, want) {
		safety.Fatalf(w.t, "%s has %.40q, want %.40q", d.name, got, want)
	}
}

func randomText(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

// neverTogether has three machines take turns, loses them all, and recovers the folder on a fourth.
func (w *storeWorld) neverTogether() {
	a, b, c := w.machine("a"), w.machine("b"), w.machine("c")
	large := randomText(9 << 20)
	w.put(a, map[string]string{"large": large, "old/moved": "moved", "deleted": "deleted", "edited": "first", "empty": ""})
	w.put(c, map[string]string{"from-c": "c"})
	w.create(a)
	w.join(b)
	w.join(c)

	a.start(w.env...)
	w.must(errors.Join(os.Remove(a.dir+"/deleted"), os.Rename(a.dir+"/old", a.dir+"/new")))
	w.expect(a, 0, "", "wait")
	w.await(a, "everything is uploaded", "status")
	w.await(a, `"uploaded": true`, "status", "-json")
	w.expect(a, 0, w.address, "store")
	w.expect(a, 0, "", "config")
	a.kill()

	w.put(b, map[string]string{"edited": "second"})
	b.start(w.env...)
	w.expect(b, 0, "", "wait")
	b.stop()
	w.sync(c, a)
	want := map[string]string{"large": large, "new/moved": "moved", "edited": "second", "empty": "", "from-c": "c"}
	for _, d := range w.daemons {
		w.holds(d, want)
	}
	w.expect(c, 0, "checked 3 heads", "store", "check")
	w.keepsSecrets()

	for _, d := range w.daemons {
		w.must(errors.Join(os.RemoveAll(d.dir), os.RemoveAll(d.state)))
	}
	w.must(os.RemoveAll(w.root + "/config"))
	fresh := w.machine("new")
	w.join(fresh)
	w.holds(fresh, want)
}

// keepsSecrets looks for the phrase and the keys in all that the machines have written and printed.
func (w *storeWorld) keepsSecrets() {
	files := w.contents(w.root)
	files["the output"] = string(w.said)
	for name, text := range files {
		secrets := []string{w.phrase, strings.ReplaceAll(w.phrase, "-", "")}
		if !strings.HasSuffix(name, "/store/access") {
			secrets = append(secrets, "AGE-SECRET-KEY")
			for _, variable := range w.keys {
				secrets = append(secrets, variable[strings.Index(variable, "=")+1:])
			}
		} else if info, err := os.Stat(filepath.Join(w.root, name)); err != nil || info.Mode().Perm() != 0o600 {
			w.t.Errorf("%s: got %v, %v, want mode 0600", name, info, err)
		}
		for _, secret := range secrets {
			if strings.Contains(text, secret) {
				w.t.Errorf("%s contains %s", name, secret)
			}
		}
		if strings.HasSuffix(name, ".log") && strings.Contains(text, "msg=connected") {
			w.t.Errorf("%s reports a connection:\n%s", name, text)
		}
	}
}

func TestStoreInDirectory(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	newStoreWorld(t, "").neverTogether()
}

func TestStoreOverSFTPOnServers(t *testing.T) {
	address, bin := storetest.SFTP(t)
	_, readOnly := storetest.SFTP(t, "-R")
	w := newStoreWorld(t, address)
	w.env = []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	w.neverTogether()

	d := w.daemons[len(w.daemons)-1]
	w.put(d, map[string]string{"more": "more"})
	w.env = []string{"PATH=" + readOnly + ":" + os.Getenv("PATH")}
	w.expect(d, exitTimeout, "the store is read-only", "sync")
}

func TestStoreInS3OnServers(t *testing.T) {
	address, keys := storetest.S3(t)
	w := newStoreWorld(t, address)
	w.keys = []string{accessKeyVariable + "=" + keys.AccessKey, secretKeyVariable + "=" + keys.SecretKey}
	w.neverTogether()

	w.keys[1] = secretKeyVariable + "=wrong"
	w.expect(w.machine("wrong"), exitFailed, "check the keys", "store", "join", w.address)
}

// TestStoreWithDamage damages the only pack in each way. A new machine reports it and loses nothing, and gets the file
// when its writer has run again.
func TestStoreWithDamage(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for name, damage := range map[string]func(path string) error{
		"missing":   os.Remove,
		"cut":       func(path string) error { return os.Truncate(path, 1000) },
		"oversized": func(path string) error { return os.Truncate(path, 1<<30) },
		"altered": func(path string) error {
			data, err := os.ReadFile(path)
			copy(data[len(data)/2:], bytes.Repeat([]byte{0}, 16))
			return errors.Join(err, os.WriteFile(path, data, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newStoreWorld(t, "")
			a, b := w.machine("a"), w.machine("b")
			w.put(a, map[string]string{"from-a": "a"})
			w.put(b, map[string]string{"from-b": "b"})
			w.create(a)
			packs, _ := filepath.Glob(w.address + "/packs/*/*/*")
			if len(packs) != 1 {
				t.Fatalf("got the packs %q, want one", packs)
			}
			w.must(damage(packs[0]))
			w.expect(b, exitTimeout, `the file "from-a"`, "store", "join", w.address, "-yes")
			w.holds(b, map[string]string{"from-b": "b"})
			w.sync(a, b)
			w.holds(b, map[string]string{"from-a": "a", "from-b": "b"})
		})
	}
}

// TestStoreAfterRemoval removes a writer: the others stop uploading, until the user decides.
func TestStoreAfterRemoval(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	w := newStoreWorld(t, "")
	a, b, lost := w.machine("a"), w.machine("b"), w.machine("lost")
	w.create(a)
	w.join(b)
	w.join(lost)
	w.sync(a)
	host, err := os.Hostname()
	w.must(err)
	w.expect(a, 0, "", "peers", "forget", host+":lost")
	w.put(b, map[string]string{"later": "later"})
	w.expect(b, exitTimeout, "revoke its credentials", "sync")
	w.expect(a, 0, "resumed", "store", "resume")
	w.holds(a, nil)
	w.expect(b, 0, "resumed", "store", "resume")
	w.sync(b, a)
	w.holds(a, map[string]string{"later": "later"})
}

// awaitStatus waits until a daemon's status meets a condition.
func (w *storeWorld) awaitStatus(d *daemon, what string, is func(control.Status) bool) {
	w.t.Helper()
	w.until(time.Minute, func() error {
		s, err := d.status()
		if err == nil && (s.Store == nil || !is(s)) {
			err = fmt.Errorf("%s: want %s, got %s, %+v", d.name, what, s.State, s.Store)
		}
		return err
	})
}

// TestStoreAsOnlyPeer follows the state of a daemon through a slow upload, a missing disk and its last round.
func TestStoreAsOnlyPeer(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	w := newStoreWorld(t, "")
	a := w.machine("a")
	a.start()
	w.create(a)
	w.awaitStatus(a, "in sync, without peers", func(s control.Status) bool { return s.State == "in sync" && len(s.Peers) == 0 })
	w.expect(a, 0, "", "wait", "-majority")

	limit := func(rate string) { w.expect(a, 0, "", "config", "set", "max-send="+rate) }
	limit("16KiB")
	w.put(a, map[string]string{"large": randomText(7 << 20)}) // that takes seven minutes
	w.expect(a, exitTimeout, "timed out", "wait", "-timeout", "1s")
	w.awaitStatus(a, "a slow upload", func(s control.Status) bool {
		return s.State == "syncing" && !s.Store.Uploaded && s.Progress != nil && s.Progress.What == "upload"
	})
	limit("0")
	w.expect(a, 0, "", "wait")

	w.must(os.Rename(w.address, w.address+"-away"))
	w.put(a, map[string]string{"small": "small"})
	w.expect(a, exitFailed, "plugged in", "wait")
	w.awaitStatus(a, "no store", func(s control.Status) bool { return s.State == "no peer connected" && !s.Store.Uploaded })
	w.expect(a, 0, "state      problem with the store", "status")
	w.must(os.Rename(w.address+"-away", w.address))
	w.expect(a, 0, "", "wait")

	w.put(a, map[string]string{"last": "last"})
	w.awaitStatus(a, "the last file", func(s control.Status) bool { return s.Files == 3 })
	a.stop()
	w.expect(a, 0, "everything is uploaded", "store")
	w.expect(a, exitFailed, "-lazy cannot use a store", "-lazy", "-mount", filepath.Join(w.root, "mount"))
}

// TestStoreBesidePeers has a machine that is only paired, and one that is only in the store.
func TestStoreBesidePeers(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	w := newStoreWorld(t, "")
	a := w.machine("a")
	paired, distant := w.machine("paired", a), w.machine("far")
	a.start(envLocks + "=" + clusterLocks)
	paired.start()
	w.expect(paired, 0, "", "wait") // until the two have met, either folder's ID may change
	w.create(a)
	w.awaitStatus(paired, "a store that it does not use", func(s control.Status) bool { return !s.Store.Joined && len(s.Peers) == 1 })
	w.put(paired, map[string]string{"from-paired": "paired"})
	w.expect(paired, 0, "", "wait", "-majority")
	w.sync(a)
	w.put(distant, map[string]string{"from-far": "far"})
	w.join(distant)
	w.sync(a)
	w.expect(a, 0, "", "wait")
	want := map[string]string{"from-paired": "paired", "from-far": "far"}
	w.holds(distant, want)
	w.holds(paired, want)

	w.must(os.RemoveAll(w.address))
	w.expect(a, exitTimeout, "not in sync with the store", "sync")
	w.await(a, "", "lock", "from-far")
	w.expect(a, 0, "", "unlock", "from-far")
	w.holds(a, want)
}
