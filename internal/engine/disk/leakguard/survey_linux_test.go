package leakguard

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"resonate/internal/test/fixture"
)

func TestSurveyTree(t *testing.T) {
	f := fixture.New(t).Folder
	outside := filepath.Join(t.TempDir(), "shop")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// write returns the time of the directory afterwards, which is later than after.
	write := func(path string, after time.Time) time.Time {
		t.Helper()
		for must(os.MkdirAll(filepath.Dir(path), 0o700)); ; must(os.Remove(path)) {
			must(os.WriteFile(path, nil, 0o600))
			info, err := os.Stat(filepath.Dir(path))
			if must(err); info.ModTime().After(after) {
				return info.ModTime()
			}
		}
	}
	built := write(filepath.Join(outside, "app/.resonateignore"), time.Time{})
	movedIn := write(filepath.Join(f.Root.Name(), "note"), built)
	must(os.Rename(outside, filepath.Join(f.Root.Name(), "shop")))
	seen := make(Names)
	if s := SurveyTree(f, "shop", built, seen); s.LastName.After(built) || !slices.Equal(s.WithRules, []string{"shop/app"}) {
		t.Errorf("a tree that was moved in: got %v, want %v and the rules of shop/app", s, built)
	}
	grown := write(filepath.Join(f.Root.Name(), "shop/app/new"), movedIn)
	if s := SurveyTree(f, "shop", movedIn, seen); !s.LastName.Equal(grown) {
		t.Errorf("a new name in a subdirectory: got %v, want %v", s.LastName, grown)
	}
	must(os.Remove(filepath.Join(f.Root.Name(), "shop/app/new")))
	write(filepath.Join(f.Root.Name(), "shop/app/new"), grown)
	if s := SurveyTree(f, "shop", movedIn, seen); s.LastName.After(grown) {
		t.Errorf("a name that comes again: got %v, want at most %v", s.LastName, grown)
	}
}
