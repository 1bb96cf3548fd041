package replica

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/metadata"
	"resonate/replica/internal/core/disk/renames"
	"resonate/replica/internal/core/state/catalog"
	"resonate/watcher"
)

// This file reports to the matcher which inodes have left their paths, and where they are now. publish_match.go acts on
// its pairs. Until then, a name that a move may explain gets a provisional change, and its file is not read.

// A finding is a path that is scanned later, with what was known of it when it was found.
type finding struct {
	path string
	scan bool
	most watcher.Change // that events have shown; 0: neither an event nor a listing has led to it
}

func (r *Replica) findingAt(path string, scan bool) finding {
	f := finding{path: path, scan: scan}
	if r.evidence.InUse() {
		f.most = r.evidence.MostAt(path)
	}
	return f
}

// scanFinding scans the path of a finding.
func (r *Replica) scanFinding(f finding) {
	if f.most != 0 {
		defer r.evidence.Use(func(string) watcher.Change { return f.most })()
	}
	r.scanPath(f.path, f.scan)
}

// noteMissing notes that a recorded path is gone. Its inode may turn up elsewhere.
func (r *Replica) noteMissing(path string) {
	rec := r.catalog.Record(path)
	r.renames.Left(path, rec.Disk(), false)
	r.metadata.Left(path, time.Now())
	if r.paths.count(shelvedName) > 0 {
		r.shelf.Reserve(path, time.Now().Add(metadata.SaveTime))
	}
	// The first scan goes by ctimes, which the move of a directory leaves as they are.
	if r.catalog.Scanned() && r.evidence.MostAt(path) >= watcher.Content && rec.Kind == merkle.File {
		rec.Doubt(catalog.Written)
	}
}

// noteReplaced notes that what is recorded at a path has made way for info, if it has. It may turn up elsewhere.
func (r *Replica) noteReplaced(path string, info beneath.Info) {
	switch recorded := r.catalog.LastDisk(path); {
	case recorded.Inode == info.Inode:
	case recorded.Kind == merkle.File, recorded.Kind == merkle.Symlink:
		r.renames.Left(path, recorded, true)
		r.metadata.Left(path, time.Now())
	case r.replacesDir(path, info):
		r.renames.Left(path, recorded, true)
	}
}

// replacesDir reports whether info is in the place of a recorded directory whose move could still be published.
func (r *Replica) replacesDir(path string, info beneath.Info) bool {
	recorded := r.catalog.CurrentDisk(path)
	replaced := folder.KindOf(info.Kind) != 0 && recorded.Kind == merkle.Dir && recorded.Inode != info.Inode
	return replaced && r.folder.Volume.StableIDs() && r.tree.HasLive(path) && r.allows(moveFromUsedName, path)
}

// savedOver reports whether the last event of a known path is that a program gave its name to a file, as editors do.
// The recorded file had left by then, so no later event can show where it went. This spares a save the wait for more
// events. The event must not be that of this node's own swap, of which a coarse clock keeps no note.
func (r *Replica) savedOver(path string, b watcher.Batch) bool {
	return r.replacedByProgram(path, b) && !r.tick.IsCoarse()
}

// replacedByProgram reports whether the last event of a known path gave its name to a file that this node does not
// remember putting there.
func (r *Replica) replacedByProgram(path string, b watcher.Batch) bool {
	return b.Created(path) && r.catalog.Record(path) != nil && !r.ownWrites.Remembers(path)
}

// hasLeft reports whether an inode has left its recorded path. If it was in a missing directory, it has not simply gone
// with that, which is therefore expanded.
func (r *Replica) hasLeft(inode uint64) bool {
	if !r.renames.HasLeft(inode) {
		r.expandHolder(inode)
	}
	return r.renames.HasLeft(inode)
}

// noteNewName reports what is at a path to the matcher, if its inode has left another one.
func (r *Replica) noteNewName(path string, now index.Disk) {
	if !r.hasLeft(now.Inode) {
		r.renames.Gone(path)
		return
	}
	born, _ := r.root.Born(path) // 0 if the disk cannot tell
	r.renames.Found(path, samefile.Sighting{Disk: now, Born: born})
}

// noteEarlierNames is noteNewName for the unpublished paths that were found before their inodes were missed.
func (r *Replica) noteEarlierNames() {
	note := func(path string, now index.Disk) {
		if !r.renames.Knows(path, now) {
			r.noteNewName(path, now)
		}
	}
	for path, p := range r.paths.with(changedHere) {
		if c := p.change; c.attrs != nil && !p.is(beingRead) && r.hasLeft(c.disk.Inode) {
			note(path, c.disk)
		}
	}
	for path, h := range r.paths.hashings() {
		if h.info.Kind != 0 && r.hasLeft(h.info.Inode) {
			note(path, folder.DiskOf(h.info))
		}
		files := h.unread() // thousands in all while a tree is unpacked, so they are not copied
		for i := range files {
			if r.hasLeft(files[i].info.Inode) {
				note(files[i].path, folder.DiskOf(files[i].info))
			}
		}
	}
}

