package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/store/storetest"
)

// Two machines take turns for seven days, each with its collection. Then every file is overwritten, and both are lost.
func TestAWeekIsRestoredOnServers(t *testing.T) {
	address, keys := storetest.S3(t)
	w := newStoreWorld(t, address)
	w.keys = []string{accessKeyVariable + "=" + keys.AccessKey, secretKeyVariable + "=" + keys.SecretKey}
	a, b := w.machine("office"), w.machine("home")
	note := func(i int) string { return fmt.Sprintf("notes/%d/%d.txt", i%3, i) }
	files := map[string]string{"thesis": strings.Repeat(rand.Text(), 50_000)}
	for i := range 30 {
		files[note(i)] = rand.Text()
	}
	w.put(a, files)
	w.create(a)
	w.join(b)
	for day := range 7 {
		edits := map[string]string{"thesis": files["thesis"] + rand.Text(), note(10 + day): rand.Text(), note(30 + day): rand.Text()}
		w.put(a, edits)
		maps.Copy(files, edits)
		w.must(os.Remove(filepath.Join(a.dir, note(day))))
		delete(files, note(day))
		w.sync(a, b)
		w.expect(a, 0, "", "store", "check")
		a, b = b, a
	}
	before := time.Now().Format(time.RFC3339Nano)
	for name := range files {
		w.put(a, map[string]string{name: rand.Text()})
	}
	w.sync(a, b)
	for _, d := range []*daemon{a, b} {
		w.expect(d, 0, "", "store", "check")
		w.must(errors.Join(os.RemoveAll(d.dir), os.RemoveAll(d.state)))
	}

	c := w.machine("new")
	w.join(c)
	w.expect(c, 0, "history    52 versions", "store")
	w.expect(c, 0, "(on the store)", "history")
	w.expect(c, 0, "from the store", "restore", c.dir, "-at", before)
	w.holds(c, files)
}

func TestStoreIsSharedWithAnOldRelease(t *testing.T) {
	if *oldRelease == "" {
		t.Skip("it needs -old-release, with a release that keeps no history in the store: run it with .ci/full upgrade")
	}
	w := newStoreWorld(t, "")
	a, b := w.machine("a"), w.machine("b")
	old := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), *oldRelease, append(args, "-dir", a.dir)...)
		cmd.Env, cmd.Stderr = append(a.environment(), "RESONATE_PORT=0"), t.Output()
		out, err := cmd.Output()
		w.must(err)
		return strings.TrimSpace(string(out))
	}
	files := map[string]string{"f": "one", "d/large": strings.Repeat(rand.Text(), 50_000)}
	w.put(a, files)
	w.phrase = old("store", "create", w.address, "-yes")
	w.join(b)
	w.holds(b, files)
	const warning = "keeps no history in the store"
	w.expect(b, 0, warning, "store")

	for _, text := range []string{"two", "three"} {
		w.put(b, map[string]string{"f": text})
		w.sync(b)
	}
	w.put(a, map[string]string{"d/large": "cut"})
	old("sync")
	w.sync(b)
	old("store", "check")
	w.expect(b, 0, "", "store", "check")
	w.expect(b, 0, "from the store", "restore", filepath.Join(b.dir, "f"))
	w.sync(b)
	old("sync")
	w.holds(a, map[string]string{"f": "two", "d/large": "cut"})

	w.sync(a)
	if out := w.expect(b, 0, "history", "store"); strings.Contains(out, warning) {
		t.Errorf("the warning stays after the upgrade:\n%s", out)
	}
}
