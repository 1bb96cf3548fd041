package history

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
)

const (
	day      = 24 * time.Hour
	sizeUnit = 256 << 10 // bytes; beside it, a directory hardly counts
)

func claim(t testing.TB) (*folder.Folder, *historydir.History) {
	t.Helper()
	fo, err := folder.Claim(folder.Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fo.Close)
	return fo, historydir.New(fo, slog.New(slog.DiscardHandler))
}

// keep puts a version of one unit into the history, and returns its file.
func keep(t *testing.T, fo *folder.Folder, p string, at time.Time) string {
	t.Helper()
	file := filepath.Join(fo.Root.Name(), historydir.KeptPath(p, at))
	if err := os.WriteFile(file, bytes.Repeat([]byte{1}, sizeUnit), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func wantKept(t *testing.T, h *historydir.History, when string, want ...string) {
	t.Helper()
	var got []string
	err := h.Kept("", func(k control.HistoryVersion) error { got = append(got, k.Path); return nil })
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: got %q, %v, want %q", when, got, err, want)
	}
}

func TestClockThatJumpsExpiresNothing(t *testing.T) {
	for name, ranBefore := range map[string]bool{"after a run": true, "at the first start": false} {
		t.Run(name, func(t *testing.T) {
			fo, h := claim(t)
			now := time.Now()
			keep(t, fo, "a", now.Add(-25*day))
			keep(t, fo, "b", now.Add(-time.Hour))
			run := func(from time.Time, days int) { // a daemon that starts, and runs for some days
				k := NewPruner(fo, h, Bounds{Age: 30 * day}, slog.New(slog.DiscardHandler))
				k.calendar = loadCalendar(fo.State)
				for i := range days + 1 {
					k.trim(t.Context(), from.Add(time.Duration(i)*day))
				}
				k.saveCalendar()
			}
			if ranBefore {
				run(now, 0)
			}
			run(now.Add(365*day), 2)
			wantKept(t, h, "a year ahead", "a", "b")
			run(now.Add(368*day), 4)
			wantKept(t, h, "a week later", "b")
			run(now.Add(8*day), 20)
			wantKept(t, h, "with the right time", "b")
			run(now.Add(29*day), 10)
			wantKept(t, h, "31 days after the clock was corrected")
		})
	}
}

func TestShortfall(t *testing.T) {
	for name, row := range map[string]struct{ free, size, need, want int64 }{
		"enough is free":                 {200, 900, 0, -100},
		"the reserve is touched":         {60, 900, 0, 40},
		"others have taken the reserve":  {60, 20, 0, -20},
		"the disk is full":               {0, 20, 0, 10},
		"a file needs space":             {150, 900, 300, 250},
		"a file needs nearly all":        {50, 900, 940, 895},
		"a file would not fit in anyway": {150, 900, 2000, 0},
	} {
		if got := shortfall(row.free, row.size, row.need, 100); got != row.want {
			t.Errorf("%s: got %d, want %d", name, got, row.want)
		}
	}
}

func TestGivingWayTakesTheOldest(t *testing.T) {
	fo, h := claim(t)
	now := time.Now()
	for i, p := range []string{"e", "a", "d", "b", "c"} {
		keep(t, fo, p, now.Add(time.Duration(i-10)*time.Hour))
	}
	if err := os.Link(keep(t, fo, "linked", now.Add(-day)), filepath.Join(fo.Root.Name(), "other")); err != nil {
		t.Fatal(err)
	}
	k := NewPruner(fo, h, Bounds{Reserve: 1 << 30}, slog.New(slog.DiscardHandler))
	others := int64(0)
	k.space = func() (free, capacity historydir.Space, err error) {
		return historydir.Space{Bytes: 10*sizeUnit - others - k.Size().Bytes}, historydir.Space{Bytes: 10 * sizeUnit}, nil
	}
	k.giveWay(t.Context(), spaceRequest{})
	wantKept(t, h, "with 4 units free", "a", "b", "c", "d", "e", "linked")
	others = 3 * sizeUnit
	part := filepath.Join(fo.Root.Name(), fo.TempName()+folder.Partial)
	if err := os.WriteFile(part, make([]byte, others), 0o600); err != nil {
		t.Fatal(err)
	}
	k.giveWay(t.Context(), spaceRequest{})
	wantKept(t, h, "while a download takes the space", "a", "b", "c", "d", "e", "linked")
	if err := os.Remove(part); err != nil {
		t.Fatal(err)
	}
	k.giveWay(t.Context(), spaceRequest{})
	wantKept(t, h, "with 1 unit free", "b", "c", "d", "linked")
	k.giveWay(t.Context(), spaceRequest{bytes: 50 * sizeUnit})
	wantKept(t, h, "for a file that cannot fit", "b", "c", "d", "linked")
	k.giveWay(t.Context(), spaceRequest{bytes: 3*sizeUnit - sizeUnit/10})
	wantKept(t, h, "for a file that can", "c", "linked")
}

func TestGivingWayForInodes(t *testing.T) {
	fo, h := claim(t)
	now := time.Now()
	for i, p := range []string{"a", "b", "c", "d", "e"} {
		keep(t, fo, p, now.Add(time.Duration(i-10)*time.Hour))
	}
	k := NewPruner(fo, h, Bounds{Reserve: 1 << 30}, slog.New(slog.DiscardHandler))
	disk := historydir.Space{Bytes: 1 << 30, Inodes: 8}
	k.space = func() (free, capacity historydir.Space, err error) {
		return historydir.Space{Bytes: disk.Bytes}, disk, nil
	}
	k.giveWay(t.Context(), spaceRequest{})
	wantKept(t, h, "while no write fails", "a", "b", "c", "d", "e")
	k.giveWay(t.Context(), spaceRequest{bytes: 1})
	wantKept(t, h, "for a file and a reserve of 2", "d", "e")
}
