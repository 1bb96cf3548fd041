package replica

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// manyTexts returns files that come with their announcements or are fetched, in several directories.
func manyTexts(end string) tree {
	tr := tree{}
	for i := range 60 {
		tr[fmt.Sprintf("d%d/f%d", i%3, i)] = strings.Repeat(fmt.Sprintln(i), 1+i%2*2000) + end
	}
	return tr
}

// returningNode returns two nodes whose line is cut, after the first has edited all of manyTexts.
func returningNode(t *testing.T) (a, b *node, w *wire) {
	a, b = startNode(t, "a", manyTexts("")), startNode(t, "b", nil)
	w = connect(a, b)
	holds(t, manyTexts(""), a, b)
	w.cut()
	a.isAlone()
	edited := manyTexts("edited\n")
	edited.write(t, a.dir)
	for path, text := range edited {
		until(t, path+" is published", func() bool { e := a.entry(path); return e.Live() && e.Size == int64(len(text)) })
	}
	return a, b, w
}

func TestGroupOfReplacementsSurvivesAKill(t *testing.T) {
	t.Parallel()
	for _, label := range []safefs.Label{"fetch.complete", "apply.swap", "history.move"} {
		t.Run(string(label), func(t *testing.T) {
			t.Parallel()
			a, b, w := returningNode(t)
			var passed atomic.Int32
			b.on(label, func() error {
				if passed.Add(1) < 25 {
					return nil
				}
				b.dead.Store(true)
				return errKilled
			})
			w.restore()
			until(t, "b is killed", b.dead.Load)
			w.cut()
			b.kill()
			b.on(label, nil)
			b.start()
			w.restore()
			holds(t, manyTexts("edited\n"), a, b)
			got, want := slices.Sorted(maps.Keys(b.history())), slices.Sorted(maps.Keys(manyTexts("")))
			if !slices.Equal(got, want) {
				t.Errorf("the history has %q, want %q", got, want)
			}
		})
	}
}

// A user writes to a file while its group is being committed. The peer's date must not be put on the new content.
func TestGroupDoesNotSetAPeersDateOnANewEdit(t *testing.T) {
	t.Parallel()
	texts := manyTexts("")
	a, b := startNode(t, "a", texts), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, texts, a, b)
	w.cut()
	a.isAlone()
	date := time.Date(2020, 1, 2, 3, 4, 6, 0, time.UTC)
	for path := range texts {
		if err := os.Chtimes(a.path(path), date, date); err != nil {
			t.Fatal(err)
		}
		until(t, path+" is published", func() bool { return a.entry(path).MTime == date.UnixNano() })
	}
	const edited = "d2/f8" // the last one
	texts[edited] = "9\n"
	var written atomic.Int64
	b.once("apply.mtime", func() {
		b.write(edited, texts[edited])
		if info, err := os.Stat(b.path(edited)); err == nil {
			written.Store(info.ModTime().UnixNano())
		}
	})
	w.restore()
	holds(t, texts, a, b)
	for path := range texts {
		want := date.UnixNano()
		if path == edited {
			want = written.Load()
		}
		if got := b.entry(path).MTime; got != want {
			t.Errorf("%s has the date %v, want %v", path, time.Unix(0, got), time.Unix(0, want))
		}
	}
}

// A temporary file without an intent is removed only if it has what it is named after, or nothing.
func TestLeftoverWithAnotherContentIsKept(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", nil)
	n.kill()
	content := merkle.BlocksIn([]byte("incoming")).Root()
	for i, text := range []string{"a user's", "incoming", ""} {
		if err := os.WriteFile(n.path(transfer.HashedName(fmt.Sprint(folder.TmpDir, "/", i), content)), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	n.start()
	got, want := slices.Collect(maps.Keys(n.history())), transfer.HashedName("lost+found/0", content)
	if !slices.Equal(got, []string{want}) {
		t.Errorf("the history has %q, want %q", got, want)
	}
	n.wantNothingTemporary()
}
