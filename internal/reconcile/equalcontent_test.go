package reconcile

import (
	"testing"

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
