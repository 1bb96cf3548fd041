package readahead

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/merkle"
)

func init() {
	rankOf = func(name string) uint64 {
		sum := sha256.Sum256([]byte(name))
		return binary.BigEndian.Uint64(sum[:])
	}
}

// A laptop is a lazy node on a line on which all that is requested arrives after one round trip.
type laptop struct {
	*Walker
	tree       merkle.Tree
	here       map[string]bool
	coming     []string
	room       int64
	now        time.Time
	roundTrips int
	picked     []string
}

// newLaptop returns a laptop that lacks n files of a size for each path pattern. A file's number fills the pattern.
func newLaptop(n int, size int64, patterns ...string) *laptop {
	l := &laptop{here: make(map[string]bool), room: 1 << 40, now: time.Unix(1e9, 0)}
	l.Walker = New(l)
	for _, pattern := range patterns {
		for i := range n {
			l.add(fmt.Sprintf(pattern, i), size)
		}
	}
	return l
}

func (l *laptop) add(path string, size int64) {
	l.tree.Put(path, &merkle.Entry{Kind: merkle.File, Size: size})
	for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		l.tree.Put(dir, &merkle.Entry{Kind: merkle.Dir})
	}
}

func (l *laptop) Children(dir string) iter.Seq2[string, *merkle.Entry] { return l.tree.Children(dir) }
func (l *laptop) Room() int64                                          { return l.room }

func (l *laptop) Missing(path string) (int64, bool) {
	_, begun := l.here[path]
	return l.tree.Get(path).Size, !begun
}

func (l *laptop) begin(path string) {
	l.here[path], l.coming = false, append(l.coming, path)
	l.room -= l.tree.Get(path).Size
}

// open opens files at the same time, and waits until they are here.
func (l *laptop) open(paths ...string) {
	waits := false
	for _, path := range paths {
		l.Opened(path, l.now)
		if _, missing := l.Missing(path); missing {
			l.begin(path)
		}
		if !l.here[path] {
			l.Read(path, l.now)
			waits = true
		}
	}
	for _, f := range l.Plan() {
		l.begin(f.Path)
		l.picked = append(l.picked, f.Path)
	}
	if !waits {
		return
	}
	l.roundTrips++
	for _, path := range l.coming {
		l.here[path] = true
		l.Ended(path)
	}
	l.coming = nil
}

// find lists the directories below dir, and returns their files in the order in which a program meets them.
func (l *laptop) find(dir string, sort func([]string)) (files []string) {
	l.Listed(dir, l.now)
	names := slices.Sorted(maps.Keys(maps.Collect(l.Children(dir))))
	sort(names)
	for _, name := range names {
		if path := merkle.Join(dir, name); l.tree.Get(path).IsDir() {
			files = append(files, l.find(path, sort)...)
		} else {
			files = append(files, path)
		}
	}
	return files
}

func (l *laptop) openEach(paths ...string) {
	for _, path := range paths {
		l.open(path)
	}
}

func sorted([]string) {}

func listed(names []string) {
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(rankOf(a), rankOf(b)) })
}

func shuffled(names []string) {
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
}

func TestWalks(t *testing.T) {
	var deep []string
	for i := range 64 {
		deep = append(deep, fmt.Sprintf("top/%d/%d/%d/f%%d", i/16, i/4%4, i%4))
	}
	for _, row := range []struct {
		name     string
		n        int
		patterns []string
		threads  int
		most     int // round trips, in any order
	}{
		{"one directory", 150, []string{"top/f%03d"}, 1, 10},
		{"eight threads", 150, []string{"top/f%03d"}, 8, 3},
		{"a large directory", 5000, []string{"top/f%04d"}, 1, 60},
		{"directories of three files", 50, []string{"top/%d/a", "top/%d/b", "top/%d/c"}, 1, 15},
		{"directories of one file", 150, []string{"top/%d/a"}, 1, 10},
		{"a deep tree", 4, deep, 1, 25},
	} {
		for name, order := range map[string]func([]string){"sorted": sorted, "listed": listed, "shuffled": shuffled} {
			t.Run(row.name+"/"+name, func(t *testing.T) {
				l := newLaptop(row.n, 4000, row.patterns...)
				l.add("beside/f", 4000)
				l.Listed("", l.now)
				for some := range slices.Chunk(l.find("top", order), row.threads) {
					l.open(some...)
				}
				if l.roundTrips > row.most || slices.Contains(l.picked, "beside/f") {
					t.Errorf("%d round trips, want at most %d; a file beside the walk was picked: %v",
						l.roundTrips, row.most, slices.Contains(l.picked, "beside/f"))
				}
			})
		}
	}
}

