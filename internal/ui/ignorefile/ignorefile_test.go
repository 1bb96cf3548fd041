package ignorefile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
)

func folderWith(t *testing.T, files map[string]string) *safefs.Root {
	t.Helper()
	dir := t.TempDir()
	files[folder.TmpDir+"/other"] = ""
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	root, err := safefs.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root
}

func TestWriteShared(t *testing.T) {
	root := folderWith(t, map[string]string{ignore.Name: "a\r\n"})
	if err := WriteShared(root, "outdated\n", "b"); !errors.Is(err, errChanged) {
		t.Errorf("an edit of an outdated text: got %v, want %v", err, errChanged)
	}
	err := WriteShared(root, "a\n", "a\nb")
	if got, _ := read(root, ignore.Name); err != nil || string(got) != "a\r\nb\r\n" {
		t.Errorf("got %q, %v; want both lines with CRLF", got, err)
	}
}

func TestCompare(t *testing.T) {
	root := folderWith(t, map[string]string{"build/x.o": "", "src/a.log": "", "src/a.bak": "", "src/a.go": ""})
	p := Compare(t.Context(), root, Set{Shared: "*.log\n", Own: []string{"*.bak"}}, Set{Shared: "build/\n*.log\n"}, nil)
	got := slices.Concat(p.Ignored.First, p.Included.First, p.Unchanged.First)
	want := []Match{{"build", true, "build/"}, {"src/a.bak", false, "*.bak"}, {"src/a.log", false, "*.log"}}
	if !slices.Equal(got, want) || p.Partial {
		t.Errorf("got %+v, want one each of %v", p, want)
	}
}

func TestOverrides(t *testing.T) {
	for _, row := range []struct {
		name, shared, own string
		goals             []Goal
		want              string
	}{
		{"in effect", "*.log", "/scans", Adding([]string{"/scans"}), ""},
		{"a shared negation", "!/scans/*.pdf", "/scans/form.pdf", Adding([]string{"/scans/form.pdf"}), ""},
		{"the shared file", "# forms\n/scans", "!/scans/form.pdf", Adding([]string{"!/scans/form.pdf"}),
			"scans/form.pdf is still ignored, because of the rule /scans in line 2 of .resonateignore"},
		{"a nested file", "*.txt", "", Removing([]string{"!*.txt"}), "src/keep.txt is still synced, because of the rule !keep.txt in line 1 of src/.resonateignore"},
		{"a path that is not here", "*.iso", "", Removing([]string{"/far/*.iso"}), "far/example.iso is still ignored, because of the rule *.iso in line 1 of .resonateignore"},
		{"a new name of either kind", "!*/", "/new", Adding([]string{"/new"}), ""},
		{"an ignored parent", "", "/photos !/photos/2024", Adding([]string{"!/photos/2024"}), "photos/2024 is still ignored, because of the rule /photos in line 1 of this machine's patterns"},
		{"an intended exception", "", "*.pdf !form.pdf", Adding([]string{"*.pdf", "!form.pdf"}), ""},
		{"rules for the contents", "*.pdf", "/* !/scans", Adding([]string{"!/scans"}), ""},
		{"removed, and ignored by another", "scans/", "", Removing([]string{"/scans"}), "scans is still ignored, because of the rule scans/ in line 1 of .resonateignore"},
		{"an exception removed", "", "/scans !/s*", Removing([]string{"!/scans"}), "scans is still synced, because of the rule !/s* in line 2 of this machine's patterns"},
		{"outside", "", "../x", Adding([]string{"../x"}), ""},
	} {
		root := folderWith(t, map[string]string{"scans/form.pdf": "", "src/keep.txt": "", "src/" + ignore.Name: "!keep.txt\n"})
		var got []string
		for _, o := range Overrides(t.Context(), root, Set{row.shared, strings.Fields(row.own)}, row.goals) {
			got = append(got, o.Cause(func(s string) string { return s }))
		}
		if strings.Join(got, "\n") != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}
