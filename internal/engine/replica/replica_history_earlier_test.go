package replica

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/historydir"
)

// changes has a write the files of each step, and returns a time after each, at which both nodes had them.
func changes(t *testing.T, a, b *node, steps ...tree) (times []time.Time) {
	t.Helper()
	all := tree{}
	for _, step := range steps {
		for _, name := range []string{"f", "db", "db-wal", "db-journal"} {
			if content, ok := step[name]; ok {
				a.write(name, content)
			}
		}
		maps.Copy(all, step)
		holds(t, all, a, b)
		settled(t, a, b)
		at := time.Now()
		until(t, "the time names no listed version", func() bool { return time.Since(at) > 20*time.Millisecond })
		times = append(times, at)
	}
	return times
}

// versionWith returns the version of a path in the node's own history that has some content.
func (n *node) versionWith(path, content string) control.Version {
	n.t.Helper()
	for _, v := range n.allHistory(path).Versions {
		if data, _ := os.ReadFile(n.path(v.File)); string(data) == content {
			return v
		}
	}
	n.t.Fatalf("%s has no version %q of %s", n.name, content, path)
	return control.Version{}
}

func TestRestoreForATimeBetweenVersionsReportsTheEarlierOne(t *testing.T) {
	t.Parallel()
	for _, onWriter := range []bool{false, true} {
		a, b, _ := sharing(t, tree{})
		times := changes(t, a, b, tree{"f": "1"}, tree{"f": "2"}, tree{"f": "3"}, tree{"f": "4"}, tree{"f": "5"})
		b.remove(b.versionWith("f", "3").File)
		n := map[bool]*node{true: a, false: b}[onWriter]
		if got := n.restores("", times[2]); got.Earlier != 1 {
			t.Errorf("got %+v, want it to say that one file is from an earlier time", got)
		}
		holds(t, tree{"f": "2"}, a, b)
	}
}

func TestDatabaseIsRestoredOnlyWithItsLog(t *testing.T) {
	t.Parallel()
	const first, second, third = "SQLite format 3\x00a", "SQLite format 3\x00b", "SQLite format 3\x00c"
	for name, row := range map[string]struct {
		gone []string
		want tree // nil: the restore fails
	}{
		"an earlier log":         {[]string{"b2"}, tree{"db": second, "db-wal": "b1"}},
		"no log of that version": {[]string{"b1", "b2"}, tree{"db": first, "db-wal": "a2"}},
		"an earlier database":    {[]string{second}, tree{"db": first, "db-wal": "a2"}},
		"no log at all":          {[]string{"a1", "a2", "b1", "b2"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			a, b, _ := sharing(t, tree{})
			now := tree{"db": third, "db-wal": "c"}
			times := changes(t, a, b, tree{"db": first, "db-wal": "a1"}, tree{"db-wal": "a2"},
				tree{"db": second, "db-wal": "b1"}, tree{"db-wal": "b2"}, tree{"db-wal": "b3"}, now)
			for _, content := range row.gone {
				b.remove(b.versionWith(map[bool]string{true: "db", false: "db-wal"}[content == second], content).File)
			}
			_, err := a.replica().Restore(t.Context(), "db", times[3])
			if row.want == nil && err != nil && strings.Contains(err.Error(), "db-wal") {
				row.want, err = now, nil
			}
			if err != nil || row.want == nil {
				t.Fatalf("got %v, want %q", err, row.want)
			}
			holds(t, row.want, a, b)
		})
	}
}

func TestDatabaseWithoutItsJournalIsSkipped(t *testing.T) {
	t.Parallel()
	old := tree{"db": "SQLite format 3\x00a"}
	a, b, _ := sharing(t, tree{})
	times := changes(t, a, b, old, tree{"db": "SQLite format 3\x00torn", "db-journal": "undo"})
	a.write("db", "SQLite format 3\x00c")
	a.remove("db-journal")
	holds(t, tree{"db": "SQLite format 3\x00c"}, a, b)
	b.remove(b.versionWith("db-journal", "undo").File)
	a.restores("db", times[1])
	holds(t, old, a, b)
}

// The peer has displaced the version when the writer already had the next log.
func TestListedDatabaseGetsItsOwnLog(t *testing.T) {
	t.Parallel()
	old := tree{"db": "SQLite format 3\x00a", "db-wal": "a"}
	now := tree{"db": "SQLite format 3\x00b", "db-wal": "b"}
	a, b, w := sharing(t, tree{})
	changes(t, a, b, old)
	w.cut()
	a.isAlone()
	changes(t, a, a, now)
	w.restore()
	holds(t, now, a, b)
	log := b.versionWith("db-wal", "a") // the time of the database must not name it too
	b.rename(log.File, historydir.KeptPath("db-wal", log.Time.Add(5*time.Millisecond)))
	a.restores("db", b.versionWith("db", old["db"]).Time.Truncate(time.Millisecond))
	holds(t, old, a, b)
}

func TestRestoreFailsIfItsVersionIsRemovedMeanwhile(t *testing.T) {
	t.Parallel()
	a, b, _ := sharing(t, tree{})
	changes(t, a, b, tree{"f": "1"}, tree{"f": "2"})
	file := b.path(b.versionWith("f", "1").File)
	a.on("restore.create", func() error { return os.RemoveAll(file) })
	a.cannotRestore("f", "is not in the history", "f")
}
