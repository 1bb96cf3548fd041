package mergebase

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A fakeHost has members, and nothing to do.
type fakeHost struct{ Host }

func (fakeHost) HasMembers() bool       { return true }
func (fakeHost) Serving(time.Time) bool { return false }
func (fakeHost) Paths() pathview.View   { return idlePaths{} }

// idlePaths is a path table without work.
type idlePaths struct{ pathview.View }

func (idlePaths) Flags(string) pathview.Flags { return 0 }

func TestTextsOfTheFolderAreKept(t *testing.T) {
	f := fixture.New(t)
	text, binary := f.Sync("text", "first\n"), f.Sync("binary", "first\x00")
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	defer k.Close()
	f.EachTurn(k.StartNextJob)
	f.Until(func() bool { return k.Done() && k.IsBinary(binary.Content) })
	f.Write("text", "second\n")
	if got, err := k.Text("text", text, nil); string(got) != "first\n" || err != nil {
		t.Errorf("the base of the text is %q, %v, want its first content", got, err)
	}
	if _, err := k.Text("binary", binary, nil); !errors.Is(err, basestore.ErrAbsent) {
		t.Errorf("the base of the binary file: got %v, want %v", err, basestore.ErrAbsent)
	}
}

// manyTexts syncs more texts than one step stores.
func manyTexts(f *fixture.Fixture) map[string]*merkle.Entry {
	texts := make(map[string]*merkle.Entry)
	for i := range 3 * FilesPerStep {
		path := fmt.Sprint("text", i)
		texts[path] = f.Sync(path, path+"\n")
	}
	return texts
}

func wantStored(t *testing.T, k *Manager, texts map[string]*merkle.Entry) {
	t.Helper()
	for path, e := range texts {
		if !k.Store.Has(e.Content) {
			t.Fatalf("the base of %s is not stored", path)
		}
	}
}

func TestFinishStoresFreshQueuedAndUnlistedTexts(t *testing.T) {
	f := fixture.New(t)
	texts := manyTexts(f)
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	defer k.Close()
	k.Keep("text0", texts["text0"].Content, []byte("text0\n"))
	f.Write("text0", "only the memory has its base\n")
	k.KeepLater("text1", texts["text1"])
	k.Finish(time.Now().Add(time.Hour))
	wantStored(t, k, texts)
}

func TestRushKeepsFewNewTextsInMemory(t *testing.T) {
	f := fixture.New(t)
	f.Sync("edited", "first\n")
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	defer k.Close()
	k.CountNew(1000, time.Now().Add(time.Hour))
	text := bytes.Repeat([]byte("line\n"), basestore.MaxText/5)
	for i := range 100 {
		k.Keep(fmt.Sprint("new", i), merkle.Hash{1, byte(i)}, text)
	}
	if k.Keep("edited", merkle.Hash{2}, text); k.fresh.Len() > 20 || k.InMemory(merkle.Hash{2}) == nil {
		t.Errorf("%d texts are in memory, want a few, and the edit among them", k.fresh.Len())
	}
}

func TestShortTextsAreStoredDuringARush(t *testing.T) {
	f := fixture.New(t)
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	defer k.Close()
	k.CountNew(1000, time.Now().Add(time.Hour))
	text, last := bytes.Repeat([]byte("line\n"), 400), merkle.Hash{}
	for i := range 5000 {
		last = merkle.Hash{1, byte(i), byte(i >> 8)}
		k.Keep(fmt.Sprint("new", i), last, text)
	}
	if k.InMemory(last) == nil {
		t.Fatal("the last text is left to be read")
	}
	f.EachTurn(k.StartNextJob)
	f.Until(func() bool { return k.Store.Has(merkle.Hash{1}) })
}

func TestKnownBinariesAreNotRead(t *testing.T) {
	f := fixture.New(t)
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	k.Keep("binary", f.Sync("binary", "\x00").Content, []byte{0})
	for i := range basestore.DefaultMaxTexts {
		k.noteNoText(merkle.Hash{1, byte(i), byte(i >> 8)})
	}
	if k.listed = []string{"binary"}; len(k.nextFiles(true)) > 0 {
		t.Error("a file that is known to be no text is read again")
	}
}

// A servingHost is sending files to a peer all the time.
type servingHost struct{ fakeHost }

func (servingHost) Serving(time.Time) bool { return true }

func TestAwaitPostponesNothing(t *testing.T) {
	f := fixture.New(t)
	texts := manyTexts(f)
	k := New(true, f.Folder, f.History, f.Catalog, f.Loop, servingHost{}, f.Log)
	defer k.Close()
	f.EachTurn(func(now time.Time) {
		k.CountNew(1000, now)
		k.StartNextJob(now)
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := k.Await(ctx); err != nil {
		t.Fatal(err)
	}
	wantStored(t, k, texts)
}

func TestOlderTextsDoNotDisplaceStoredOnes(t *testing.T) {
	store := &basestore.Store{Dir: t.TempDir()}
	if err := store.Open(); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var found listing
	found.add("old", fixture.File("old", merkle.NodeID{1}, 1))
	e := fixture.File("new", merkle.NodeID{1}, 2)
	if err := store.Put([]basestore.Text{{Hash: e.Content, Data: []byte("new")}}); err != nil {
		t.Fatal(err)
	}
	for i := range basestore.DefaultMaxTexts {
		found.add(fmt.Sprint(i), e)
	}
	if got := found.missingIn(store); len(got) > 0 {
		t.Errorf("got %v to store, want none", got)
	}
}

func TestPassWithoutAChangeLeavesTheStoreClosed(t *testing.T) {
	f := fixture.New(t)
	texts := manyTexts(f)
	var k *Manager
	pass := func() (opened bool) {
		k = New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
		defer k.Close()
		k.Urgent = true
		if err := k.OpenBeside(func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		f.EachTurn(k.StartNextJob)
		f.Until(k.Done)
		f.EachTurn(func(time.Time) {})
		k.Finish(time.Now().Add(time.Hour))
		return k.Store.Opened()
	}
	if first, second := pass(), pass(); !first || second {
		t.Errorf("the store was opened by the first pass: %v, by the second: %v", first, second)
	}
	k = New(true, f.Folder, f.History, f.Catalog, f.Loop, fakeHost{}, f.Log)
	k.Urgent = true
	if err := k.OpenBeside(func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if got, err := k.Text("text0", texts["text0"], nil); string(got) != "text0\n" || err != nil {
		t.Errorf("a merge while the store is closed: got the base %q, %v", got, err)
	}
	k.Close()
	texts["later"] = f.Sync("later", "synced by a node that was killed\n")
	pass()
	wantStored(t, k, texts)
}
