package replica

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder/ignore"
)

// encodeUTF16 returns ASCII in UTF-16, as PowerShell writes it.
func encodeUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// showToAPeer has another node hear of a node's entries. Otherwise an unusable rule file would withdraw them.
func showToAPeer(t *testing.T, a *node) {
	t.Helper()
	b := startNode(t, "b", nil)
	connect(a, b)
	settled(t, a, b)
	if err := b.end(); err != nil {
		t.Fatal(err)
	}
}

// The rule file is saved in several ways, with a restart after each. Ignored files are never sent, and an unusable rule
// file is reported.
func TestRulesApplyHoweverTheyAreSaved(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{rule: encodeUTF16("node_modules/\r\nB*ro\r\n"), "node_modules/x": "x", "Büro": "b", "f": "f"})
	showToAPeer(t, a)
	for _, row := range []struct{ name, text, reported string }{
		{"UTF-16", "", ""},
		{"an old code page", "node_modules/\r\nB\xfcro\r\n", "line 2 "},
		{"8-bit text behind UTF-16", encodeUTF16("node_modules/\r\n") + "B*ro\r\n", "UTF-16"},
		{"carriage returns", "node_modules/\rBüro\r", ""},
		{"too long", "node_modules/\nBüro\n" + strings.Repeat("# long\n", ignore.MaxSize/7), "1 MiB"},
	} {
		if row.text != "" {
			a.write(rule, row.text)
		}
		for range 2 {
			eventually(t, row.name, func() string {
				if reported := a.problemAt(rule); (reported == "") != (row.reported == "") || !strings.Contains(reported, row.reported) {
					return "reported: " + reported
				}
				return ""
			})
			a.write("node_modules/x", row.name)
			settled(t, a)
			if got := a.synced(); slices.Contains(got, "node_modules") || slices.Contains(got, "Büro") || !slices.Contains(got, "f") {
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
	until(t, "all else is sent again, and nothing is reported", func() bool {
		return a.problemAt(rule) == "" && slices.Contains(a.synced(), "Büro") && !slices.Contains(a.synced(), "node_modules")
	})
}

// A repair that is published before it applies would then pass for a peer's change, and release nothing.
func TestRepairOfRulesWaitsForItsClose(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{rule: "x\ny\n", "x": "x", "y": "y"})
	showToAPeer(t, a)
	a.write(rule, strings.Repeat("# long\n", ignore.MaxSize/7+1))
	until(t, "it is too long", func() bool { return strings.Contains(a.problemAt(rule), "1 MiB") })
	if err := a.end(); err != nil {
		t.Fatal(err)
	}
	a.start()
	settled(t, a)
	f, err := os.Create(a.path(rule))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("x\n"); err != nil {
		t.Fatal(err)
	}
	until(t, "it is open", func() bool { return strings.Contains(a.problemAt(rule), "open for writing") })
	_ = a.wait(rule, time.Second) // it would publish the open file
	f.Close()
	until(t, "y is sent, and x is not", func() bool { return slices.Equal(a.synced(), []string{rule, "y"}) })
}

// The test stops in the middle of each way to save a rule file. Neither this node nor its peer may send what the
// earlier rules ignore, and a new pattern applies at once.
func TestHalfSavedRulesExposeNothing(t *testing.T) {
	t.Parallel()
	for name, part := range map[string]string{"emptied": "", "cut short": "new\n", "removed": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startNode(t, "a", tree{rule: "x\ny\n", "x": "x", "f": "f"})
			b := startNode(t, "b", tree{rule: "x\ny\n", "y": "y"})
			connect(a, b)
			settled(t, a, b)
			began := time.Now()
			f, err := os.OpenFile(a.path(rule), os.O_WRONLY|os.O_TRUNC, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if _, err := f.WriteString(part); err != nil {
				t.Fatal(err)
			}
			if name == "removed" {
				f.Close()
				a.remove(rule)
			}
			a.inLoop(func(r *Replica) { r.scanner.scanPath(rule, changecheck.ByEvent) })
			if part != "" {
				a.write("new", "new")
			}
			for _, content := range []string{"1", "22", "333"} { // time for a mistake to reach the peer
				a.write("f", content)
				until(t, "b has the edit", func() bool { return b.tree()["f"] == content })
			}
			got, rules := a.synced(), b.tree()[rule]
			if time.Since(began) < time.Second && (!slices.Equal(got, []string{rule, "f"}) || rules != "x\ny\n") {
				t.Errorf("during the save, %q is synced and b has the rules %q; want no change", got, rules)
			}
			a.write(rule, "new\ny\n")
			f.Close()
			until(t, "the new rules apply", func() bool { return b.tree()["x"] == "x" && b.tree()[rule] == "new\ny\n" })
		})
	}
}

