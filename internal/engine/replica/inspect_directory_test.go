package replica

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// states are those of the rows of a directory, by name. A row's marks follow its state.
type states map[string]string

func (n *node) states(dir string) states {
	n.t.Helper()
	view, err := n.replica().Directory(n.t.Context(), dir)
	if err != nil {
		n.t.Fatalf("directory %q: %v", dir, err)
	}
	got := states{}
	for _, row := range view.Rows {
		if got[row.Name] != "" {
			n.t.Errorf("directory %q has two rows for %q", dir, row.Name)
		}
		name := row.Name
		if strings.Contains(name, "conflict") {
			name = "COPY"
		}
		got[name] = string(row.State)
		for mark, has := range map[string]bool{", partly": row.Partly, ", pinned": row.Pinned, ", in pinned": row.InPinned} {
			if has {
				got[name] += mark
			}
		}
	}
	return got
}

func (n *node) showsStates(dir string, want states) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("the states of %q on %s", dir, n.name), func() string {
		if got := n.states(dir); !maps.Equal(got, want) {
			return fmt.Sprintf("got %q, want %q", got, want)
		}
		return ""
	})
}

func TestDirectoryShowsWhatIsOnlyHere(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{".resonateignore": "*.o\n", "main.o": "", "d/e/f": "1", "d/g": "2", "dd/h": "3", "gone/i": "4"})
	b := startNode(t, "b", nil)
	w := connect(a, b)
	synced := states{"": "synced", ".resonateignore": "synced", "d": "synced", "dd": "synced", "gone": "synced"}
	a.showsStates("", synced)
	settled(t, a, b)

	w.cut()
	a.write("d/e/f", "edited")
	a.remove("gone/i")
	a.write("dd/brief", "no peer ever has it")
	settled(t, a)
	a.remove("dd/brief")
	settled(t, a)
	a.showsStates("", states{"": "syncing", ".resonateignore": "synced", "d": "syncing", "dd": "synced", "gone": "syncing"})
	a.showsStates("d", states{"": "syncing", "e": "syncing", "g": "synced"})
	a.showsStates("dd", states{"": "synced", "h": "synced"})
	a.showsStates("absent", states{})

	w.restore()
	a.showsStates("", synced)
	if _, err := a.replica().Directory(t.Context(), "../x"); !errors.Is(err, control.ErrBadArgument) {
		t.Errorf("a path outside the folder: got %v, want a bad argument", err)
	}
}

func TestDirectoryShowsConflictsAndHeldChanges(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/f": "\x00", "d/g": "", "e/h": ""}), startNode(t, "b", nil)
	w := connect(a, b)
	settled(t, a, b)
	w.cut()
	a.write("d/f", "\x00a")
	b.write("d/f", "\x00b")
	settled(t, a)
	settled(t, b)
	w.restore()
	a.showsStates("", states{"": "conflict", "d": "conflict", "e": "synced"})
	a.showsStates("d", states{"": "conflict", "f": "conflict", "COPY": "conflict", "g": "synced"})
	if _, err := a.replica().Resolve(t.Context(), "d/f", control.KeepMine); err != nil {
		t.Fatal(err)
	}
	b.showsStates("d", states{"": "synced", "f": "synced", "g": "synced"})

	c := newNode(t, "c", nil)
	c.o.Mode = Receive
	c.start()
	connect(a, c)
	c.showsStates("", states{"": "synced", "d": "synced", "e": "synced"})
	c.write("e/new", "")
	c.showsStates("e", states{"": "problem", "h": "synced", "new": "problem"})
}

func TestDirectoryShowsWhatIsNotDownloaded(t *testing.T) {
	t.Parallel()
	a, lazy, part := startNode(t, "a", tree{"d/e/f": "1", "d/g": "2", "h": "3"}), startLazy(t, "lazy"), startNode(t, "part", nil)
	connect(a, lazy)
	lazy.showsStates("", states{"": "elsewhere", "d": "elsewhere", "h": "elsewhere"})
	if _, err := lazy.replica().Pin(t.Context(), []string{"d"}); err != nil {
		t.Fatal(err)
	}
	lazy.showsStates("", states{"": "elsewhere", "d": "synced, pinned", "h": "elsewhere"})
	lazy.showsStates("d", states{"": "synced, pinned", "e": "synced, in pinned", "g": "synced, in pinned"})

	connect(a, part)
	part.showsStates("d", states{"": "synced", "e": "synced", "g": "synced"})
	if err := part.replica().Select(t.Context(), control.SelectionChange{Remove: []string{"d/e"}}); err != nil {
		t.Fatal(err)
	}
	part.showsStates("d", states{"": "elsewhere, partly", "g": "synced"})
	part.showsStates("", states{"": "elsewhere, partly", "d": "elsewhere, partly", "h": "synced"})
}

// The directory has more files than one turn of the loop examines, and the last one is changed.
func TestLargeDirectoryIsListedOverSeveralTurns(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const many = 5000
	large := tree{}
	for i := range many {
		large[fmt.Sprint("d/", i)] = ""
	}
	a, b := startNode(t, "a", large), startNode(t, "b", nil)
	w := connect(a, b)
	a.showsStates("", states{"": "synced", "d": "synced"})
	w.cut()
	a.write("d/z", "")
	settled(t, a)
	if got := a.states("d"); len(got) != many+2 || got["z"] != "syncing" {
		t.Errorf("got %d rows, and z is %s; want %d, and syncing", len(got), got["z"], many+2)
	}
	a.showsStates("", states{"": "syncing", "d": "syncing"})
}
