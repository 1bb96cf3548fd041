package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/folder/historydir"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestPowerCutsInGroups cuts the power of real file systems while a machine applies the edits, deletions and new files
// that it has missed. All of them must arrive, and each old version must be in its history.
func TestPowerCutsInGroups(t *testing.T) {
	level.Soak(t)
	const each = 90 // files of each kind
	name := func(kind string, i int) string { return fmt.Sprintf("d%d/%s%d", i%9, kind, i) }
	eachPowerCut(t, func(int) string { return "groups" }, func(o *outage, _ int, victims string) {
		from, to, want := o.sender, o.receiver, make(map[string][]byte)
		write := func(path, text string) {
			from.write(path, text+path)
			want[path] = []byte(text + path)
		}
		for i := range each {
			for _, kind := range []string{"kept", "also-kept", "still-kept", "edited", "deleted"} {
				write(name(kind, i), "old ")
			}
		}
		from.startDaemon()
		to.peers = []*daemon{from.daemon}
		to.startDaemon()
		from.peers = []*daemon{to.daemon}
		o.mustAgree()
		to.stop()
		for i := range each {
			write(name("edited", i), "edited ")
			write(name("new", i), "new ")
			o.must(os.Remove(filepath.Join(from.dir, name("deleted", i))))
			delete(want, name("deleted", i))
		}
		_ = from.wait(time.Second) // there is no peer
		o.must(errors.Join(syncDisk(from.disk), syncDisk(to.disk)))
		to.startDaemon()
		awaitPath(o.t, filepath.Join(to.dir, name("new", o.random.IntN(each))))
		for _, m := range o.cutPower(victims, func() {}) {
			m.startDaemon()
		}
		o.settledWithin(2 * time.Minute)
		o.mustAgree()
		o.must(wantFiles(to.dir, want))
		if all, _ := filepath.Glob(filepath.Join(to.dir, "d*", "*")); len(all) != len(want) {
			safety.Errorf(o.t, "got %d files, want %d", len(all), len(want))
		}
		for i := range each {
			for _, path := range []string{name("edited", i), name("deleted", i)} {
				if kept, _ := filepath.Glob(filepath.Join(to.dir, historydir.MirrorPath(filepath.Dir(path)), filepath.Base(path)+"~*")); len(kept) == 0 {
					safety.Errorf(o.t, "the history lacks %s", path)
				}
			}
		}
	})
}

// awaitPath returns within a millisecond after a path has appeared.
func awaitPath(t testing.TB, path string) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		if _, err := os.Lstat(path); err == nil {
			return
		}
	}
	t.Fatalf("%s has not appeared", path)
}