// mayBeMove reports whether a move may explain all that has changed at a path.
func (r *Replica) mayBeMove(path string, info beneath.Info) bool {
	if r.replacesDir(path, info) {
		return r.renames.IsSought(r.catalog.CurrentDisk(path).Inode)
	}
	p, at := r.renames.PairTo(path), r.at(path)
	if !p.MayMove() || p.Edited || !r.isUnrecorded(path) || !r.tree.Get(p.From).Live() || at.is(beingRead|onHold) {
		return false
	}
	if at.is(provisional) {
		return info.Kind == beneath.Dir || at.change.ctime == info.CTime
	}
	return !at.is(changedHere)
}

// changedProvisionally gives such a path a provisional change.
func (r *Replica) changedProvisionally(path string, info beneath.Info, scan bool) {
	f, attrs := r.findingAt(path, scan), merkle.Attributes{Kind: folder.KindOf(info.Kind), Mode: info.Mode}
	if at := r.at(path); at.is(provisional) {
		f.scan, f.most = scan && at.change.scan, max(f.most, at.change.provisional.most)
	}
	switch p := r.renames.PairTo(path); {
	case info.Kind == beneath.Dir && p != nil:
		r.goneDirs.setNewName(p.From, path)
	case info.Kind == beneath.Dir:
	case r.isUnrecorded(path):
		attrs = r.tree.Get(p.From).Attributes
	default:
		attrs.Size, attrs.MTime = info.Size, info.MTime
	}
	r.paths.setChange(path, &change{path: path, attrs: &attrs, disk: folder.DiskOf(info), ctime: info.CTime, scan: f.scan, provisional: &f})
}

// scanProvisional scans the paths again whose provisional changes wait for no move. It reports whether there were any.
func (r *Replica) scanProvisional() (scanned bool) {
	for _, path := range r.paths.sorted(provisional) {
		if !r.at(path).is(provisional) {
			continue
		}
		if recorded := r.catalog.CurrentDisk(path); recorded.Kind == merkle.Dir && recorded.Inode != r.at(path).change.disk.Inode {
			if r.renames.Leaving(path) != nil || r.awaitsEvents(path) || !r.catalog.Scanned() {
				continue
			}
			r.renames.GiveUp(recorded.Inode)
		} else if r.renames.PairTo(path).MayMove() {
			continue
		}
		r.scanAnew(r.at(path).change)
		scanned = true
	}
	return scanned
}

// scanAnew drops a change, and scans its path.
func (r *Replica) scanAnew(c *change) {
	r.paths.setChange(c.path, nil)
	r.scanFinding(*cmp.Or(c.provisional, &finding{path: c.path, scan: c.scan}))
	r.resume(c.path)
}

// awaitsEvents reports whether events may yet show the file that has left a path under another name.
func (r *Replica) awaitsEvents(path string) bool {
	return !r.renames.IsEmpty() && r.renames.Unexplained(r.catalog.CurrentDisk(path).Inode)
}

// scanAfterMoves examines again what was found at the names of moves that have ended, as one operation or not.
func (r *Replica) scanAfterMoves(ended []*renames.Pair) {
	published, split := make(map[string]*renames.Pair), make(map[string]*renames.Pair)
	for _, m := range ended {
		if m.Route == renames.Published {
			published[m.From], published[m.To] = m, m
		} else {
			split[m.From], split[m.To] = m, m
		}
	}
	r.forgetPublishedOrigins()
	var again []*change
	for path, c := range r.paths.changes() {
		if m := renames.Innermost(published, path); m != nil && (c.attrs != nil || r.isUnrecorded(path)) {
			again = append(again, c)
		} else if renames.Innermost(split, path) != nil {
			c.old = true               // a new file may have left with its directory
			c.inSetSince = time.Time{} // the parts begin to wait for each other
		}
	}
	slices.SortFunc(again, func(a, b *change) int { return strings.Compare(a.path, b.path) })
	for _, c := range again {
		r.scanAnew(c)
	}
}

// forgetPublishedOrigins makes the matcher forget the old names that have no pending change.
func (r *Replica) forgetPublishedOrigins() {
	pending := func(path string) bool { return r.at(path).is(changedHere | beingRead | mustScan) }
	r.renames.KeepReported(pending)
	r.renames.Keep(func(path string, inode uint64) bool {
		return pending(path) && r.catalog.CurrentDisk(path).Inode == inode
	})
}
