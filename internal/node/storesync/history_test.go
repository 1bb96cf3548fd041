package storesync_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/node/storesync"
	"resonate/internal/store/storehistory"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// withoutHistory has each collection drop all earlier versions.
func (w *world) withoutHistory() *world {
	w.historySize = 1
	return w
}

func (m *machine) openHistory(ctx context.Context) (storehistory.Reader, func(), error) {
	r, err := storesync.OpenHistory(ctx, storesync.Options{
		Replica: m.replica, Backend: m.objects.With(m.call), Keys: m.keys, Dir: filepath.Join(m.replica.State(), "store"),
	})
	return r, func() {}, err
}

// change writes and uploads files, and deletes those that are named without a content. It returns a time after that.
func (m *machine) change(files ...string) time.Time {
	m.t.Helper()
	for _, f := range files {
		if from, to, ok := strings.Cut(f, ">"); strings.Contains(f, "=") {
			m.write(f)
		} else if ok {
			m.must(os.Rename(m.path(from), m.path(to)))
		} else {
			m.must(os.RemoveAll(m.path(f)))
		}
	}
	m.sync()
	defer time.Sleep(2 * time.Millisecond) // a time within a millisecond of a version names that version
	return time.Now()
}

func (m *machine) restore(path string, at time.Time) {
	m.t.Helper()
	_, err := m.replica.Restore(m.t.Context(), path, at)
	m.must(err)
}

// keeps checks that the store lists exactly some versions at and below a path, each PATH=CONTENT.
func (m *machine) keeps(path string, want ...string) {
	m.t.Helper()
	all, err := m.replica.AllHistory(m.t.Context(), path)
	m.must(err)
	var got []string
	for _, v := range all.Versions {
		if v.Peer != "" {
			var text strings.Builder
			m.must(m.replica.ReadVersion(m.t.Context(), v, &text))
			got = append(got, v.Path+"="+text.String())
		}
	}
	if !slices.Equal(got, want) {
		safety.Fatalf(m.t, "%s lists %.20q, want %.20q", m.name, got, want)
	}
}

// onEachMachine has an author work while another machine is off. The result of work then runs on one of them, or on a
// new one.
func onEachMachine(t *testing.T, files []string, work func(author *machine) func(*machine)) {
	t.Parallel()
	for _, name := range []string{"author", "absent", "new"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			author := w.join("author", files...)
			m := author
			if name == "absent" {
				m = w.join(name)
			}
			check := work(author)
			if author.collect(); name == "new" {
				m = w.join(name)
			}
			m.sync()
			check(m)
		})
	}
}

func TestEditsAndDeletionsAreUndoneFromTheStore(t *testing.T) {
	level.Slow(t)
	onEachMachine(t, []string{"f=0", "d/old=old"}, func(a *machine) func(*machine) {
		a.change("f=1", "d/new=new", "e/draft=first")
		a.change("f=2", "e/draft=second")
		a.change("d", "e>final")
		return func(m *machine) {
			m.keeps("f", "f=1", "f=0")
			m.keeps("final/draft", "final/draft=first")
			deleted, err := m.replica.Deleted(m.t.Context(), "")
			if f := deleted.Files; len(f) != 2 || f[0].Directory != "d" || f[1].Directory != "d" || f[0].Version == nil {
				m.t.Errorf("the deleted files are %+v, want the two in d: %v", f, err)
			}
			for _, path := range []string{"f", "final/draft", ""} {
				m.restore(path, time.Time{})
			}
			m.has("f=1", "d/old=old", "d/new=new", "final/draft=first")
		}
	})
}

// A checkout of another branch and back is such a change.
func TestRestoreFromBeforeAChangeThatWasUndone(t *testing.T) {
	onEachMachine(t, []string{"f=0", "gone=good"}, func(a *machine) func(*machine) {
		then := a.change("f=good")
		for _, content := range []string{"branch", "good"} {
			a.write("f="+content, "gone="+content)
			a.publish()
		}
		a.change()
		a.change("f=bad", "gone")
		return func(m *machine) {
			m.restore("", then)
			m.has("f=good", "gone=good")
		}
	})
}

func TestDeletionIsUndoneBeforeItsUpload(t *testing.T) {
	a := newWorld(t).join("a", "f=one")
	a.must(os.Remove(a.path("f")))
	a.publish()
	a.restore("f", time.Time{})
	a.has("f=one")
}

func TestHistoryKeepsToItsSize(t *testing.T) {
	w := newWorld(t)
	w.historySize = 100 << 10
	a := w.join("a", "letter=one", noise("film", 1, 600<<10))
	before := a.change()
	a.change("letter")
	a.change("film=cut")
	a.collect()
	if h := a.Status().History; h.Versions != 1 || h.Bytes == 0 || w.objects.Size() > w.historySize {
		t.Errorf("the history is %+v in a store of %d bytes, want only the letter", h, w.objects.Size())
	}
	b := w.join("b")
	b.keeps("", "letter=one")
	if _, err := b.replica.Restore(t.Context(), "", before); err == nil || !strings.HasPrefix(err.Error(), "film: ") {
		t.Errorf("the restore gives %v, want the film to be missing", err)
	}
}

func TestHistoryExpires(t *testing.T) {
	w := newWorld(t)
	w.historyAge = time.Nanosecond
	a := w.join("a", "f=one", noise("beside", 1, 1000))
	a.change("f")
	a.keeps("", "f=one")
	a.collect()
	a.keeps("")
}

func TestHistoryOutlastsJoinedSegments(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=0")
	for i := range 34 {
		a.change(fmt.Sprint("f=", i+1))
	}
	if h := w.join("b").Status().History; h.Versions != 34 {
		t.Errorf("the history is %+v, want 34 versions", h)
	}
}

func TestHistoryOutlastsItsWriter(t *testing.T) {
	w, large := newWorld(t), noise("f", 1, 600<<10)
	a := w.join("a", large)
	a.change("f=two")
	a.stop()
	b := w.join("b")
	b.forget(a)
	_ = b.try() // it has stopped uploading
	b.keeps("", large)
	w.must(b.Resume(t.Context()))
	b.collect()
	b.collect()
	b.keeps("", large)
}

func TestReadingFollowsACollection(t *testing.T) {
	a := newWorld(t).join("a", "f=one", "g=beside")
	a.change("f=two")
	r, _, err := a.openHistory(t.Context())
	a.must(err)
	all, err := r.Versions()
	a.must(err)
	a.collect()
	var text strings.Builder
	if err := r.Copy(t.Context(), &all[0], &text); text.String() != "one" {
		t.Errorf("got %q and %v, want the first version", &text, err)
	}
}

func TestFullStoreDropsTheHistoryFirst(t *testing.T) {
	for _, room := range []int64{0, 50 << 10} {
		t.Run(fmt.Sprint(room), func(t *testing.T) {
			w, next := newWorld(t), noise("next", 2, 200<<10)
			a := w.join("a", "letter=one")
			a.change("letter", noise("film", 1, 300<<10))
			a.change("film")
			a.limit(room)
			a.change(next)
			a.reports("")
			b := w.join("b")
			b.has(next)
			b.keeps("", "letter=one")
		})
	}
}

func TestFullStoreDropsTheHistoryOfAnotherMachine(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "letter=one", noise("film", 1, 300<<10), noise("beside", 2, 400<<10))
	a.change("letter", "film")
	b := w.join("b")
	b.limit(50 << 10)
	b.write(noise("next", 3, 200<<10))
	b.findsFull()
	b.findsFull()
	a.sync()
	b.sync()
	b.keeps("", "letter=one")
}