// This machine's own patterns are saved as UTF-16, and with invalid UTF-8, which is reported.
func TestOwnPatternsInOtherEncodingsStillApply(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "f"})
	showToAPeer(t, a)
	var path string
	a.inLoop(func(r *Replica) { path, _, _ = r.rules.OwnProblem() })
	for text, reported := range map[string]string{encodeUTF16("*.tmp\r\n"): "", "# mine\n*.t\xfcp\n": "line 2 "} {
		if err := a.end(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		a.write("x.tmp", text)
		a.start()
		settled(t, a)
		if got := a.synced(); !slices.Equal(got, []string{"f"}) {
			t.Errorf("%q: got %q agreed, want f alone", text, got)
		}
		if got := a.problemAt(path); (got == "") != (reported == "") || !strings.Contains(got, reported) {
			t.Errorf("%q: reported %q, want %q", text, got, reported)
		}
	}
}

// The line that ignores a new file also makes the rule file invalid. Both machines stop syncing the directory. A repair
// on the other machine, which drops that line, must not send the file either.
func TestInvalidRulesSendNothing(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{"own file": "d/" + rule, "included file": "d/" + ignore.GitName} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startNode(t, "a", tree{rule: ignore.IncludeGit + "\n", file: "old\n", "d/f": "f"})
			b := startNode(t, "b", tree{})
			connect(a, b)
			settled(t, a, b)
			a.write(file, "old\n"+encodeUTF16("secret\r\n")[2:])
			until(t, "both report it", func() bool { return a.problemAt(file) != "" && b.problemAt(file) != "" })
			a.write("d/secret", "a's")
			a.write("d/f", "edited")
			b.write("d/new", "b's")
			a.write("outside", "a's")
			b.write("beside", "b's")
			until(t, "the rest syncs", func() bool { return b.tree()["outside"] != "" && a.tree()["beside"] != "" })
			if b.tree()["d/secret"] != "" || b.tree()["d/f"] != "f" || a.tree()["d/new"] != "" {
				t.Fatalf("got %q and %q, want nothing sent from d", a.tree(), b.tree())
			}
			b.write(file, "old\n")
			until(t, "d syncs again", func() bool { return a.tree()["d/new"] != "" && b.tree()["d/f"] == "edited" })
			settled(t, a, b)
			if b.tree()["d/secret"] != "" || a.problemAt(file) != "" {
				t.Errorf("got %q and the problem %q, want neither d/secret nor a problem", b.tree(), a.problemAt(file))
			}
		})
	}
}

const latin1Rules = "old\n# f\xfcr\n"

// Node b has a file that only its own pattern for the old name keeps private.
func TestRenameOfADirectoryWithInvalidRulesIsNoDeletion(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"live", "away", "stopped"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"p/d/" + rule: "old\n", "p/d/f": "f", "p/d/sub/g": "g"}), startNode(t, "b", nil)
			w := connect(a, b)
			settled(t, a, b)
			a.write("p/d/"+rule, latin1Rules)
			until(t, "b reports it", func() bool { return b.problemAt("p/d/"+rule) != "" })
			if _, err := b.replica().Ignore(t.Context(), []string{"/p/d/sub/private"}); err != nil {
				t.Fatal(err)
			}
			b.write("p/d/sub/private", "b's")
			a.write("p/d/new", "a's")
			settled(t, a, b)
			if when == "away" {
				w.cut()
			} else if when == "stopped" {
				if err := a.end(); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Rename(a.path("p"), a.path("q")); err != nil {
				t.Fatal(err)
			}
			if when == "away" {
				settled(t, a)
				w.restore()
			} else if when == "stopped" {
				a.start()
			}
			want := tree{"q/d/" + rule: latin1Rules, "q/d/f": "f", "q/d/sub/g": "g", "q/d/sub/private": "b's"}
			eventually(t, "b follows the rename", func() string { return b.tree().diff(want) })
			a.write("q/d/"+rule, "old\n")
			until(t, "the new file arrives after the repair", func() bool { return b.tree()["q/d/new"] == "a's" })
			settled(t, a, b)
			if got := a.tree(); got["q/d/sub/private"] != "" {
				t.Errorf("a has %q, want no private file of b", got)
			}
		})
	}
}

