package fence

import (
	"path/filepath"
	"testing"
	"time"

	"resonate/merkle"
)

type hold struct{ lost bool }

func (h *hold) Valid() bool { return !h.lost }

var (
	token = merkle.Token{Generation: 2, Index: 7}
	start = time.Unix(1000, 0)
)

func open(t *testing.T, name string) *Table {
	t.Helper()
	table, err := Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(table.log.close)
	return table
}

// begin returns a table in which a program has changed "journal" under the lock of "db".
func begin(t *testing.T) (*Table, *Section, *hold) {
	t.Helper()
	table, h := open(t, filepath.Join(t.TempDir(), "fences")), new(hold)
	s, err := table.Add(h, "db", token, []string{"journal"}, start)
	if s == nil || err != nil {
		t.Fatal(s, err)
	}
	return table, s, h
}

func wantStates(t *testing.T, table *Table, want State, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if got := table.StateOf(path); got != want {
			t.Errorf("the state of %s is %d, want %d", path, got, want)
		}
	}
}

func TestLostLockCoversAllPathsAndStaysLost(t *testing.T) {
	table, s, h := begin(t)
	wantStates(t, table, Held, "db", "journal")
	h.lost = true
	wantStates(t, table, Lost, "db", "journal")
	wantStates(t, table, None, "other")
	h.lost = false
	table.Release(s, h)
	if again, _ := table.Add(new(hold), "db", token, []string{"more"}, start); again != nil {
		t.Error("a lost section takes more changes")
	}
	wantStates(t, table, Lost, "db", "journal")
}

func TestSectionEndsWithItsLastHold(t *testing.T) {
	table, s, first := begin(t)
	second := new(hold)
	if _, err := table.Add(second, "db", token, nil, start); err != nil {
		t.Fatal(err)
	}
	table.Release(s, first)
	wantStates(t, table, Held, "journal")
	table.Release(s, second)
	if err := table.Close(); err != nil {
		t.Fatal(err)
	}
	wantStates(t, open(t, table.log.name), None, "db", "journal")
}

func TestTidyForgetsOnlyWhatIsDelivered(t *testing.T) {
	table, _, h := begin(t)
	if _, err := table.Add(h, "db", token, []string{"sent"}, start); err != nil {
		t.Fatal(err)
	}
	if _, err := table.Tidy(start.Add(2*keepTime), func(path string) bool { return path != "journal" }); err != nil {
		t.Fatal(err)
	}
	table = open(t, table.log.name)
	wantStates(t, table, Lost, "db", "journal")
	wantStates(t, table, None, "sent")
}

func FuzzLines(f *testing.F) {
	f.Add("a \"b\"\nc", "path \"db\" \"cut sho")
	f.Fuzz(func(t *testing.T, path, rest string) {
		want := logRecord{kind: pathLine, lock: "db", path: path, token: token}
		if got := decode(string(encode([]logRecord{want})) + rest); len(got) == 0 || got[0] != want {
			t.Errorf("got %v, want %v first", got, want)
		}
	})
}
