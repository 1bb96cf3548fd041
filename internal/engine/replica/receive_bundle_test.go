package replica

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// directoryOf returns the announcement of the directory d with files. below counts those that are still to come.
func (l *liar) directoryOf(files tree, below int) syncproto.Announcement {
	a := syncproto.Announcement{Path: "d", Entry: l.entry(merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}), Below: uint64(len(files) + below)}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := file(files[name])
		a.Files = append(a.Files, merkle.BundledFile{Name: name, Mode: f.Mode, Size: f.Size, MTime: f.MTime, Content: f.Content, Version: &a.Entry.Version})
		a.Contents = append(a.Contents, []byte(files[name]))
	}
	return a
}

// gathersBundle waits until a bundle is part of the build of d.
func (n *node) gathersBundle() {
	n.t.Helper()
	until(n.t, "the bundle is gathered", func() (is bool) {
		n.inLoop(func(r *Replica) { is = r.at("d").staged != nil && r.at("d").staged.bundled > 0 })
		return is
	})
}

// TestBundledFilesHaveNoState looks at both nodes before the index is written, and at what they load from it.
func TestBundledFilesHaveNoState(t *testing.T) {
	t.Parallel()
	records := 5 // four directories and a link
	if !hasSymlinks {
		records--
	}
	for _, late := range []bool{false, true} {
		tr := newDirectory(50)
		a, b := startNode(t, "a", nil), startNode(t, "b", nil)
		if late {
			a.moveIn(tr)
			until(t, "a has published", func() bool { return a.entry("d/sub/deep/g49") != nil })
			settled(t, a)
		}
		settled(t, b)
		b.on("commit.index", func() error { return errKilled })
		b.inLoop(func(r *Replica) { r.catalog.HoldCommits(true) })
		connect(a, b)
		if !late {
			settled(t, a, b)
			a.moveIn(tr)
		}
		eventually(t, "b has it all", func() string { return b.tree().diff(tr) })
		b.inLoop(func(r *Replica) {
			if r.catalog.UnsavedBundles() != 2 || r.catalog.DirtyCount() != records {
				t.Errorf("connected late: %v: b is to write %d bundles and %d records, want 2 and %d", late, r.catalog.UnsavedBundles(), r.catalog.DirtyCount(), records)
			}
			if list, err := r.catalog.BlockList("d/f7"); err != nil || list.Root() != r.tree.Get("d/f7").Content {
				t.Errorf("block list before the index has it: %v, %v", list, err)
			}
			r.catalog.HoldCommits(false)
		})
		b.on("commit.index", nil)
		for _, n := range []*node{a, b} {
			n.stopNode()
			n.sound()
		}
	}
}

// TestBundleIsOpenedIfOneOfItsFilesChanges has something happen to one file, while its bundle waits for the rest of the
// directory.
func TestBundleIsOpenedIfOneOfItsFilesChanges(t *testing.T) {
	t.Parallel()
	after := func(l *liar, name string, a merkle.Attributes, data string) {
		l.tells(syncproto.Announcement{Path: "d/" + name, Entry: l.entry(a), Data: []byte(data)})
	}
	for _, row := range []struct {
		name string
		play func(n *node, l *liar)
		want tree
	}{
		{"edited", func(_ *node, l *liar) { after(l, "a", file("new"), "new") }, tree{"d/a": "new", "d/b": "two"}},
		{"deleted", func(_ *node, l *liar) { after(l, "a", merkle.Attributes{Kind: merkle.Tombstone}, "") }, tree{"d/b": "two"}},
		{"ignored", func(n *node, _ *liar) {
			if _, err := n.replica().Ignore(n.t.Context(), []string{"a"}); err != nil {
				n.t.Fatal(err)
			}
		}, tree{"d/b": "two"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "n", nil)
			l := newLiar(n, 0x11)
			l.meetWithoutContents()
			playing, played := context.WithCancel(t.Context())
			n.on("build.mkdir", func() error { <-playing.Done(); return nil }) // after a stall, it is written without the rest
			l.tells(l.directoryOf(tree{"a": "one", "b": "two"}, 1))
			n.gathersBundle()
			row.play(n, l)
			played()
			eventually(t, "the folder", func() string { return n.tree().diff(row.want) })
			for acked := false; !acked; {
				acked = slices.Contains(next[*syncproto.Ack](l).Seqs, 1)
			}
			n.wantNoEcho()
			n.wantNothingTemporary()
		})
	}
}

// TestCorruptFileInABundleDelaysOnlyItselfAndTheAck: the other files go in, and the directory is not acknowledged while
// one is missing.
func TestCorruptFileInABundleDelaysOnlyItselfAndTheAck(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.meetWithoutContents()
	a := l.directoryOf(tree{"a": "one", "b": "two"}, 0)
	a.Contents[0] = []byte("lie")
	l.tells(a)
	eventually(t, "the sound file", func() string { return n.tree().diff(tree{"d/b": "two"}) })
	l.tells(syncproto.Announcement{Path: "f", Entry: l.entry(file("x")), Data: []byte("x")})
	if got := next[*syncproto.Ack](l).Seqs; !slices.Equal(got, []uint64{2}) {
		t.Errorf("acknowledged: got %v, want f alone", got)
	}
	l.tells(syncproto.Announcement{Path: "d/a", Entry: l.entry(file("new")), Data: []byte("new")})
	eventually(t, "a later version", func() string { return n.tree().diff(tree{"d/a": "new", "d/b": "two", "f": "x"}) })
}

