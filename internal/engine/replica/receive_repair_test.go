package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// TestWriteThroughARemovedHardLinkIsFound has a file written through one of its names, which is removed before that is
// looked at: the kernel tells of no change under the others.
func TestWriteThroughARemovedHardLinkIsFound(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		do   func(n *node)
		want tree
	}{
		{"removed", func(n *node) { n.remove("g") }, tree{"f": "written"}},
		{"replaced", func(n *node) { n.write("new", "other"); n.rename("new", "g") }, tree{"f": "written", "g": "other"}},
		{"moved over another", func(n *node) { n.rename("g", "h") }, tree{"f": "written", "h": "written"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
			a.hardLink("f", "g")
			a.start()
			connect(a, b)
			identical(t, "f=g", a, b)
			a.inLoop(func(*Replica) {
				a.write("g", "written")
				row.do(a)
			})
			holds(t, row.want, a, b)
		})
	}
}

// TestConflictCopiesOfHardLinksStayLinked has a file with two names written on both sides: its copies are one file,
// everywhere.
func TestConflictCopiesOfHardLinksStayLinked(t *testing.T) {
	t.Parallel()
	a, b := newNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	a.hardLink("f", "g")
	a.start()
	w := connect(a, b)
	identical(t, "f=g", a, b)
	w.cut()
	a.write("f", "a's")
	a.age("f", time.Now().Add(-time.Hour))
	b.write("g", "b's")
	settled(t, a)
	settled(t, b)
	w.restore()
	eventually(t, "the copies are one file", func() string {
		sameFolders(t, a, b)
		copies := a.tree().copies()
		for _, n := range []*node{a, b} {
			if got := n.identities(); len(copies) != 2 || !strings.Contains(got, "f=g") || strings.Count(got, "=") != 2 {
				return fmt.Sprintf("%s has %s", n.name, got)
			}
		}
		return ""
	})
}

// Record has what stands at paths of n recorded, as if it was synced, and long after it was written: the events of
// that are to find it so.
func recordAt(n *node, r *Replica, paths ...string) {
	for _, p := range paths {
		info, err := r.root.Lstat(p)
		if err != nil {
			n.t.Fatal(err)
		}
		disk := folder.DiskOf(info)
		a, err := r.folder.AttributesAt(p)
		if err != nil {
			n.t.Fatal(err)
		}
		a.On(&disk)
		disk.Checked += int64(time.Minute)
		r.catalog.EnsureRecord(p).SetDisk(disk)
		r.markChanged(p)
	}
}

// TestFileThatDiffersFromItsEntryIsAppliedAgain leaves at one of two nodes what is not synced, recorded as if it was:
// as it happens where names share an inode and their versions come in one by one.
func TestFileThatDiffersFromItsEntryIsAppliedAgain(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	old := time.Unix(1e9, 0)
	for _, row := range []struct {
		name  string
		leave func(n *node, r *Replica)
	}{
		{"mode", func(n *node, r *Replica) { n.chmod("f", 0o600); recordAt(n, r, "f") }},
		{"mode of a directory", func(n *node, r *Replica) { n.chmod("d", 0o700); recordAt(n, r, "d") }},
		{"mtime", func(n *node, r *Replica) { n.age("f", old); recordAt(n, r, "f") }},
		{"mode of a file with two names", func(n *node, r *Replica) { n.chmod("g", 0o600); recordAt(n, r, "g", "h") }},
		{"mode and mtime of one of two names, which is now a file of its own", func(n *node, r *Replica) {
			n.remove("g")
			n.write("g", "linked")
			n.age("g", old)
			n.chmod("g", 0o600)
			recordAt(n, r, "g")
		}},
		{"no link", func(n *node, r *Replica) {
			mtime := n.replica().catalog.CurrentDisk("h").MTime
			n.remove("h")
			n.write("h", "linked")
			n.age("h", time.Unix(0, mtime))
			recordAt(n, r, "h")
		}},
		{"no link, after something else was put in again", func(n *node, r *Replica) {
			mtime := n.replica().catalog.CurrentDisk("h").MTime
			n.remove("h")
			n.write("h", "linked")
			n.age("h", time.Unix(0, mtime))
			recordAt(n, r, "h")
			r.paths.setAttempts("h", attempts{entry: r.tree.Get("h").Hash(), put: true})
		}},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restart %v", row.name, restart), func(t *testing.T) {
				t.Parallel()
				a, b := newNode(t, "a", tree{"d/": "", "f": "base", "g": "linked"}), startNode(t, "b", nil)
				a.hardLink("g", "h")
				a.start()
				connect(a, b)
				identical(t, "f g=h", a, b)
				var before merkle.Hash
				a.inLoop(func(r *Replica) { before = r.tree.Root().State })
				b.inLoop(func(r *Replica) {
					row.leave(b, r)
					if restart {
						r.paths.unmarkAll(justRecorded)
					}
				})
				if restart {
					settled(t, b)
					b.end()
					b.start()
				}
				eventually(t, "b is as a", func() string {
					for _, p := range []string{"d", "f", "g", "h"} {
						if ai, bi := lstat(t, a.path(p)), lstat(t, b.path(p)); ai.Mode() != bi.Mode() || !ai.IsDir() && !ai.ModTime().Equal(bi.ModTime()) {
							return fmt.Sprintf("%s: %v %v in a, %v %v in b", p, ai.Mode(), ai.ModTime(), bi.Mode(), bi.ModTime())
						}
					}
					return ""
				})
				identical(t, "f g=h", a, b)
				for _, n := range []*node{a, b} {
					n.inLoop(func(r *Replica) {
						if got := r.tree.Root().State; got != before {
							t.Errorf("%s: the tree is %v, was %v: nobody changed anything", n.name, got, before)
						}
					})
				}
			})
		}
	}
}

