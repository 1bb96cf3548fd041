package lineage

import (
	"slices"
	"testing"

	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/fixture"
)

var self, peer = merkle.NodeID{1}, merkle.NodeID{2}

// crashed returns the state after a crash in which the stamps up to 20 may have been issued.
func crashed(t *testing.T) *Lineage {
	f := fixture.New(t)
	return New(self, f.Folder.Root, f.Log, &index.Crash{Committed: 100, Restarted: 200, Reserved: 20, Floor: 20})
}

func TestNewVersionsAreMarkedUntilTheRecoveryEnds(t *testing.T) {
	r, old, e := crashed(t), fixture.File("old", self, 10), fixture.File("new", self, 21)
	want := []merkle.Gap{{Node: self, After: 10, Last: 20}}
	if d := r.MarkCrash(e, old, Found{}, nil).Version.Doubt; d == nil || !slices.Equal(d.Gaps, want) {
		t.Errorf("after the crash: got %+v, want the gaps %+v", d, want)
	}
	if r.Settle(false, merkle.Vector{{Node: self, Stamp: 20}}) || !r.Settle(false, merkle.Vector{{Node: self, Stamp: 21}}) {
		t.Error("the recovery does not end with the first stamp that was issued after the crash")
	}
	if d := r.MarkCrash(e, old, Found{}, nil).Version.Doubt; d != nil {
		t.Errorf("after the recovery: got %+v, want no mark", d)
	}
}

func TestIsDebris(t *testing.T) {
	r := crashed(t)
	for _, row := range []struct {
		name, content string
		ctime         int64
		want          bool
	}{{"zeros", "\x00\x00", 200, true}, {"text", "\x00a", 200, false}, {"zeros written since", "\x00\x00", 201, false}} {
		blocks := merkle.BlockList{{Hash: merkle.HashBlock([]byte(row.content)), Size: uint32(len(row.content))}}
		if got := r.IsDebris(index.Disk{Kind: merkle.File, CTime: row.ctime}, blocks); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}

func TestLostSave(t *testing.T) {
	r, mine := crashed(t), fixture.File("on the disk", self, 10)
	for _, row := range []struct {
		name         string
		mine, theirs *merkle.Entry
		want         bool
	}{
		{"saved before the crash", mine, fixture.File("lost", self, 15), true},
		{"saved after it", mine, fixture.File("later", self, 21), false},
		{"saved by a peer", mine, fixture.File("theirs", peer, 15), false},
		{"over an empty file", fixture.File("", self, 10), fixture.File("lost", self, 15), false},
		{"missing from a directory that has changed since", nil, fixture.File("lost", self, 15), true},
	} {
		if got := r.LostSave("f", row.mine, row.theirs); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}
