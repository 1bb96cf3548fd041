package replica

import (
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/ignore"
)

// in16 returns ASCII in UTF-16, as PowerShell writes it.
func in16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// TestRulesAsTheyAreSaved saves a rule file in one way after the other, and restarts the node each time: what it leaves
// out is never sent, and what is not sure is told.
func TestRulesAsTheyAreSaved(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{rule: in16("node_modules/\r\nB*ro\r\n"), "node_modules/x": "x", "Büro": "b", "f": "f"})
	for _, row := range []struct{ name, text, told string }{
		{"UTF-16", "", ""},
		{"an old code page", "node_modules/\r\nB\xfcro\r\n", "line 2 "},
		{"carriage returns", "node_modules/\rBüro\r", ""},
		{"too long", "node_modules/\nBüro\n" + strings.Repeat("# long\n", ignore.MaxSize/7), "1 MiB"},
	} {
		if row.text != "" {
			a.write(rule, row.text)
		}
		for range 2 {
			eventually(t, row.name, func() string {
				if told := a.problemAt(rule); (told == "") != (row.told == "") || !strings.Contains(told, row.told) {
					return "told: " + told
				}
				return ""
			})
			a.write("node_modules/x", row.name)
			settled(t, a)
			if got := a.agreed(); slices.Contains(got, "node_modules") || slices.Contains(got, "Büro") || !slices.Contains(got, "f") {
				t.Fatalf("%s: got %q agreed, want f, and not what is left out", row.name, got)
			}
			settled(t, a)
			if err := a.end(); err != nil {
				t.Fatal(err)
			}
			a.start()
			settled(t, a)
		}
	}
	a.write(rule, "node_modules/\n")
	until(t, "all else is sent again, and nothing is told", func() bool {
		return a.problemAt(rule) == "" && slices.Contains(a.agreed(), "Büro") && !slices.Contains(a.agreed(), "node_modules")
	})
}

// TestRulesWhileTheyAreSaved saves a rule file in place, as many editors do: it is empty for a moment, in which all
// that it leaves out would be sent.
func TestRulesWhileTheyAreSaved(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	a := startNode(t, "a", tree{rule: "x\n", "x": "x", "f": "f"})
	settled(t, a)
	f, err := os.Create(a.path(rule))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	a.write("f", "changed")
	settled(t, a)
	a.inLoop(func(r *Replica) { r.look(rule, false) })
	if got := a.agreed(); slices.Contains(got, "x") {
		t.Errorf("%q is agreed while the rules are being written", got)
	}
	if told := a.problemAt(rule); told != "" {
		t.Errorf("told: %s", told)
	}
	if _, err := f.WriteString("f\n"); err != nil {
		t.Fatal(err)
	}
	settled(t, a)
	a.inLoop(func(r *Replica) { r.look(rule, false) })
	f.Close() // of which no event tells
	until(t, "the new rules count", func() bool { return slices.Contains(a.agreed(), "x") })
}

// TestOwnRulesAsTheyAreSaved has somebody edit this machine's own patterns in another editor.
func TestOwnRulesAsTheyAreSaved(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "f"})
	var path string
	a.inLoop(func(r *Replica) { path, _, _ = r.rules.OwnProblem() })
	for text, told := range map[string]string{in16("*.tmp\r\n"): "", "# gr\xfcn\n*.t\xfcp\n*.tmp\n": "line 2 "} {
		if err := a.end(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		a.write("x.tmp", text)
		a.start()
		settled(t, a)
		if got := a.agreed(); !slices.Equal(got, []string{"f"}) {
			t.Errorf("%q: got %q agreed, want f alone", text, got)
		}
		if got := a.problemAt(path); (got == "") != (told == "") || !strings.Contains(got, told) {
			t.Errorf("%q: told %q, want %q", text, got, told)
		}
	}
}