// TestDifferentFilesOnOneInodeAreSeparated leaves at one of two nodes an inode that names of different files share:
// they come apart, and the others' names stay.
func TestDifferentFilesOnOneInodeAreSeparated(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range []struct{ name, keeps, comes string }{
		{"one name of another file", "g", "i"},
		{"all names of another file", "g", "i j"},
		{"one name of each", "i", "g"},
		{"three files", "g", "i k"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"g": "same", "i": "same", "k": "same"}), startNode(t, "b", nil)
			a.hardLink("g", "h")
			a.hardLink("i", "j")
			a.hardLink("k", "l")
			for _, p := range []string{"g", "i", "k"} {
				a.age(p, time.Unix(1e9, 0))
			}
			a.start()
			connect(a, b)
			identical(t, "g=h i=j k=l", a, b)
			b.inLoop(func(r *Replica) {
				stays, err := r.root.Lstat(row.keeps)
				if err != nil {
					t.Fatal(err)
				}
				for p := range strings.FieldsSeq(row.comes) {
					temp := folder.TmpDir + "/link" // as the node puts names in place, and not a user
					b.hardLink(row.keeps, temp)
					r.ownWrites.Add(p, folder.DiskOf(stays), false)
					if err := os.Rename(b.path(temp), b.path(p)); err != nil {
						t.Fatal(err)
					}
				}
				recordAt(b, r, append(strings.Fields(row.comes), row.keeps)...)
			})
			identical(t, "g=h i=j k=l", a, b)
		})
	}
}

// TestPartialDownloadIsDroppedWhenTheTreesAreEqual leaves the part of a file that was being fetched when the trees
// became equal.
func TestPartialDownloadIsDroppedWhenTheTreesAreEqual(t *testing.T) {
	a, b := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base"}, a, b)
	until(t, "the part is dropped", func() (dropped bool) {
		b.inLoop(func(r *Replica) {
			b.keepPart(r, "g")
			r.sessions.LastChange = time.Time{}
			r.backlog.dropOldParts(time.Now())
			dropped = r.backlog.parts.Len() == 0
		})
		return dropped
	})
	eventually(t, "no temporary files", func() string { return leftovers(a, b) })
}

// TestPartSurvivesALostSource has a fetch begin when the session with its only source is over already: what an earlier
// try has left stays known.
func TestPartSurvivesALostSource(t *testing.T) {
	a, b := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"f": "base"}, a, b)
	b.inLoop(func(r *Replica) {
		b.keepPart(r, "g")
		for _, p := range r.peers {
			p.Source.Close()
		}
		e := &merkle.Entry{Kind: merkle.File, Size: 1 << 20, Content: merkle.Hash{1}}
		in := &incoming{path: "g", theirs: e}
		r.backlog.fetcher.Add(&in.want, in.path, e)
		if err := r.applier.fetch(in); !errors.Is(err, transfer.ErrNoSource) {
			t.Errorf("got %v, want %v", err, transfer.ErrNoSource)
		}
		if !r.backlog.parts.Has("g") {
			t.Error("the partial download was dropped")
		}
	})
}

// TestUnreportedChangeOfAHardLinkIsFoundWhenIdle has a file with two names changed by way of a third one, of which no
// event tells the node: it is seen when all is at rest after the next change of one of the names.
func TestUnreportedChangeOfAHardLinkIsFoundWhenIdle(t *testing.T) {
	n := startNode(t, "a", tree{"f": "base"})
	n.hardLink("f", "g")
	until(t, "f and g are agreed to be one file", func() bool { e := n.entry("f"); return e != nil && !e.Link.IsZero() })
	sameFolders(t, n)
	outside := filepath.Join(filepath.Dir(n.dir), "outside")
	if err := os.Link(n.path("f"), outside); err != nil {
		t.Fatal(err)
	}
	writeFile(t, outside, "changed elsewhere")
	n.inLoop(func(r *Replica) { r.markChanged("g") })
	for _, p := range []string{"f", "g"} {
		until(t, p+" has changed", func() bool { return n.entry(p).Size == int64(len("changed elsewhere")) })
	}
}
