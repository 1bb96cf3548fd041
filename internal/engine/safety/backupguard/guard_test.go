package backupguard

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

func config(t *testing.T, f *fixture.Fixture) Config {
	t.Helper()
	x, err := index.Open(filepath.Join(t.TempDir(), "index"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.Close() })
	return Config{
		Folder: f.Folder, Index: x, Catalog: f.Catalog, Sessions: fakepeer.Sessions(t, f), Log: f.Log,
		LostVersions: lostversions.New(f.Folder.Marker.Node, f.Folder.Root, f.Log, nil), Idle: func() bool { return true },
	}
}

func TestDetectCommitsWhatItFinds(t *testing.T) {
	for _, row := range []struct {
		name            string
		folder, state   uint64 // their generations
		alone, sendOnly bool
		want            index.Mismatch // only its kind
	}{
		{name: "an old folder", folder: 3, state: 7, want: index.Mismatch{Kind: index.OldFolder}},
		{name: "an old folder without peers", folder: 3, state: 7, alone: true},
		{name: "an old state", folder: 7, state: 3, want: index.Mismatch{Kind: index.OldState}},
		{name: "an old state of a send-only node", folder: 7, state: 3, sendOnly: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			c, meta := config(t, f), index.Meta{Node: f.Folder.Marker.Node, Generation: row.state}
			if c.SendOnly = row.sendOnly; !row.alone {
				fakepeer.Add(c.Sessions, "peer", nil)
			}
			if err := writeGenerationNow(f.Folder.Root, row.folder, 0); err != nil {
				t.Fatal(err)
			}
			g := New(c, meta)
			if err := g.Detect(meta, false, func() *index.Meta { now := meta; g.Save(&now); return &now }); err != nil {
				t.Fatal(err)
			}
			if got := c.Index.Meta(); got.Mismatch.Kind != row.want.Kind || got.Generation != 7 {
				t.Errorf("the index has the mismatch %v and generation %d, want %v and 7", got.Mismatch.Kind, got.Generation, row.want.Kind)
			}
		})
	}
}

func TestGenerationAdvancesWithTheFolder(t *testing.T) {
	f := fixture.New(t)
	g, meta := New(config(t, f), index.Meta{}), &index.Meta{Written: 10}
	advance := func(when string, changes bool, want uint64) {
		t.Helper()
		before, was := f.Read(folder.GenerationPath), meta.Generation
		g.Advance(meta, changes)
		if written := f.Read(folder.GenerationPath) != before; meta.Generation != want || written != (want != was) {
			t.Errorf("%s: generation %d, written to the folder: %v; want %d", when, meta.Generation, written, want)
		}
	}
	advance("with changes", true, 1)
	advance("without", false, 1)
	meta.Synced = 10
	advance("when a peer has them", false, 2)
	advance("after that", false, 2)
	f.FailAt("commit.generation", syscall.EIO)
	advance("when the folder cannot be written", true, 2)
}

func TestRestoredGenerationStaysUntilTheMismatchIsSaved(t *testing.T) {
	f := fixture.New(t)
	c := config(t, f)
	fakepeer.Add(c.Sessions, "peer", nil)
	g, meta := New(c, index.Meta{}), &index.Meta{Generation: 6, Members: []index.Known{{Node: merkle.NodeID{2}}}}
	if g.Advance(meta, true); g.NoticeRestore(time.Now()) {
		t.Error("the node's own generation counts as restored")
	}
	if err := errors.Join(f.Folder.Root.Remove("", folder.GenerationPath), writeGeneration(f.Folder.Root, generation{Number: 3, Time: 5})); err != nil {
		t.Fatal(err)
	}
	if g.Advance(meta, true); read(f.Folder.Root).Number != 3 {
		t.Fatal("the old generation was overwritten before it was noticed")
	}
	if g.lookedAt = (index.Disk{}); !g.NoticeRestore(time.Now()) || g.Mismatch.Kind != index.OldFolder {
		t.Fatalf("got the mismatch %+v, want an old folder", g.Mismatch)
	}
	meta.Mismatch = g.Mismatch
	if err := c.Index.Commit(nil, meta); err != nil {
		t.Fatal(err)
	}
	if g.Advance(meta, false); read(f.Folder.Root).Number != 8 {
		t.Errorf("the folder has generation %d after the mismatch was saved, want 8", read(f.Folder.Root).Number)
	}
}
