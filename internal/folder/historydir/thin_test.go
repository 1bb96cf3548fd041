package historydir

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/pkg/fs/safefs"
)

// A busyFile gives the rule the versions of one path, without a disk.
type busyFile struct {
	*History
	now, thinned time.Time
	kept         map[string]bool
	isTurn       bool // another machine replaces the next versions
}

func newBusyFile() *busyFile {
	f := &busyFile{History: new(History), now: thinNow, kept: make(map[string]bool)}
	f.recent.byPath = make(map[string]*series)
	return f
}

// pass lets time pass, and thins as often as a daemon does.
func (f *busyFile) pass(d time.Duration) {
	if f.now = f.now.Add(d); f.now.Sub(f.thinned) < 5*time.Second {
		return
	}
	f.thinned = f.now
	work, _ := f.recent.due(f.now)
	for _, drop := range work {
		for file := range drop {
			delete(f.kept, file)
		}
	}
}

// displace keeps a version that was current for some time, and returns its file.
func (f *busyFile) displace(stood time.Duration, size int64, continued bool) string {
	f.pass(stood)
	if continued {
		f.Continued("f", size, 1, f.isTurn)
	} else {
		f.Interrupted("f")
	}
	file := KeptPath("f", f.now)
	f.recent.add("f", file, safefs.Info{Size: size, MTime: 1})
	f.kept[file] = true
	return file
}

// write has the file changed n times, and returns the last version that it has kept.
func (f *busyFile) write(n int, every time.Duration, size int64) (last string) {
	for range n {
		last = f.displace(every, size, true)
	}
	return last
}

func TestSavesOfAPersonStay(t *testing.T) {
	for _, row := range []struct {
		saves       int
		every, stay time.Duration
		size        int64
	}{
		{20, 100 * time.Millisecond, followFor, 1 << 10},
		{40, time.Second, followFor, 100 << 10},
		{10, 3 * time.Second, followFor, 900 << 10},
		{15, 5 * time.Second, followFor, 20 << 20},
		{200, 3 * time.Minute, followFor, 100 << 10},
		{1700, 2 * time.Second, 3 * time.Minute, 100 << 10}, // an editor that saves by itself, for nearly an hour
		{300, 10 * time.Second, 9 * time.Minute, 20 << 20},
	} {
		f := newBusyFile()
		f.write(row.saves, row.every, row.size)
		for range 100 {
			f.pass(row.stay / 100)
		}
		if len(f.kept) != row.saves {
			t.Errorf("%+v: %d versions stay, want all", row, len(f.kept))
		}
	}
}

func TestDayOfABusyFile(t *testing.T) {
	for _, row := range []struct {
		every time.Duration
		size  int64
	}{
		{200 * time.Millisecond, 30 << 10},
		{1700 * time.Millisecond, 900 << 10},
		{4 * time.Second, 20 << 20},
		{100 * time.Second, 700 << 10}, // a database that changes at the checkpoints of its log
	} {
		f := newBusyFile()
		f.write(int(24*time.Hour/row.every), row.every, row.size)
		if f.pass(time.Minute); len(f.kept) > 80 {
			t.Errorf("%+v: %d versions stay, want at most 80", row, len(f.kept))
		}
		files := slices.Sorted(maps.Keys(f.kept))
		for i := 1; i < len(files); i++ {
			if gap, age := KeptTime(files[i]).Sub(KeptTime(files[i-1])), f.now.Sub(KeptTime(files[i-1])); gap > row.every+age/2 {
				t.Errorf("%+v: no version stays for %v after the one of %v ago", row, gap, age)
			}
		}
	}
}

func TestWhatStaysOfABusyFile(t *testing.T) {
	const tick, size = 200 * time.Millisecond, 30 << 10
	for name, event := range map[string]func(f *busyFile) (stays string){
		"the version before a pause":      func(f *busyFile) string { return f.displace(10*time.Second, size, true) },
		"the version before a deletion":   func(f *busyFile) string { return f.displace(tick, size, false) },
		"the version before a truncation": func(f *busyFile) string { return f.displace(tick, 2*size, true) },
		"the version before a conflict":   func(f *busyFile) string { defer f.Interrupted("f"); return f.write(1, tick, size) },
		"another file than was announced": func(f *busyFile) string {
			f.Continued("f", size, 2, false)
			f.pass(tick)
			file := KeptPath("f", f.now)
			f.recent.add("f", file, safefs.Info{Size: size, MTime: 1})
			f.kept[file] = true
			return file
		},
	} {
		f := newBusyFile()
		f.write(1001, tick, size)
		stays := event(f)
		if f.write(3000, tick, size); !f.kept[stays] || len(f.kept) > 250 {
			t.Errorf("%s: kept: %v, among %d versions; want it among few", name, f.kept[stays], len(f.kept))
		}
	}
}

