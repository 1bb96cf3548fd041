package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/pkg/fs/safefs"
)

// someTime is what @ stands for in the names of these tests.
const someTime = "~20260304T050607.000089Z"

type oldHistory struct {
	History
	t *testing.T
}

func newOldHistory(t *testing.T, files ...string) oldHistory {
	root, err := safefs.Open(t.TempDir())
	must(t, err)
	t.Cleanup(func() { root.Close() })
	h := oldHistory{History{Root: root, Dir: "history", DoneFile: "done", Node: "a"}, t}
	h.add(files...)
	return h
}

func (h oldHistory) add(files ...string) {
	for _, file := range files {
		name := filepath.Join(h.Root.Name(), h.Dir, strings.ReplaceAll(file, "@", someTime))
		must(h.t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)))
	}
}

func (h oldHistory) convertsTo(want ...string) {
	h.t.Helper()
	must(h.t, h.Convert())
	var got []string
	must(h.t, fs.WalkDir(os.DirFS(filepath.Join(h.Root.Name(), h.Dir)), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			got = append(got, strings.ReplaceAll(path, someTime, "@"))
		}
		return err
	}))
	if slices.Sort(got); !slices.Equal(got, want) {
		h.t.Errorf("got %q, want %q", got, want)
	}
}

func TestHistoryIsConvertedAfterAStopAtEachWrite(t *testing.T) {
	for writes, stopped := 0, true; stopped; writes++ {
		h, left := newOldHistory(t, "f@", "a/test/g@", "a/gone@/test/h.js", "gone@/i.php"), writes
		h.Root.SetFault(func(safefs.Label) error {
			if left--; left < 0 {
				return errors.New("stopped")
			}
			return nil
		})
		stopped = h.Convert() != nil
		h.Root.SetFault(nil)
		h.convertsTo("a~dir/gone@/test@/h.js@", "a~dir/test~dir/g@", "f@", "gone@/i.php@")
	}
}

func TestHistoryIsConvertedAgainWhereAnEarlierReleaseCanAddToIt(t *testing.T) {
	for name, change := range map[string]func(*History){
		"portable":     func(h *History) { h.Portable = true },
		"another node": func(h *History) { h.Node = "b" },
	} {
		t.Run(name, func(t *testing.T) {
			h := newOldHistory(t, "a/b/f@")
			h.convertsTo("a~dir/b~dir/f@")
			h.add("a/b/g@", "gone@/h.js")
			h.convertsTo("a/b/g@", "a~dir/b~dir/f@", "gone@/h.js") // an ordinary start does not read the history
			change(&h.History)
			h.convertsTo("a~dir/b~dir/f@", "a~dir/b~dir/g@", "gone@/h.js@")
		})
	}
}
