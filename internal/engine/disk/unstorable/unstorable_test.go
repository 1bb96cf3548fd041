package unstorable

import (
	"syscall"
	"testing"

	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func newStore(f *fixture.Fixture) *Store {
	return New(f.Folder, f.Catalog, tempfiles.New(f.Folder, f.History, f.Loop, nil), func(string) bool { return true })
}

// storeOffDisk puts the content of a synced path on the store of unstorable files.
func storeOffDisk(t *testing.T, f *fixture.Fixture, s *Store, path, content string) *merkle.Entry {
	t.Helper()
	e, temp := fixture.File(content, merkle.NodeID{1}, 1), f.Folder.TempName()
	f.Write(temp, content)
	if err := s.Put(temp, e.Content); err != nil {
		t.Fatal(err)
	}
	f.Catalog.PutEntry(path, e)
	return e
}

func TestContentStaysUntilItsFileIsOnDisk(t *testing.T) {
	f := fixture.New(t)
	s := newStore(f)
	stays, placed := storeOffDisk(t, f, s, "stays", "1"), storeOffDisk(t, f, s, "placed", "2")
	f.Sync("placed", "2")
	s.Changed()
	s.Clear()
	if at, ok := s.ContentAt("stays", stays); !ok || f.Read(at) != "1" {
		t.Errorf("the unstorable content is at %q, %v, which has %q", at, ok, f.Read(at))
	}
	if s.Has(placed.Content) || f.Read(Path(placed.Content)) != "" {
		t.Error("the content of a file in the folder is still set aside")
	}
}

func TestTornContentIsDroppedAfterAPowerLoss(t *testing.T) {
	f := fixture.New(t)
	s := newStore(f)
	whole, torn := storeOffDisk(t, f, s, "whole", "1"), storeOffDisk(t, f, s, "torn", "2")
	f.Write(Path(torn.Content), "\x00")
	s = newStore(f)
	if s.Open(true); !s.Has(whole.Content) || s.Has(torn.Content) {
		t.Errorf("Has = %v for the whole content, %v for the torn one", s.Has(whole.Content), s.Has(torn.Content))
	}
}

func TestObstacleIsTheRefusedDirectory(t *testing.T) {
	f := fixture.New(t)
	s := newStore(f)
	f.FailAt("unstorable.probe", syscall.EINVAL) // of the names below, only one is ever probed
	if !s.Suspect("CON") || s.Suspect("CON") {
		t.Error("Suspect does not report a path exactly once")
	}
	if o := s.NameConflict("d/CON/f"); o == nil || o.Path != "d/CON" || !probe.MayBeName(o.Err) {
		t.Errorf("below a refused name: got %+v", o)
	}
	if o := s.NameConflict("d/f"); o != nil {
		t.Errorf("for an ordinary path: got %+v", o)
	}
}

func TestNameRefusedAsIfItDidNotExist(t *testing.T) {
	f := fixture.New(t)
	s := newStore(f)
	f.FailAt("unstorable.probe", syscall.ENOENT)
	s.Suspect("why?.md")
	if o := s.NameConflict("why?.md"); o == nil || o.Cause() != probe.ErrRefused.Error()+`: it contains "?"` {
		t.Errorf("got %+v, want a refused name", o)
	}
}
