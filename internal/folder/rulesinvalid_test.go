package folder

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/folder/ignore"
)

// legacyRecord is what release 0.7 has stored of a rule file in Latin-1 at the top of a folder.
const legacyRecord = `"" 1 0 "B\xfcro\r\n" false true` + "\n"

func TestInvalidRulesIgnoreEverything(t *testing.T) {
	const aCopy = ".resonateignore.conflict-abcdefg-20260102-150405-000001"
	for name, row := range map[string]struct {
		files map[string]string
		cause string
	}{
		"a rule file":      {map[string]string{"folder/.resonateignore": "B\xfcro\n"}, "line 1 "},
		"known earlier":    {map[string]string{"folder/.resonateignore": "B\xfcro\n", "state/rule-files": legacyRecord}, "line 1 "},
		"a missing one":    {map[string]string{"state/rule-files": legacyRecord}, "it is missing"},
		"a conflict copy":  {map[string]string{"folder/.resonateignore": "a\n", "folder/" + aCopy: "B\xfcro\n"}, aCopy},
		"a .gitignore":     {map[string]string{"folder/.resonateignore": ignore.IncludeGit, "folder/.gitignore": "a\nb\x00\n\x00"}, "line 2 "},
		"the own patterns": {map[string]string{"state/ignore": "a\n!new\nB\xfcro\n"}, "line 3 "},
	} {
		row.files["folder/new"] = ""
		s := rulesOver(t, row.files)()
		p := s.InvalidFor("new", false)
		if !s.Ignored("new", false) || !s.Unread("new") || p == nil || !strings.Contains(p.Cause, row.cause) {
			t.Errorf("%s: got the problem %+v, want a new file ignored for %q", name, p, row.cause)
		}
		if s.OwnError() == nil && (len(s.FindInvalid()) != 1 || s.Ignored(aCopy, false) && row.cause == aCopy) {
			t.Errorf("%s: got %+v, want one problem that a peer can repair", name, s.FindInvalid())
		}
	}
}

func TestInvalidKeptRulesCanBeRemoved(t *testing.T) {
	s := rulesOver(t, map[string]string{"state/rule-files": legacyRecord, "folder/new": ""})()
	s.Ignored("new", false)
	if n, err := s.RemoveOwn([]string{"/.resonateignore"}); n != 1 || err != nil || s.Ignored("new", false) {
		t.Errorf("got %d, %v, want the rules removed", n, err)
	}
}

// An editor removes the file for a moment, while it saves the repair.
func TestRepairOfInvalidRulesReleasesNothingEarly(t *testing.T) {
	s := rulesOver(t, map[string]string{"folder/.resonateignore": "B\xfcro\n", "folder/Büro": "", "folder/new": ""})()
	file, known := filepath.Join(s.root.Name(), ignore.Name), syncedPaths{}
	s.NoteIgnored("new", false, known)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Refresh("", ignore.Name, "", known); !errors.Is(err, ErrUnsettled) || !s.Ignored("Büro", false) {
		t.Errorf("got %v, want ErrUnsettled, and Büro ignored", err)
	}
}

func TestOwnPatternsStayValid(t *testing.T) {
	const text = "B\xfcro\n"
	s := rulesOver(t, map[string]string{"state/ignore": text, "folder/f": ""})()
	_, added := s.AddOwn([]string{"a"})
	_, removed := s.RemoveOwn([]string{"*"})
	if got, _ := os.ReadFile(s.path); added == nil || removed == nil || string(got) != text {
		t.Errorf("got %v, %v and %q, want two errors, and the invalid file unchanged", added, removed, got)
	}
	if s.NoteIgnored("f", false, syncedPaths{}); s.seen.has("f", false) {
		t.Error("f would stay ignored after the repair")
	}
	s = rulesOver(t, map[string]string{"state/ignore": "", "folder/f": ""})()
	if _, err := s.AddOwn([]string{"B\xfcro"}); err == nil {
		t.Error("a pattern that is not UTF-8 was stored")
	}
	if _, err := s.AddOwn([]string{patternFor("B\xfcrö")}); err != nil || !s.Ignored("B\xfcrö", false) {
		t.Errorf("got %v, want a pattern for a name that is not UTF-8", err)
	}
}