func TestBundleNamesNothingOutside(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	l := newLiar(n, 0x11)
	l.meet()
	l.tells(l.directoryOf(tree{"..": "x"}, 0))
	l.wantEnd("violated the protocol", "d/..")
}

// TestWaitersSeeABundledFile asks about one file, of which only its directory's state knows.
func TestWaitersSeeABundledFile(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	written := make(chan struct{})
	defer close(written)
	n.on("build.mkdir", func() error { <-written; return nil })
	n.write("old", "one")
	until(t, "old is agreed", func() bool { return n.entry("old") != nil })
	l := newLiar(n, 0x11)
	l.meetWithoutContents()
	l.tells(l.directoryOf(tree{"a": "one"}, 0))
	n.gathersBundle()
	n.inLoop(func(r *Replica) {
		asker := &peer{}
		dir := r.at("d").first()
		dir.from = append(dir.from, asker) // which has announced the directory alone
		defer func() { dir.from = dir.from[:1] }()
		gone := &incoming{path: "old", theirs: l.entry(merkle.Attributes{Kind: merkle.Tombstone}), receivedAt: r.sessions.LastChange}
		receive := r.toReceive(r.peers[l.id])
		for who, waits := range map[string]bool{
			"a lock":                         r.backlog.busyAt(arriving, folder.Below("d/a")),
			"a peer's barrier":               len(barriersHost{r}.ToRelay(asker, &syncproto.Barrier{Path: "d/a"})) == 1,
			"the mount":                      mountLockHost{r}.AwaitsVersion(folder.Below("d/a"), false, false),
			"a script":                       r.awaitRest("d/a") != nil,
			"the deletion of its other name": r.planner.awaitedCopy(gone, r.tree.Get("old")) == "d",
			"status":                         receive.Files == 2,
		} {
			if !waits {
				t.Errorf("%s does not wait for d/a", who)
			}
		}
	})
}

// TestBundledFileIsUndeliveredUntilItIsAcknowledged has a peer that does not acknowledge.
func TestBundledFileIsUndeliveredUntilItIsAcknowledged(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	settled(t, n) // a directory that appears during the start may be published apart from its file
	l := newLiar(n, 0x11)
	h := l.hello()
	l.send(h)
	l.send(&syncproto.Accept{Folder: h.Folder})
	next[*syncproto.Accept](l)
	l.isMet()
	n.moveIn(tree{"d/a": "one"})
	if a := next[*syncproto.Announcements](l).List[0]; len(a.Files) != 1 || string(a.Contents[0]) != "one" {
		t.Fatalf("got %+v, want d with its file", a)
	}
	n.inLoop(func(r *Replica) {
		p := r.peers[l.id]
		if has, _ := r.sessions.PeerHas(p, "d/a", r.tree.Get("d/a")); has != "not known" || !r.sessions.HasUnsentAt(p, folder.Below("d/a")) {
			t.Errorf("whether the peer has d/a: %s; it is waited for: %v", has, r.sessions.HasUnsentAt(p, folder.Below("d/a")))
		}
	})
}

// TestKilledWithABundleInTheLog kills both nodes before their indexes have the bundle. A file is deleted meanwhile:
// a node that had forgotten it would get it back from the other.
func TestKilledWithABundleInTheLog(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for victim := range 2 {
		nodes := []*node{startNode(t, "a", nil), startNode(t, "b", nil)}
		connect(nodes[0], nodes[1])
		sameFolders(t, nodes...)
		n := nodes[victim]
		settled(t, n)
		n.on("commit.index", func() error { return errKilled })
		tr := tree{"d/a": "one", "d/b": "two", "d/c": "three"}
		nodes[0].moveIn(tr)
		holds(t, tr, nodes...)
		n.kill()
		if err := os.Remove(n.path("d/b")); err != nil {
			t.Fatal(err)
		}
		n.on("commit.index", nil)
		n.start()
		holds(t, tree{"d/a": "one", "d/c": "three"}, nodes...)
		n.stopNode()
		n.sound()
	}
}

// TestFailedSyncRereadsABundle: each of its files may not be on the disk.
func TestFailedSyncRereadsABundle(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	n.on("commit.sync", func() error { return fmt.Errorf("input/output error") })
	n.moveIn(tree{"d/a": "one"})
	until(t, "d/a is in doubt", func() (is bool) {
		n.inLoop(func(r *Replica) { is = r.reread.Has("d/a", reread.FailedSync) })
		return is
	})
	n.on("commit.sync", func() error { return nil })
}
