package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/peers/unitorder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A peer's bundle stays with the version of its directory as long as that can be staged, and the files are written
// straight from it. Otherwise the bundle is opened: each file becomes a separate incoming version. For a directory with
// several bundles, see receive_morebundles.go.

// An inBundle is the files that came with a directory.
type inBundle struct {
	files    merkle.Bundle
	paths    []string
	contents [][]byte        // nil: they are to be fetched
	from     []*peer         // that have announced just these files
	order    *unitorder.Item // if they are in a repository
}

// has reports whether a name is in a bundle, which may be nil.
func (b *inBundle) has(name string) (found bool) {
	if b.spans(name, name) {
		_, found = b.files.Find(name)
	}
	return found
}

// overlaps reports whether b, which may be nil, could have a name in common with c.
func (b *inBundle) overlaps(c *inBundle) bool {
	return b.spans(c.files[0].Name, c.files[len(c.files)-1].Name)
}

// spans reports whether the range of names in b, which may be nil, meets the range from first to last.
func (b *inBundle) spans(first, last string) bool {
	return b != nil && b.files[0].Name <= last && first <= b.files[len(b.files)-1].Name
}

// equals reports whether b, which may be nil, has the same files as c.
func (b *inBundle) equals(c *inBundle) bool {
	return b != nil && slices.EqualFunc(b.files, c.files, func(f, g merkle.BundledFile) bool {
		v, w := f.Version, g.Version
		f.Version, g.Version = nil, nil
		return f == g && v.Stamp == w.Stamp && v.Author == w.Author && v.Vector.Equal(w.Vector)
	})
}

// version returns the file at path, which is in the bundle, as a version of its own.
func (b *inBundle) version(path string) *incoming {
	_, name := merkle.SplitPath(path)
	i, _ := b.files.Find(name)
	in := &incoming{path: path, theirs: new(b.files[i].Entry()), from: slices.Clone(b.from), receivedAt: time.Now()}
	if b.contents != nil {
		in.want.Data = b.contents[i]
	}
	return in
}

// attach makes a bundle part of a version that is queued.
func (bl *backlog) attach(in *incoming, b *inBundle) {
	in.bundle = b
	if u, _ := appfiles.InRepository(b.paths[0]); u.Kind == appfiles.Git {
		b.order = bl.inbox.Add(u, appfiles.WriteData, unitVersion{bl, in})
	}
	bl.bundlesIn[in] = true
	bl.bundledContents = nil
	bl.received.Announce(progress.OfBundle(b.files))
	for i := range b.files {
		if i == 0 || b.files[i].Version != b.files[i-1].Version {
			bl.catalog.NoteStamps(b.files[i].Version.Vector)
		}
	}
}

// detach takes the bundle from a version, and returns it.
func (bl *backlog) detach(in *incoming) *inBundle {
	b := in.bundle
	in.bundle = nil
	b.order.Remove(true) // or enqueueEach follows
	delete(bl.bundlesIn, in)
	bl.bundledContents = nil
	bl.received.Withdraw(progress.OfBundle(b.files))
	return b
}

// openBundle makes each file of a bundle a separate version. An applyGroup with that directory is then dissolved.
func (bl *backlog) openBundle(in *incoming) {
	if in.bundle == nil {
		return
	}
	if b := bl.detach(in); !in.renamed {
		paths := bl.notAdopted(b)
		bl.enqueueEach(b, paths, shareAcks(in.acks, len(paths)))
	}
}

// enqueueEach queues some files of a bundle one by one.
func (bl *backlog) enqueueEach(b *inBundle, paths []string, acks []ack) {
	if b.order != nil {
		bl.inbox.Invalidate(b.paths[0])
	}
	for _, path := range paths {
		in := b.version(path)
		in.acks, in.bundled = slices.Clone(acks), true
		bl.enqueueAnnounced(in)
	}
}

// bundledElsewhere returns the directory whose bundle brings a content, or "".
func (bl *backlog) bundledElsewhere(content merkle.Hash) string {
	if bl.bundledContents == nil && len(bl.bundlesIn) > 0 {
		bl.bundledContents = make(map[merkle.Hash]string)
		for in := range bl.bundlesIn {
			for i := range in.bundle.files {
				bl.bundledContents[in.bundle.files[i].Content] = in.path
			}
		}
	}
	return bl.bundledContents[content]
}

// notAdopted returns the paths of a bundle, without those that a new node has in that very version.
func (bl *backlog) notAdopted(b *inBundle) (paths []string) {
	if !b.from[0].Leads(dirOf(b.paths[0])) {
		return b.paths
	}
	for i, path := range b.paths {
		if e := b.files[i].Entry(); bl.at(path).facts != 0 || !merkle.SameEntry(bl.tree.Get(path), &e) {
			paths = append(paths, path)
		}
	}
	return paths
}
