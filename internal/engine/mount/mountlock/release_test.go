package mountlock

import (
	"testing"
	"time"

	"resonate/locking"
)

func TestOnlyTheHoldOfAScannedFileEndsLater(t *testing.T) {
	for _, c := range []struct {
		name string
		hold *PathLock
		want time.Duration
	}{
		{"the file", &PathLock{path: "f"}, WritePause},
		{"another file", &PathLock{path: "g"}, 0},
		{"a program's lock", &PathLock{path: "f", o: Options{Guaranteed: true}}, 0},
	} {
		var q released
		if !q.scansNow("f") {
			t.Fatal("a single file is not scanned at once")
		}
		if got := q.pauseFor(c.hold, false); got != c.want {
			t.Errorf("%s: waits %v, want %v", c.name, got, c.want)
		}
		if got := q.pauseFor(&PathLock{path: "f"}, false); got != 0 {
			t.Errorf("after %s: the next hold waits %v, want 0", c.name, got)
		}
	}
}

func TestOnlyChangesOfOtherFilesAreReportedFirst(t *testing.T) {
	file, rename := &PathLock{scopes: []locking.Scope{onePath("f")}}, &PathLock{scopes: []locking.Scope{onePath("f"), onePath("g")}}
	for _, c := range []struct {
		hold    *PathLock
		scanned []string
		want    bool
	}{{file, []string{"f"}, false}, {file, []string{"g"}, true}, {file, []string{"f", "g"}, true}, {rename, []string{"f"}, true}} {
		waiting, flushing := released{list: []*PathLock{c.hold}}, released{flushing: []*PathLock{c.hold}}
		if waiting.unreported(c.scanned...) != c.want || flushing.unreported(c.scanned...) != c.want {
			t.Errorf("a scan of %q after a change of %v: want unreported %v", c.scanned, c.hold.scopes, c.want)
		}
	}
}
