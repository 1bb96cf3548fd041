package session

import (
	"slices"

	"resonate/internal/engine/peers/progress"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file sends a new directory together with its small files, as a bundle in one announcement, which is much cheaper
// than an announcement for each file. The directory is queued with a mark (outbox.withFiles), and its files are listed
// only when it leaves the queue. sendmorebundles.go handles the files that do not fit.

// bundledCost is how many bytes a bundled file counts against the flow control limits, in addition to its content.
const bundledCost = 64

// bareCost is how many bytes a bundled file counts if it is sent without its content. The peer keeps state for each of
// these files, so the cost is chosen to allow about maxUnackedRemote of them.
const bareCost = maxInline / maxUnackedRemote

// announceWithFiles queues a directory for announcement, and all files in it that fit a bundle.
func (a *outbox) announceWithFiles(dir string) {
	if a.Announce(dir, true); !a.SendOnly {
		a.withFiles[dir] = true
	}
}

// AnnounceBundle queues new files of dir for all peers except those in from, and caches their contents. Unless further
// is true, they are the directory's first bundle, and the directory is queued with them.
func (s *Manager) AnnounceBundle(dir string, paths []string, contents [][]byte, further bool, from []*Peer) {
	var last *Peer
	if len(from) > 0 {
		last = from[len(from)-1]
	}
	for _, path := range paths[max(0, len(paths)-fewChanges):] {
		s.isEdit(path, NewFile) // they count as neighbours of later changes
	}
	queued := false
	s.forward(last, func(p *Peer) {
		if slices.Contains(from, p) {
			return
		}
		if queued = true; further {
			p.announceFurther(paths)
		} else {
			p.announceWithFiles(dir)
		}
	})
	for i := 0; queued && i < len(paths); i++ {
		s.Inline.Put(paths[i], contents[i])
	}
}

// AnnounceWithheld announces paths that the peers lack because this node was not allowed to announce them earlier, as
// during a join. paths must be sorted.
func (s *Manager) AnnounceWithheld(paths []string) {
	s.forward(nil, func(p *Peer) {
		announce := bundling(s, p)
		for _, path := range paths {
			announce(path, s.tree.Get(path))
		}
	})
}

// bundling returns a function that queues an entry that p lacks. Call it for parents before their children. It skips
// the small files that will be bundled with their directories.
func bundling(s *Manager, p *Peer) func(path string, e *merkle.Entry) {
	withFiles := make(map[string]bool)
	return func(path string, e *merkle.Entry) {
		if dir, _ := merkle.SplitPath(path); withFiles[dir] && e.FitsBundle() {
			delete(p.theirs, path)
			return
		}
		s.Reannounce(p, path, true)
		if !e.IsDir() {
			return
		}
		if len(s.tree.Bundle(path)) > 0 {
			withFiles[path] = true
			p.announceWithFiles(path)
		}
	}
}

// announceSubtree queues top and all paths below it, for a peer that has none of them.
func (s *Manager) announceSubtree(p *Peer, top string) {
	announce := bundling(s, p)
	if e := s.tree.Get(top); e != nil {
		announce(top, e)
	}
	if !p.mayHaveFiles(top) {
		for path, e := range s.tree.All(top) {
			announce(path, e)
		}
		return
	}
	// A peer that may have the files reads a directory as soon as it is announced, and then needs the versions of all
	// its files. So each directory is followed directly by its files.
	for dir := range s.tree.Parents(top) {
		if e := s.tree.Get(dir); e != nil {
			announce(dir, e)
		}
		for name, e := range s.tree.Children(dir) {
			if path := merkle.Join(dir, name); e != nil && s.tree.Below(path).State.IsZero() {
				announce(path, e)
			}
		}
	}
}

// addDirectory adds announcements for a directory and its small files to r. The files that fit are bundled in the
// directory's announcement. The others are announced one by one, or put at the head of the queue. It returns how many
// entries count against maxRound.
func (r *announceRound) addDirectory(dir string) int {
	s, p := r.s, r.p
	files := s.tree.Bundle(dir)
	paths := files.Paths(dir)
	room, a := r.bundleRoom(dir), r.addPath(dir, true)
	var alone []string
	for i, path := range paths {
		_, queued := p.queued[path]
		f := files[i]
		switch data, available := r.contentOf(path, &f); {
		case queued: // the file has its own place in the queue, because it changed or arrived later
		case a == nil || !a.Entry.IsDir() || !available || len(a.Files) == merkle.MaxBundle || int(f.Size)+bundledCost > room:
			alone = append(alone, path)
		default:
			if a.Files == nil {
				a.Files, a.Contents = files[:0], make([][]byte, 0, len(files)-i)
			}
			a.Files, a.Contents = append(a.Files, f), append(a.Contents, data)
			room -= int(f.Size) + bundledCost
		}
	}
	if a != nil && len(a.Files) > 0 {
		r.countBundle(a, dir)
		if p.takesFurther() && len(alone) >= minFurther {
			p.queueFirst(alone)
			return 1 + len(a.Files)
		}
	}
	for ; len(alone) > 0 && !r.isFull(); alone = alone[1:] {
		r.addPath(alone[0], true)
	}
	p.queueFirst(alone)
	return 1 + len(paths)
}

// queueFirst puts paths that are not queued at the head of the queue.
func (a *outbox) queueFirst(paths []string) {
	items := make([]outgoing, len(paths))
	for i, path := range paths {
		items[i], a.queued[path] = outgoing{path: path, further: true}, true
		a.noteQueued(path)
	}
	a.out = slices.Insert(a.out, 0, items...)
}

// countBundle counts the bundled files of a as unacknowledged, and in the progress under the path counted. It removes
// their contents from a if the peer probably has them.
func (r *announceRound) countBundle(a *syncproto.Announcement, counted string) {
	u := r.p.unacked[a.Seq]
	u.files, u.inlineBytes, u.counted = a.Files, int(a.Files.Bytes())+len(a.Files)*bundledCost, counted
	if r.s.mayHaveBundle(r.p, a.Path, a.Files) {
		a.Contents, u.inlineBytes = nil, len(a.Files)*bareCost
	}
	r.p.unacked[a.Seq] = u
	r.p.sent.Announce(counted, progress.OfBundle(a.Files))
	r.count(u.inlineBytes)
	for i, data := range a.Contents {
		r.loads = r.loads || len(data) < int(a.Files[i].Size)
	}
}

// bundleRoom returns how many bytes of files may go with a directory.
func (r *announceRound) bundleRoom(dir string) int {
	p := r.p
	if p.IsStore || p.inBatch || r.s.lazy[p.ID] || !p.takesInline() || len(dir) > syncproto.MaxBundlePath {
		return 0
	}
	// This may be more than is left of the budget and of maxInline: a whole bundle is cheaper than its parts.
	return min(syncproto.MaxBundleBytes, r.room, 2*r.budget)
}

// contentOf returns the cached content of a file for a bundle, or nil if it is still to be read. ok is false if the
// file cannot be bundled.
func (r *announceRound) contentOf(path string, f *merkle.BundledFile) (data []byte, ok bool) {
	if _, announced := r.p.theirs[path]; announced || r.s.work.Withholds(path, nil) || !r.s.folder.Rules.MaySend(path) {
		return nil, false
	}
	data = r.s.Inline.data[path]
	return data, int64(len(data)) == f.Size || r.s.catalog.CurrentDisk(path).Kind == merkle.File
}

// pendingBundledFiles returns the paths of the files in bundles that are queued for p, or not acknowledged by it.
func (s *Manager) pendingBundledFiles(p *Peer) (paths []string) {
	for dir := range p.withFiles {
		paths = append(paths, s.tree.Bundle(dir).Paths(dir)...)
	}
	for _, u := range p.unacked {
		paths = append(paths, u.files.Paths(u.path)...)
	}
	return paths
}