// A peer that deletes an invalid rule file has not seen what the file kept on this machine.
func TestPeersDeletionOfInvalidRulesExposesNothing(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/" + rule: "secret\n" + latin1Rules}), startNode(t, "b", nil)
	connect(a, b)
	until(t, "b reports it", func() bool { return b.problemAt("d/"+rule) != "" })
	b.write("d/secret", "b's")
	a.remove("d/" + rule)
	until(t, "the rule file is deleted", func() bool { return b.tree()["d/"+rule] == "" })
	b.inLoop(func(*Replica) {}) // the turn that has deleted it still decides which files stay ignored
	b.write("d/later", "b's")
	until(t, "d syncs again", func() bool { return a.tree()["d/later"] != "" })
	if settled(t, a, b); a.tree()["d/secret"] != "" {
		t.Errorf("a has %q, want no secret of b", a.tree())
	}
}

// A program would create a file again that the mount did not show.
func TestInvalidRulesHideNoFileOfALazyNode(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/" + rule: "old\n", "d/db": "data"}), startLazy(t, "b")
	connect(a, b)
	settled(t, a, b)
	a.write("d/"+rule, latin1Rules)
	until(t, "b reports it", func() bool { return b.problemAt("d/"+rule) != "" })
	if got := b.elsewhere("d"); !slices.Equal(got, []string{"db"}) {
		t.Errorf("b shows %q, want db", got)
	}
	if err := b.replica().Fetch(t.Context(), "d/db"); !errors.Is(err, errRulesUnread) {
		t.Errorf("the download returns %v, want %v", err, errRulesUnread)
	}
	a.write("d/"+rule, "old\n")
	until(t, "b has the repair", func() bool { return b.problemAt("d/"+rule) == "" })
	if b.fetch("d/db"); b.tree()["d/db"] != "data" {
		t.Errorf("b has %q, want the file", b.tree())
	}
}

// A move drops the rules of a directory, so anybody's next question reads its rule file, before the event for an edit
// of that file is handled. The edit must still count as a change.
func TestEditOfRulesRightAfterAMoveIsPublished(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct{ rules, file string }{
		"a repair": {latin1Rules, "new"}, "a removed pattern": {"old\ntheirs\n", "theirs"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"p/d/" + rule: "old\n", "p/d/f": "f"}), startNode(t, "b", nil)
			connect(a, b)
			settled(t, a, b)
			a.write("p/d/"+rule, row.rules)
			settled(t, a, b)
			if row.file == "new" {
				a.write("p/d/new", "x")
			} else if _, err := b.replica().Ignore(t.Context(), []string{"!theirs"}); err != nil {
				t.Fatal(err)
			}
			settled(t, a, b)
			if err := os.Rename(a.path("p"), a.path("q")); err != nil {
				t.Fatal(err)
			}
			until(t, "b follows the rename", func() bool { return b.tree()["q/d/f"] == "f" })
			if row.file == "theirs" {
				b.write("q/d/theirs", "x")
			}
			settled(t, a, b)
			a.inLoop(func(r *Replica) {
				r.rules.Forget("q") // as the publishing of the move does
				a.write("q/d/"+rule, "old\n")
				r.rules.Ignored("q/d/f", false)
			})
			until(t, "both have the file after the edit", func() bool {
				return a.tree()["q/d/"+row.file] == "x" && b.tree()["q/d/"+row.file] == "x"
			})
		})
	}
}
