package historydir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
)

// A testHistory is a folder whose history a test fills.
type testHistory struct {
	*History
	options folder.Options
	t       *testing.T
}

func newTestHistory(t *testing.T) testHistory {
	o := folder.Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
	return testHistory{openForTest(t, o), o, t}
}

// openForTest claims a folder, and opens its history.
func openForTest(t *testing.T, o folder.Options) *History {
	t.Helper()
	fo, err := folder.Claim(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fo.Close)
	h, err := Open(fo, o.Log)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// put adds a version of some size, and returns its absolute name.
func (h testHistory) put(p string, at time.Time, size int) string {
	h.t.Helper()
	kept := KeptPath(p, at)
	file := filepath.Join(h.root.Name(), kept)
	err := errors.Join(h.PrepareKept(kept, p), os.WriteFile(file, []byte(strings.Repeat("x", size)), 0o600))
	if err != nil {
		h.t.Fatal(err)
	}
	return file
}

func (h testHistory) paths() (paths []string) {
	if err := h.Kept("", func(k control.HistoryVersion) error { paths = append(paths, k.Path); return nil }); err != nil {
		h.t.Fatal(err)
	}
	slices.Sort(paths)
	return paths
}

func TestEachLimitKeepsTheLetter(t *testing.T) {
	const film = 256 << 10
	for name, shrink := range map[string]func(h testHistory, now time.Time) error{
		"size": func(h testHistory, now time.Time) error { return h.Trim(h.t.Context(), now, 0, film*3/2) },
		"free space": func(h testHistory, now time.Time) error {
			_, err := h.Shrink(h.t.Context(), now, Space{Bytes: film * 3 / 2})
			return err
		},
		"cache": func(h testHistory, now time.Time) error {
			_, err := h.Limit(h.t.Context(), now, film*3/2, func(control.HistoryVersion) bool { return true })
			return err
		},
	} {
		h, now := newTestHistory(t), time.Now()
		h.put("letter", now.Add(-20*24*time.Hour), 10)
		for i, p := range []string{"film1", "film2", "film3"} {
			h.put(p, now.Add(time.Duration(i)*time.Millisecond), film)
		}
		if err := shrink(h, now); err != nil || len(h.paths()) != 4 {
			t.Errorf("%s, while the films are just kept: got %q, %v, want all", name, h.paths(), err)
		}
		if err := shrink(h, now.Add(time.Minute)); err != nil || !slices.Equal(h.paths(), []string{"film3", "letter"}) {
			t.Errorf("%s: got %q, %v, want the last film and the letter", name, h.paths(), err)
		}
	}
}
