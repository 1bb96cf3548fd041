package mountlock

import (
	"testing"
	"time"
)

func TestOnlyTheHoldOfAScannedFileEndsLater(t *testing.T) {
	for _, c := range []struct {
		name string
		hold *Hold
		want time.Duration
	}{
		{"the file", &Hold{path: "f"}, WritePause},
		{"another file", &Hold{path: "g"}, 0},
		{"a program's lock", &Hold{path: "f", o: Options{Sure: true}}, 0},
	} {
		var q released
		if !q.scansNow("f") {
			t.Fatal("a single file is not scanned at once")
		}
		if got := q.pauseFor(c.hold); got != c.want {
			t.Errorf("%s: waits %v, want %v", c.name, got, c.want)
		}
		if got := q.pauseFor(&Hold{path: "f"}); got != 0 {
			t.Errorf("after %s: the next hold waits %v, want 0", c.name, got)
		}
	}
}
