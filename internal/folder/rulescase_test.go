package folder

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

func wantIgnored(t *testing.T, s *Rules, want bool, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if got := s.Ignored(path, false); got != want {
			t.Errorf("%s is ignored: got %v, want %v", path, got, want)
		}
	}
}

func TestPathsThatCaseIgnoresAreNamed(t *testing.T) {
	s := rulesOver(t, map[string]string{
		"state/ignore":           "*.pem\n",
		"folder/.resonateignore": "private/\nBOTH.PEM\n",
		"folder/A.PEM":           "", "folder/b.pem": "", "folder/BOTH.PEM": "", "folder/Private/C.PEM": "",
	})()
	wantIgnored(t, s, true, "A.PEM", "b.pem", "BOTH.PEM", "Private/C.PEM", "GONE.PEM", "THEIRS.PEM")
	var got []string
	for _, n := range s.Notes(treeOf("THEIRS.PEM")) {
		if got = append(got, n.Path); n.Warn != (n.Path == "THEIRS.PEM") {
			t.Errorf("got %+v, want a warning only for a path that other machines have", n)
		}
	}
	if want := []string{"A.PEM", "Private", "THEIRS.PEM"}; !slices.Equal(got, want) {
		t.Errorf("got notes for %q, want %q", got, want)
	}
	if _, err := s.AddOwn([]string{"!/A.PEM", "!/Private"}); err != nil {
		t.Fatal(err)
	}
	wantIgnored(t, s, false, "A.PEM", "Private/f")
	wantIgnored(t, s, true, "a.PEM", "PRIVATE/f")
}

func TestGitignoreFollowsTheCaseOfGit(t *testing.T) {
	s := rulesOver(t, map[string]string{
		"folder/.resonateignore": ignore.IncludeGit + "\n",
		"folder/r/.gitignore":    "*.pem\n[a-c].log\n",
		"folder/r/.git/HEAD":     "", "folder/r/.git/objects/x": "",
	})()
	for _, row := range []struct {
		config  string
		anyCase bool
	}{
		{"[core]\n\tbare = false\n[other]\n\tignorecase = true\n", false},
		{"[core]\n\tignorecase = true\n", true},
		{"[core]\n\tignorecase = true\n[CORE] ignoreCase = \"no\" # mine\n", false},
		{"[core]\r\nIgnoreCase\r\n", true},
	} {
		if err := os.WriteFile(filepath.Join(s.root.Name(), "r/.git/config"), []byte(row.config), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Refresh("r", ignore.GitName, "", noRecords{}); err != nil {
			t.Fatal(err)
		}
		wantIgnored(t, s, row.anyCase, "r/d/A.PEM", "r/B.log")
		if dir, affects := s.DependOn("r/.git/config"); !affects || dir != "r" {
			t.Errorf("the configuration affects the rules of %q: %v, want those of r", dir, affects)
		}
	}
}

func TestUpgradeSparesWhatIsSynced(t *testing.T) {
	open := rulesOver(t, map[string]string{
		"state/ignore-first":     "",
		"state/ignore":           "*.pem\n/plan.odt\n",
		"folder/.resonateignore": "build/\n*.PE?\n*.{tmp,bak}\n*.db\n",
	})
	start := func(tree *merkle.Tree) *Rules {
		s := open()
		if err := s.Upgrade(tree, noRecords{}); err != nil {
			t.Fatal(err)
		}
		return s
	}
	synced := []string{"app/A.Pem", "app/Build/f", "x.bak", ".~lock.plan.odt#", "plan.odt.~1~", "A.DB"}
	ignored := []string{"a.pem", "a.db-wal", "plan.odt~", "build/B.Pem"} // they were synced before they got their patterns
	later := []string{"B.Pem", "BUILD/f", "y.bak", "plan.odt.~2~"}
	paths := slices.Concat(synced, ignored, []string{"app/", "app/Build/", "build/"})
	for range 2 {
		s := start(treeOf(paths...))
		wantIgnored(t, s, false, synced...)
		wantIgnored(t, s, false, "renamed/A.Pem", "app/Build/new", "A.DB-wal")
		wantIgnored(t, s, true, slices.Concat(ignored, later)...)
		paths = append(paths, later...) // only the first start counts
	}
	s := start(treeOf("x.bak", "A.DB"))
	if _, err := s.AddOwn([]string{"*.db"}); err != nil {
		t.Fatal(err)
	}
	wantIgnored(t, s, false, "x.bak")
	wantIgnored(t, s, true, "app/A.Pem", "A.DB")
}
