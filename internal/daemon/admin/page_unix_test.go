//go:build unix

package admin

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDirectories(t *testing.T) {
	home := t.TempDir()
	m := &Manager{env: func(string) string { return home }}
	for _, dir := range []string{"b", "A/inner", "C", ".hidden"} {
		if err := os.MkdirAll(filepath.Join(home, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if os.WriteFile(home+"/file", nil, 0o600) != nil || os.Symlink("A", home+"/link") != nil || os.Symlink("file", home+"/other") != nil {
		t.Fatal("cannot create the files")
	}
	top := []string{"A", "b", "C", "link"}
	for typed, want := range map[string][]string{"": top, "~/new/deeper": top, "~/file": top, "~/A/": {"inner"}, home + "/b": nil} {
		l, err := m.directories(typed)
		var got []string
		for _, d := range l.Directories {
			got = append(got, d.Name)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v; want %q", typed, got, err, want)
		}
	}
	if err := m.selectNothing(t.Context(), home+"/A"); err == nil || !strings.Contains(err.Error(), "has directories already") {
		t.Errorf("unselecting the user's directories: got %v, want a refusal", err)
	}
}
