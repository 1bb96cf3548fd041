package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
)

// sizeUnit is the size of a version in these tests. It is large enough that directories hardly count, and small enough
// that all versions count as equally large.
const sizeUnit = 48 << 10

var oneUnit = strings.Repeat("x", sizeUnit)

func TestHistoryIsTrimmedToItsLimits(t *testing.T) {
	t.Parallel()
	now := time.Now()
	hour := func(n int) time.Time { return now.Add(-time.Duration(n) * time.Hour) }
	for _, row := range []struct {
		name string
		age  time.Duration
		size int64
		want []string
	}{
		{"no bounds", 0, 0, []string{"d/new", "d/old", "mid"}},
		{"by age", 90 * time.Minute, 0, []string{"d/new"}},
		{"by size, oldest first", 0, 5 * sizeUnit / 2, []string{"d/new", "mid"}},
		{"by both", 150 * time.Minute, 3 * sizeUnit / 2, []string{"d/new"}},
		{"nothing fits", 0, 1, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			n := newNode(t, "n", nil)
			r, err := Open(n.o)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			for p, at := range map[string]time.Time{"d/old": hour(3), "mid": hour(2), "d/new": hour(1)} {
				writeFile(t, n.path(historydir.KeptPath(p, at)), oneUnit)
			}
			r.o.HistoryAge, r.o.HistorySize = row.age, row.size
			if err := r.history.Trim(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
				t.Fatal(err)
			}
			var got []string
			list, err := r.History(t.Context(), "")
			for _, k := range list {
				got = append(got, k.Path)
			}
			if err != nil || !slices.Equal(got, row.want) {
				t.Errorf("kept: got %q, %v, want %q", got, err, row.want)
			}
			if _, err := os.Stat(n.path(historydir.MirrorPath("d"))); (err == nil) != slices.Contains(row.want, "d/new") {
				t.Errorf("directory of what is gone: got %v", err)
			}
		})
	}
}

// A log was replaced each minute for two hours. Its versions must displace neither a file that was deleted earlier, nor
// the version of the log that was current for long.
func TestShortLivedVersionsAreTrimmedFirst(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	put := func(p string, written, displaced time.Duration) {
		name := n.path(historydir.KeptPath(p, now.Add(-displaced)))
		writeFile(t, name, oneUnit)
		if err := os.Chtimes(name, now, now.Add(-written)); err != nil {
			t.Fatal(err)
		}
	}
	put("deleted", 201*time.Hour, 200*time.Hour)
	put("log", 300*time.Hour, 5*time.Hour)
	for i := range time.Duration(120) {
		put("log", 3*time.Hour-i*time.Minute, 3*time.Hour-i*time.Minute-time.Second)
	}
	r.o.HistorySize = 9 * sizeUnit / 2
	if err := r.history.Trim(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
		t.Fatal(err)
	}
	var got []string
	list, err := r.History(t.Context(), "")
	for _, k := range list {
		got = append(got, fmt.Sprintf("%s %.1f", k.Path, now.Sub(k.Time).Hours()))
	}
	if err != nil || len(got) != 4 || got[0] != "deleted 200.0" || got[1] != "log 1.0" || got[3] != "log 5.0" {
		t.Errorf("kept: got %q, %v, want what was deleted, and of the log the newest, another one and the one that stood for long", got, err)
	}
}

// The history has directories that were deleted as a whole, and that contain empty directories.
func TestTrimRemovesEmptyDirectories(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for p, at := range map[string]time.Time{"repo": now.Add(-3 * time.Hour), "none": now.Add(-2 * time.Hour), "new": now} {
		tree{"refs/tags/": "", "refs/heads/": ""}.write(t, n.path(historydir.KeptPath(p, at)))
	}
	writeFile(t, n.path(historydir.KeptPath("repo", now.Add(-3*time.Hour))+"/config"), "config")
	if list, err := r.History(t.Context(), ""); err != nil || len(list) != 1 || list[0].Path != "repo/config" {
		t.Errorf("history: got %+v, %v, want the file alone", list, err)
	}
	r.o.HistoryAge = time.Hour
	if err := r.history.Trim(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(n.path(folder.HistoryDir))
	if err != nil || len(left) != 1 || !strings.HasPrefix(left[0].Name(), "new~") {
		t.Errorf("left: got %v, %v, want what is new alone", left, err)
	}
}

// The history has files that cannot be removed, such as another user's. The rest is still trimmed to the limits, and no
// newer version is removed in their place.
func TestTrimSkipsWhatItCannotRemove(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for p, hours := range map[string]time.Duration{"stays": 4, "old": 3, "mid": 2, "new": 1} {
		writeFile(t, n.path(historydir.KeptPath(p, now.Add(-hours*time.Hour))), oneUnit)
	}
	first := true
	n.on("history.trim", func() error {
		defer func() { first = false }()
		if first {
			return fs.ErrPermission
		}
		return nil
	})
	r.o.HistorySize = 5 * sizeUnit / 2
	if err := r.history.Trim(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("trim: got %v, want that something cannot be removed", err)
	}
	var got []string
	list, err := r.History(t.Context(), "")
	for _, k := range list {
		got = append(got, k.Path)
	}
	if want := []string{"mid", "new", "stays"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("kept: got %q, %v, want %q", got, err, want)
	}
}