func TestTurnsOfTwoMachines(t *testing.T) {
	const tick = 200 * time.Millisecond
	f, saves := newBusyFile(), []string(nil)
	for range 50 { // a person saves a program's busy file
		f.isTurn = false
		f.write(150, tick, 1)
		f.isTurn = true
		saves = append(saves, f.write(1, tick, 1), f.write(1, tick, 1))
	}
	for _, file := range saves {
		if !f.kept[file] {
			t.Fatalf("%s is gone, which a person has saved or replaced", file)
		}
	}
	f = newBusyFile()
	f.isTurn = true
	if f.write(3000, tick, 1); len(f.kept) > 150 {
		t.Errorf("%d versions stay of a file that two programs write in turn, want at most 150", len(f.kept))
	}
}

func TestVersionsFromBeforeAClockStepStay(t *testing.T) {
	f := newBusyFile()
	f.write(1000, 200*time.Millisecond, 1)
	f.displace(-time.Minute-time.Millisecond, 1, true)
	before := maps.Clone(f.kept)
	f.write(3000, 200*time.Millisecond, 1)
	for file := range before {
		if !f.kept[file] {
			t.Fatalf("%s is gone, and a difference before it may have needed it", file)
		}
	}
}

func TestListedVersionsStay(t *testing.T) {
	const tick = 200 * time.Millisecond
	all := func(string) bool { return true }
	f := newBusyFile()
	f.write(1000, tick, 1)
	f.Listed(all, f.now)
	listed := maps.Clone(f.kept)
	f.write(int(listedFor/tick)-1, tick, 1)
	for file := range listed {
		if !f.kept[file] {
			t.Fatalf("%s is gone soon after it was listed", file)
		}
	}
	for range 720 {
		f.Listed(all, f.now)
		f.write(25, tick, 1)
	}
	if most := 2 * int(listedFor/tick); len(f.kept) > most {
		t.Errorf("%d versions stay of a file that is listed again and again, want at most %d", len(f.kept), most)
	}
}

func TestLogStaysWithItsDatabase(t *testing.T) {
	f, logOf := newBusyFile(), make(map[string]string)
	displace := func(p string) string {
		file := KeptPath(p, f.now)
		f.Continued(p, MinDeltaSize, 1, false)
		f.recent.add(p, file, safefs.Info{Size: MinDeltaSize, MTime: 1})
		f.kept[file] = true
		return file
	}
	for i := range 20_000 {
		if f.pass(4 * time.Second); i%25 == 24 {
			database := displace("db")
			logOf[database] = displace("db-wal")
		} else {
			displace("db-wal")
		}
	}
	for database, log := range logOf {
		if f.kept[database] && !f.kept[log] {
			t.Fatalf("%s stays without %s", database, log)
		}
	}
	if len(f.kept) > 220 {
		t.Errorf("%d versions stay, want at most 220", len(f.kept))
	}
}

func TestFilesAtRestAreForgotten(t *testing.T) {
	f := newBusyFile()
	for i := range 2 * maxSeries {
		f.Continued(fmt.Sprint(i), 0, 0, false)
		f.recent.add(fmt.Sprint(i), KeptPath(fmt.Sprint(i), f.now), safefs.Info{})
	}
	if got := len(f.recent.byPath); got > maxSeries {
		t.Errorf("%d files are followed, want at most %d", got, maxSeries)
	}
	if f.write(1000, 200*time.Millisecond, 1); len(f.kept) > 200 {
		t.Errorf("%d versions stay of a file that became busy after many others had changed", len(f.kept))
	}
	if _, next := f.recent.due(f.now.Add(followFor)); !next.IsZero() || len(f.recent.byPath) > 0 {
		t.Errorf("after a day: got %d files, and more work at %v; want none", len(f.recent.byPath), next)
	}
}

// What a program writes to a removed version would be lost.
func TestVersionThatMayBeOpenIsNotThinned(t *testing.T) {
	t.Parallel()
	for _, mayBeOpen := range []bool{false, true} {
		h := keepImage(t, 0)
		h.OnKept = func(string, string, safefs.Info) bool { return mayBeOpen }
		const written = 100
		for range written {
			h.must(os.WriteFile(h.full("old"), []byte("a line"), 0o600))
			info, err := h.root.Lstat("old")
			h.must(err)
			h.Continued("d/image", info.Size, info.MTime, false)
			h.must(h.Keep("old", "d/image"))
		}
		_, err := h.Thin(t.Context(), time.Now().Add(time.Hour))
		if h.must(err); len(h.list()) == written != mayBeOpen {
			t.Errorf("%d of %d versions stay; a program may have them open: %t", len(h.list()), written, mayBeOpen)
		}
	}
}