func TestNoWalk(t *testing.T) {
	for name, use := range map[string]func(l *laptop){
		"a listing":                   func(l *laptop) { l.find("", listed) },
		"two files":                   func(l *laptop) { l.find("", listed); l.openEach("a/0", "a/1") },
		"two files in each directory": func(l *laptop) { l.find("", listed); l.openEach("a/0", "a/1", "b/0", "b/1", "c/0", "c/1") },
		"one file again and again": func(l *laptop) {
			for range 5 {
				l.Read("a/0", l.now)
			}
			l.open("a/1")
		},
		"a file now and then, while others are read elsewhere": func(l *laptop) {
			for i := range 10 {
				l.add(fmt.Sprintf("other%d/f", i), 1)
				l.open(fmt.Sprintf("other%d/f", i))
				if l.now = l.now.Add(walkPause / 2); i%2 == 0 {
					l.open(fmt.Sprintf("a/%d", i))
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLaptop(20, 100, "a/%d", "b/%d", "c/%d")
			if use(l); len(l.picked) > 0 {
				t.Errorf("picked %q, want none", l.picked)
			}
		})
	}
}

func TestWhatAWalkLeavesOut(t *testing.T) {
	for _, row := range []struct {
		name    string
		n       int
		listTop bool
		walks   []string
		want    []string // not picked
	}{
		{"large files and subdirectories", 10, true, []string{"a"}, []string{"a/large", "a/sub/f"}},
		{"the siblings of given directories", 10, false, []string{"a", "b"}, []string{"c/0"}},
		{"the siblings of large directories", 100, true, []string{"a", "b"}, []string{"c/0"}},
		{"hidden directories", 10, true, []string{"a", "b"}, []string{".git/0"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			l := newLaptop(row.n, 100, "a/%d", "b/%d", "c/%d", ".git/%d")
			l.add("a/large", maxFile+1)
			l.add("a/sub/f", 1)
			if row.listTop {
				l.Listed("", l.now)
			}
			for _, dir := range row.walks {
				l.Listed(dir, l.now)
				for i := range row.n {
					l.open(fmt.Sprintf("%s/%d", dir, i))
				}
			}
			if len(l.picked) == 0 || slices.ContainsFunc(row.want, func(p string) bool { return slices.Contains(l.picked, p) }) {
				t.Errorf("picked %q, want some, but none of %q", l.picked, row.want)
			}
		})
	}
}

func TestProgramThatStopsWastesLittle(t *testing.T) {
	l := newLaptop(5000, 100_000, "f%d")
	l.openEach("f1", "f2", "f3")
	if n := len(l.picked); n == 0 || n > 5 {
		t.Errorf("picked %d files of 100 kB after three reads, want 1 to 5", n)
	}
	if l.Expire(l.now.Add(walkPause)) != 0 || l.AwaitsOpens() {
		t.Error("state is left after a pause")
	}
}

// With room for a small part of a directory, the files have to be picked in the program's order.
func TestSmallCache(t *testing.T) {
	for name, order := range map[string]func([]string){"sorted": sorted, "listed": listed} {
		t.Run(name, func(t *testing.T) {
			const size, room = 10_000, 1_000_000
			l := newLaptop(2000, size, "f%04d")
			for _, path := range l.find("", order) {
				l.room = room - int64(len(l.unopened))*size // what was read is evicted
				if l.open(path); len(l.unopened)*size > room/2 {
					t.Fatalf("%d bytes are read ahead, want at most half of the room", len(l.unopened)*size)
				}
			}
			if l.roundTrips > 100 {
				t.Errorf("%d round trips, want at most 100", l.roundTrips)
			}
		})
	}
}

func TestFullCache(t *testing.T) {
	l := newLaptop(20, 100, "f%d")
	l.room = 0
	if l.openEach(l.find("", sorted)...); len(l.picked) > 0 {
		t.Errorf("picked %s, want none", strings.Join(l.picked, " "))
	}
}
