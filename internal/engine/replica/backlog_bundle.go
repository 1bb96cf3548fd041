package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/peers/unitorder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A peer sends the small files of a directory in a bundle, which is one compact list in the directory's announcement.
// As long as the directory can be staged (assembled under a temporary name), the bundle stays attached to the
// directory's incoming version. Its files then have no queues of their own, and are written straight from it
// (receive_bundle.go).
//
// If any file needs separate treatment, the bundle is opened: each file becomes an ordinary incoming version.
// receive_morebundles.go handles directories with several bundles.

// An inBundle is a bundle that a peer has sent. It has at least one file, and its slices have one item for each file.
type inBundle struct {
	files merkle.Bundle
	paths []string
	// contents is nil if the peer did not include the contents, which then have to be fetched.
	contents [][]byte
	// from has the peers that have announced exactly these files.
	from []*peer
	// order is the bundle's place in the order of its git repository, or nil outside of one.
	order *unitorder.Item
}

// has reports whether b contains a file with the given name. b may be nil.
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

// spans reports whether the range from the first to the last file name in b overlaps the range from first to last. b
// may be nil.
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

// version returns a separate incoming version for the file at path, which must be in b.
func (b *inBundle) version(path string) *incoming {
	_, name := merkle.SplitPath(path)
	i, _ := b.files.Find(name)
	in := &incoming{path: path, theirs: new(b.files[i].Entry()), from: slices.Clone(b.from), receivedAt: time.Now()}
	if b.contents != nil {
		in.want.Data = b.contents[i]
	}
	return in
}

// attach adds the bundle b to in, the queued version of its directory, and counts its files in the progress.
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

// detach takes the bundle off in, the queued version of its directory, and returns it. The caller must apply or queue
// the files, unless they are obsolete.
func (bl *backlog) detach(in *incoming) *inBundle {
	b := in.bundle
	in.bundle = nil
	// The files count as applied. If they are not, enqueueEach makes the repository's other versions wait again.
	b.order.Remove(true)
	delete(bl.bundlesIn, in)
	bl.bundledContents = nil
	bl.received.Withdraw(progress.OfBundle(b.files))
	return b
}

// openBundle detaches the bundle of the version, if it has one, and queues its files as separate versions. If the
// directory was renamed meanwhile, the files are dropped instead. A group that is assembling the directory is dissolved
// later.
func (bl *backlog) openBundle(in *incoming) {
	if in.bundle == nil {
		return
	}
	if b := bl.detach(in); !in.renamed {
		paths := bl.notAdopted(b)
		bl.enqueueEach(b, paths, shareAcks(in.acks, len(paths)))
	}
}

// enqueueEach queues the files of b at paths as separate versions. They share the acknowledgements acks, whose counters
// must already include them.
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

// bundledElsewhere returns a directory whose attached bundle has a file with the given content, or "".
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

// notAdopted returns the paths of b that have to be queued. Usually that is all of them. A new node may have adopted
// the peer's versions for its own equal files, and then skips each idle path whose synced entry equals the bundled one.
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
