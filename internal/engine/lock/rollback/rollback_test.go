package rollback

import (
	"errors"
	"testing"

	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/locking"
)

// A fakeHost is a replica in which nothing else happens.
type fakeHost struct{ *fixture.Fixture }

func (fakeHost) Fetching(locking.Scope) bool                { return false }
func (fakeHost) Ignores(string) bool                        { return false }
func (fakeHost) Rescan(locking.Scope) error                 { return nil }
func (fakeHost) Resume(locking.Scope)                       {}
func (fakeHost) DropBatch(locking.RequestID)                {}
func (fakeHost) InWritable(_ string, do func() error) error { return do() }

func (h fakeHost) Swap(temp, path string) error {
	return errors.Join(folder.IgnoreMissing(h.History.Keep(path, path)), h.Folder.Root.Move("undo.move", temp, path))
}

func newUndoer(f *fixture.Fixture) *Undoer {
	return New(f.Folder, f.Catalog, 0, f.Loop, tempfiles.New(f.Folder, f.History, f.Loop, nil), fakeHost{f}, f.Log)
}

// rollBack runs a command in a scope, and undoes it.
func rollBack(t *testing.T, f *fixture.Fixture, s locking.Scope, command func()) {
	t.Helper()
	un, id := newUndoer(f), locking.RequestID{1}
	if err := un.Begin(t.Context(), id, s); err != nil {
		t.Fatal(err)
	}
	command()
	if err := un.Undo(t.Context(), id); err != nil {
		t.Fatal(err)
	}
}

func TestJournalIsRolledBackOnlyWithADatabase(t *testing.T) {
	for content, want := range map[string]string{"SQLite format 3\x00": "", "a text": "new"} {
		f := fixture.New(t)
		f.Write("x", content)
		rollBack(t, f, locking.Scope{Kind: locking.OnePath, Path: "x"}, func() { f.Write("x-journal", "new") })
		if got := f.Read("x-journal"); got != want {
			t.Errorf("beside %q, x-journal = %q, want %q", content, got, want)
		}
	}
}

func TestNextRunUndoesACommand(t *testing.T) {
	f, id, all := fixture.New(t), locking.RequestID{1}, locking.Scope{Kind: locking.Tree}
	f.Write("edited", "before")
	if err := newUndoer(f).Begin(t.Context(), id, all); err != nil {
		t.Fatal(err)
	}
	f.Write("edited", "by the command")
	f.Write("new", "by the command")
	un := newUndoer(f)
	f.Do(func() {
		if scopes := un.Load(); scopes[id] != all || !un.Covers("new") {
			t.Errorf("the next run finds the commands %v, want the one in %v", scopes, all)
		}
	})
	if err := un.Undo(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if f.Read("edited") != "before" || f.Read("new") != "" || un.Has(t.Context(), id) {
		t.Errorf("edited = %q, new = %q, want the state before the command, and no command left", f.Read("edited"), f.Read("new"))
	}
}
