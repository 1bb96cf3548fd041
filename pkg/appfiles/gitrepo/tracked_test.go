package gitrepo

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestTrackedIsWhatGitLists(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs a POSIX shell")
	}
	dir := t.TempDir()
	for _, script := range []string{
		"git init -q; touch $(seq 100 399); git add .",
		"git update-index --index-version 4",
		"git config splitIndex.maxPercentChange 100; git update-index --split-index",
		"git rm -q --cached 101 $(seq 160 300) 399; echo x >102; touch new; git add 102 new",
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script+"; git ls-files")
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
		want, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		files, ok := Tracked(func(name string) []byte {
			data, _ := os.ReadFile(filepath.Join(dir, DirName, name))
			return data
		})
		var got []string
		for _, f := range files {
			got = append(got, f.Name)
		}
		if !ok || !slices.Equal(slices.Sorted(slices.Values(got)), strings.Fields(string(want))) {
			t.Errorf("after %s: got %q, %t, want %q", script, got, ok, want)
		}
	}
}

func FuzzTracked(f *testing.F) {
	f.Add([]byte("DIRC\x00\x00\x00\x02\x00\x00\x00\x00link\x00\x00\x00\x24" + strings.Repeat("\x01", 56)))
	f.Fuzz(func(_ *testing.T, data []byte) {
		Tracked(func(string) []byte { return data })
		clearMarked(make([]TrackedFile, 100), data)
	})
}

func FuzzParseTableList(f *testing.F) {
	f.Add([]byte("0x01-0x02-ab.ref\n../x.ref\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if tables, ok := ParseTableList(data); ok && slices.ContainsFunc(tables, func(name string) bool { return filepath.Base(name) != name }) {
			t.Errorf("got %q, want only names", tables)
		}
	})
}
