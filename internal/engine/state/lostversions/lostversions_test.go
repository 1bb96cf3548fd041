package lostversions

import (
	"slices"
	"testing"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

var self, peer = merkle.NodeID{1}, merkle.NodeID{2}

// crashed returns the state after a crash in which the stamps up to 20 may have been issued.
func crashed(t *testing.T) *Tracker {
	f := fixture.New(t)
	return New(self, f.Folder.Root, f.Log, &index.Crash{Committed: 100, Restarted: 200, Reserved: 20, Floor: 20})
}

// gapsOf returns the gaps of the version with the stamp 30 that l makes from a source.
func gapsOf(l *Tracker, from Source, horizon merkle.Vector) []merkle.Gap {
	by := l.Author(30, horizon)
	if d := l.WithGaps(fixture.File("new", self, by.Stamp), by, from, horizon).Version.Uncertainty; d != nil {
		return d.Gaps
	}
	return nil
}

func TestNewVersionsAreMarkedUntilTheRecoveryEnds(t *testing.T) {
	l, from := crashed(t), Source{Old: fixture.File("old", self, 10)}
	if got, want := gapsOf(l, from, nil), []merkle.Gap{{Node: self, After: 10, Last: 29}}; !slices.Equal(got, want) {
		t.Errorf("after the crash: got the gaps %+v, want %+v", got, want)
	}
	if l.Settle(false, merkle.Vector{{Node: self, Stamp: 20}}) || !l.Settle(false, merkle.Vector{{Node: self, Stamp: 21}}) {
		t.Error("the recovery does not end with the first stamp that was issued after the crash")
	}
	if got := gapsOf(l, from, nil); got != nil || !l.certain() {
		t.Errorf("after the recovery: got the gaps %+v, want none", got)
	}
}

func TestGapsOfADatabaseSpareItsLog(t *testing.T) {
	f := fixture.New(t)
	restarted := New(self, f.Folder.Root, f.Log, nil)
	restarted.Restarted(20, index.Meta{}, nil)
	restarted.Author(26, nil)
	gap := func(after, last merkle.Stamp) merkle.Gap { return merkle.Gap{Node: self, After: after, Last: last} }
	before := reconcile.WithUncertainty(fixture.File("log", self, 18), merkle.Uncertainty{Gaps: []merkle.Gap{gap(0, 13)}})
	since := reconcile.WithUncertainty(fixture.File("log", self, 26), merkle.Uncertainty{Gaps: []merkle.Gap{gap(18, 25)}})
	for _, row := range []struct {
		name    string
		tracker *Tracker
		log     *merkle.Entry
		want    []merkle.Gap
	}{
		{"a log of the last run", restarted, before, []merkle.Gap{gap(10, 13), gap(18, 29)}},
		{"a log of both runs", restarted, since, []merkle.Gap{gap(10, 13), gap(18, 25), gap(26, 29)}},
		{"after a crash", crashed(t), before, []merkle.Gap{gap(10, 29)}},
	} {
		from := Source{Old: fixture.File("old", self, 10), Log: row.log, FirstLog: 14}
		if got := gapsOf(row.tracker, from, nil); !slices.Equal(got, row.want) {
			t.Errorf("%s: got the gaps %+v, want %+v", row.name, got, row.want)
		}
	}
}

func TestGapsAfterARestart(t *testing.T) {
	f := fixture.New(t)
	l := New(self, f.Folder.Root, f.Log, nil)
	l.Restarted(20, index.Meta{}, nil)
	l.Author(26, nil)
	own := func(stamp merkle.Stamp) *merkle.Entry { return fixture.File("old", self, stamp) }
	for _, row := range []struct {
		name    string
		from    Source
		horizon merkle.Stamp
		after   merkle.Stamp // 0: no gap
	}{
		{"over its own version", Source{Old: own(10)}, 5, 10},
		{"over a peer's version", Source{Old: fixture.File("old", peer, 10)}, 5, 5},
		{"at a new path", Source{}, 5, 5},
		{"at a new path, with a horizon that covers lost versions", Source{}, 25, 20},
		{"over a version of this run", Source{Old: own(26)}, 5, 0},
		{"over a lost version that a peer has brought back", Source{Old: own(21)}, 5, 21},
		{"merged with a version that it had lost", Source{Old: own(10), Concurrent: own(23)}, 5, 23},
	} {
		var want []merkle.Gap
		if row.after != 0 {
			want = []merkle.Gap{{Node: self, After: row.after, Last: 29}}
		}
		if got := gapsOf(l, row.from, merkle.Vector{{Node: self, Stamp: row.horizon}}); !slices.Equal(got, want) {
			t.Errorf("%s: got the gaps %+v, want %+v", row.name, got, want)
		}
	}
	if l.Merge(); gapsOf(l, Source{Old: own(10)}, nil) != nil {
		t.Error("a version has gaps after all members have had the same tree")
	}
}

func TestIntentKeepsTheAuthor(t *testing.T) {
	for _, u := range []reconcile.Uncertainty{{}, {First: 20}, {Since: 5, First: 20}} {
		by := reconcile.Author{Node: self, Stamp: 30, Uncertain: u}
		e, err := merkle.DecodeEntry(InIntent(fixture.File("moved", self, 30), by).Append(nil))
		if err != nil || AuthorOf(e.Version) != by {
			t.Errorf("got %+v, %v, want the author %+v", e, err, by)
		}
	}
}

func TestIsCrashRemnant(t *testing.T) {
	r := crashed(t)
	for _, row := range []struct {
		name, content string
		ctime         int64
		want          bool
	}{{"zeros", "\x00\x00", 200, true}, {"text", "\x00a", 200, false}, {"zeros written since", "\x00\x00", 201, false}} {
		blocks := merkle.BlockList{{Hash: merkle.HashBlock([]byte(row.content)), Size: uint32(len(row.content))}}
		if got := r.IsCrashRemnant(index.Disk{Kind: merkle.File, CTime: row.ctime}, blocks); got != row.want {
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

func TestVersionsThatAPeerHasHadAreNotUnsent(t *testing.T) {
	f := fixture.New(t)
	before, after := New(self, f.Folder.Root, f.Log, nil), New(self, f.Folder.Root, f.Log, nil)
	var meta index.Meta
	before.Delivered(10)
	before.Save(&meta)
	after.Restarted(20, meta, nil)
	if after.Unsent(fixture.File("delivered", self, 10)) || !after.Unsent(fixture.File("later", self, 11)) {
		t.Error("the versions that count as unsent are not those made after a peer had the same tree")
	}
}
