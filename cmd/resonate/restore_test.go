package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// TestRestoreWhereItWasDeleted has a user delete files, and want them back on the same machine.
func TestRestoreWhereItWasDeleted(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	a.write("f", "0") // with the content of g, it could be restored from that
	a.write("g", "1")
	a.start()
	b.start()
	c.mustAgree()
	b.write("g", "two") // a has the first in its history, and only b will have this
	c.mustAgree()
	for _, name := range []string{"f", "g"} {
		if err := os.Remove(filepath.Join(a.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	c.mustAgree()
	say := func(d *daemon, name string, want ...string) {
		t.Helper()
		out, _ := d.command("restore", name, "-dir", d.dir).CombinedOutput()
		for _, w := range want {
			if !strings.Contains(string(out), w) {
				t.Errorf("restore %s on %s: got\n%swant %q", name, d.name, out, w)
			}
		}
		if lines := strings.Count(string(out), "\n"); lines > 3 {
			t.Errorf("restore %s on %s: got %d lines:\n%s", name, d.name, lines, out)
		}
	}
	host, _ := os.Hostname()
	there := fmt.Sprintf("%s (b)", host)
	if out, _ := a.command("history", "g", "-dir", a.dir).CombinedOutput(); !strings.Contains(string(out), "g  (on "+there+")") {
		t.Errorf("history of g on a: got\n%swant the version that b keeps", out)
	}
	say(a, "g", "restored g", "from "+there)
	c.mustAgree()
	b.holds("g", "two")
	say(a, "never", "the history has no earlier version of it", "list the earlier versions")
	b.stop()
	say(a, "f", "not in this folder's history", there+" ")
}

func TestRestoreNamesTheOnlyFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	a.write("d/f", "1")
	a.start()
	b.start()
	c.mustAgree()
	if err := os.Remove(filepath.Join(a.dir, "d", "f")); err != nil {
		t.Fatal(err)
	}
	c.mustAgree()
	out, err := b.command("restore", "d", "-dir", b.dir).CombinedOutput()
	if want := "restored d/f: 1 B"; err != nil || !strings.HasPrefix(string(out), want) {
		t.Errorf("got %q, %v, want %q", out, err, want)
	}
}

func TestExplainRestore(t *testing.T) {
	var out strings.Builder
	printError(&out, explainRestore(&control.RestoreError{
		Restored: 1, Unasked: []string{"desk is not connected"},
		Missing: []control.Problem{{Path: "d/a", Cause: "gone", Remedy: "look"}, {Path: "d/\x1b", Cause: "lost", Remedy: "look"}},
	}))
	want := "resonate: 1 file restored, 2 missing:\n  d/a: gone\n  \"d/\\x1b\": lost\n  desk is not connected\n  look\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}
