package rules

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
)

func folderWith(t *testing.T, files map[string]string) *beneath.Root {
	t.Helper()
	dir := t.TempDir()
	files[folder.TmpDir+"/other"] = ""
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	root, err := beneath.Open(dir)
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
