package lastrules

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

func TestRecordsEndWithTheirDirectories(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	top, state := t.TempDir(), t.TempDir()
	root, err := safefs.Open(top)
	must(err)
	defer root.Close()
	s := newStore(root, state, statefile.RuleFiles)
	pass := func() {
		s.Prune()
		must(s.Save())
		s, err = Open(root, state, statefile.RuleFiles)
		must(err)
	}
	must(os.Mkdir(filepath.Join(top, "a"), 0o700))
	s.Put("a", "rules", true)
	must(os.Rename(filepath.Join(top, "a"), filepath.Join(top, "b")))
	pass()
	if r, _ := s.Find("b"); r.Text != "rules" || !r.Kept {
		t.Errorf("after a rename that one scan has missed: got %+v, want the kept rules", r)
	}
	must(os.Remove(filepath.Join(top, "b")))
	pass()
	pass()
	if text := s.text(); len(text) > 0 {
		t.Errorf("after the deletion: got %q, want no records", text)
	}
}

func FuzzRecords(f *testing.F) {
	f.Add("a \"b\"\n\xff", "*.key\r\n\\")
	f.Add("", `"d" 1 0 "x" true false`)
	f.Fuzz(func(t *testing.T, dir, text string) {
		_ = newStore(nil, "", statefile.RuleFiles).parse([]byte(text)) // it must not panic
		s, again := newStore(nil, "", statefile.RuleFiles), newStore(nil, "", statefile.RuleFiles)
		s.put(Record{Text: text, Kept: true, dir: dir, inode: 1 << 63, born: 2})
		if err := again.parse(s.text()); err != nil || *again.byDir[dir] != *s.byDir[dir] {
			t.Errorf("%q is read back as %q, %v", s.text(), again.text(), err)
		}
	})
}
