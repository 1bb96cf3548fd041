package replica

import (
	"os"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

// The temporary link for a second name waits for a program that writes to the file that it replaces. Meanwhile the file
// changes through its first name. The two entries differ from then on, so they must become two files.
func TestStaleHardLinkIsRecreated(t *testing.T) {
	level.Slow(t)
	needsLinux(t, "leases")
	t.Parallel()
	for _, row := range []struct {
		name   string
		change func(b *node)
	}{
		{"mode", func(b *node) {
			if err := os.Chmod(b.path("f"), 0o600); err != nil {
				b.t.Fatal(err)
			}
		}},
		{"content", func(b *node) { b.write("f", "in place") }},
		{"attribute", func(b *node) { b.setXattr("f", "user.colour", "red") }},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"f": "base", "g": "other"}), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tree{"f": "base", "g": "other"}, a, b)
			writer, err := os.OpenFile(b.path("g"), os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer writer.Close()
			a.hardLink("f", "new")
			a.rename("new", "g")
			until(t, "the link waits for the writer", func() (waits bool) {
				b.inLoop(func(r *Replica) {
					queue := r.at("g").incoming
					waits = len(queue) > 0 && queue[0].content.IsLink() && queue[0].metWriter && len(r.at("f").incoming) == 0
				})
				return waits
			})
			w.cut()
			was := b.entry("f").Hash()
			row.change(b)
			until(t, "the change is agreed", func() bool { return b.entry("f").Hash() != was })
			writer.Close()
			w.restore()
			sameFolders(t, a, b)
			for _, n := range []*node{a, b} {
				n.inLoop(func(r *Replica) {
					for _, path := range []string{"f", "g"} {
						if e, now := r.tree.Get(path), r.folder.DiskAt(path); !r.metadata.Matches(now, e) || now.Size != e.Size {
							t.Errorf("%s: at %s is %+v, agreed is %+v", n.name, path, now, e)
						}
					}
				})
			}
		})
	}
}

// A user sets the attribute just as the node removes that name for a peer. No event reports the file's other name.
func TestAttributeSetThroughARemovedLinkIsPublished(t *testing.T) {
	t.Parallel()
	withXattrs(t)
	for _, row := range []struct {
		name  string
		label safefs.Label
		do    func(a *node)
		want  tree
	}{
		{"replaced", "apply.swap", func(a *node) { a.write("new", "other"); a.rename("new", "d/f") }, tree{"d/f": "other", "d/x": "x", "d/y": "y", "g": "base"}},
		{"removed", "apply.away", func(a *node) { a.remove("d/f") }, tree{"d/x": "x", "d/y": "y", "g": "base"}},
		{"removed with its directory", "apply.removeall", func(a *node) { a.takeOut("d") }, tree{"g": "base"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := newNode(t, "a", tree{"d/f": "base", "d/x": "x", "d/y": "y"}), startNode(t, "b", nil)
			a.hardLink("d/f", "g")
			a.start()
			connect(a, b)
			identical(t, "d/f=g d/x d/y", a, b)
			set := b.once(row.label, func() { b.setXattr("d/f", "user.note", "mine") })
			row.do(a)
			until(t, "the attribute is set", set)
			until(t, "it goes with the other name", func() bool { return strings.Contains(a.meta("g"), `user.note="mine"`) })
			holds(t, row.want, a, b)
		})
	}
}

// The attribute is set through another name just after the attributes were read. The ctime is that of the clock's last
// tick, and so is earlier than the read.
func TestAttributeSetInTheTickOfItsReadIsFound(t *testing.T) {
	t.Parallel()
	withXattrs(t)
	n := newNode(t, "a", tree{"f": "base"})
	n.hardLink("f", "g")
	n.start()
	identical(t, "f=g", n)
	n.inLoop(func(r *Replica) { // no event is seen meanwhile
		n.setXattr("g", "user.note", "mine")
		info, err := r.root.Lstat("f")
		if err != nil {
			t.Fatal(err)
		}
		r.catalog.Record("f").Looked, r.catalog.Record("f").CTime = info.CTime+int64(time.Millisecond), info.CTime
		r.receiver.scanIfChanged("f")
		r.scanner.scanMarked()
		if r.at("f").change == nil {
			t.Error("it is not found when all is at rest")
		}
	})
}
