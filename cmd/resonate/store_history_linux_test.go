package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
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
