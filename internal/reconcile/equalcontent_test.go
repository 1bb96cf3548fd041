package reconcile

import (
	"testing"
	"time"

	"resonate/merkle"
)

// newFileBy returns the first version of a file, which a node has made with a stamp.
func newFileBy(node byte, stamp merkle.Stamp, content string, mode uint32) *merkle.Entry {
	attrs := &merkle.Attributes{Kind: merkle.File, Mode: mode, Size: 1, Content: merkle.HashBlock([]byte(content))}
	return Publish(nil, attrs, Author{Node: merkle.NodeID{node}, Stamp: stamp})
}

func planOf(path string, mine, theirs *merkle.Entry) Plan {
	f := Facts{Path: path, LocalState: LocalState{Synced: mine}, Incoming: Incoming{Entry: theirs}}
	return f.Plan()
}

func TestPlainMetadataLoseAtAFirstContact(t *testing.T) {
	script, plain := newFileBy(1, 1, "x", 0o755), newFileBy(2, 2, "x", 0o644)
	here, there := planOf("f", script, plain).Entry, planOf("f", plain, script).Entry
	if here.Mode != 0o755 || here.Hash() != there.Hash() {
		t.Fatalf("the nodes get %+v and %+v, want the script on both", here, there)
	}
	old := Merge("f", plain, script).Entry // as an earlier release joins them
	atNew, atOld := planOf("f", here, old), Merge("f", old, here)
	if (atNew.Entry == nil) == (atOld.Entry == nil) || atNew.Copy != nil || atOld.Copy != nil {
		t.Errorf("with an earlier release: got %+v and %+v, want one of them to yield", atNew, atOld)
	}
}

func TestAGuessedModeLosesAtAFirstContact(t *testing.T) {
	for _, modes := range [][2]uint32{{0o700, 0o755}, {0o644, 0o640}, {0o600, 0o644}} {
		known, guessed := newFileBy(1, 1, "x", modes[0]), newFileBy(2, 2, "x", modes[1])
		guessed.ModeGuessed = true
		here, there := planOf("f", known, guessed).Entry, planOf("f", guessed, known).Entry
		if here.Mode != known.Mode || here.Hash() != there.Hash() {
			t.Errorf("the nodes get %+v and %+v, want the mode %o on both", here, there, known.Mode)
		}
	}
}

func TestAGuessedModeWidensNoKnownOne(t *testing.T) {
	for _, content := range []string{"x", "edited"} {
		for _, mtime := range []int64{1, 1 << 62} { // either one wins
			known, guessed := newFileBy(1, 5, "x", 0o600), newFileBy(2, 9, content, 0o644)
			known.Version.Vector = known.Version.Vector.With(guessed.Version.Author, 3) // it had edited the file
			known.MTime, guessed.MTime, guessed.ModeGuessed = 2, mtime, true
			here, there := planOf("f", known, guessed), planOf("f", guessed, known)
			if here.Entry.Mode != 0o600 || here.Entry.Hash() != there.Entry.Hash() {
				t.Errorf("%s at %d: the nodes get %+v and %+v, want the mode 600 on both", content, mtime, here.Entry, there.Entry)
			}
			if c := here.CopyEntry(); content != "x" && (c.Mode != 0o600 || c.Hash() != there.CopyEntry().Hash()) {
				t.Errorf("%s at %d: the copies are %+v and %+v, want the mode 600", content, mtime, c, there.CopyEntry())
			}
			for _, got := range []merkle.Attributes{
				MergeMetadata(&known.Attributes, &known.Attributes, &guessed.Attributes), MergeMetadata(&known.Attributes, &guessed.Attributes, &known.Attributes),
			} {
				if got.Mode != 0o600 {
					t.Errorf("a merge has the mode %o, want 600", got.Mode)
				}
			}
		}
	}
}

func TestDesktopFilesConvergeWithEarlierReleases(t *testing.T) {
	a, b := newFileBy(1, 1, "a", 0o644), newFileBy(2, 2, "b", 0o644)
	for path, copies := range map[string]bool{".DS_Store": false, "d/thumbs.db": false, "d/desktop.ini": false, "my.DS_Store": true} {
		if got, old := planOf(path, a, b), Merge(path, b, a); (got.Copy != nil) != copies || got.Entry.Hash() != old.Entry.Hash() {
			t.Errorf("%s: got %+v, and an earlier release %+v", path, got, old)
		}
	}
}

func TestALaterEqualFileUndoesNoChange(t *testing.T) {
	first, later := newFileBy(1, 1, "x", 0o644), newFileBy(2, 2, "x", 0o644)
	later.MTime++
	joined := joinEqual(Merge("f", later, first), later, first, true).Entry
	if there := joinEqual(Merge("f", first, later), first, later, true).Entry; joined.Hash() != there.Hash() {
		t.Fatalf("the nodes get %+v and %+v", joined, there)
	}
	for name, have := range map[string]*merkle.Attributes{"deletion": nil, "edit": &newFileBy(1, 3, "y", 0o644).Attributes} {
		change := Publish(first, have, Author{Node: merkle.NodeID{1}, Stamp: 3})
		if got := planOf("f", joined, change); got.Copy != nil || got.Entry.Version.Stamp != 3 {
			t.Errorf("%s: got %+v, want it to win without a copy", name, got)
		}
	}
}

func TestEqualFilesKeepTheOriginalsDate(t *testing.T) {
	in := func(year, nanos int) int64 { return time.Date(year, 1, 1, 0, 0, 0, nanos, time.UTC).UnixNano() }
	for name, dates := range map[string]struct{ original, other int64 }{
		"a later copy":   {in(2012, 0), in(2026, 0)},
		"an image":       {in(2012, 0), in(1970, 1)},
		"a zip archive":  {in(2012, 0), in(1980, 0)},
		"a rounded copy": {in(2012, 5e8), in(2012, 0)},
	} {
		for _, modes := range [][2]uint32{{0o644, 0o644}, {0o644, 0o755}, {0o600, 0o755}} {
			a, b := newFileBy(2, 2, "x", modes[0]), newFileBy(1, 1, "x", modes[1])
			a.MTime, b.MTime = dates.original, dates.other
			for _, state := range []LocalState{{}, {AuthorAway: true}, {FromJoiningNode: true}} {
				for mine, theirs := range map[*merkle.Entry]*merkle.Entry{a: b, b: a} {
					state.Synced = mine
					f := Facts{Path: "f", LocalState: state, Incoming: Incoming{Entry: theirs}}
					if got := f.Plan(); got.Copy != nil || got.Entry.MTime != dates.original {
						t.Errorf("%s, modes %o: got %+v, want the date %d", name, modes, got.Entry, dates.original)
					}
				}
			}
		}
	}
}

func TestANewcomersDateUndoesNoDeletion(t *testing.T) {
	folders, brought := newFileBy(1, 1, "x", 0o644), newFileBy(2, 5, "x", 0o644)
	folders.MTime, brought.MTime = 2*firstRealDate, firstRealDate
	deletion := Publish(folders, nil, Author{Node: merkle.NodeID{3}, Stamp: 2})
	if got := planOf("f", giveWay("f", brought, folders).Entry, deletion); got.Entry.Live() || got.Copy != nil {
		t.Errorf("got %+v, want the deletion", got)
	}
}
