package replica

import (
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/locking"
	"resonate/merkle"
)

// A node can show the files under other nodes' locks as read-only: they lose their write bits in this folder until the
// lock ends. Such a mark is local. The rest of the replica sees a marked file with its original mode (see
// Folder.Shown), so neither an event nor a scan finds a change, and nothing is published. A mark belongs to the inode.
// The node removes it before it changes the file's attributes or displaces the file. If the lock still exists, the node
// then marks what stands there. It writes each mark down before it makes it (folder.MarkFile), so that the next start
// undoes what a crash has left.

// Bounds of marking.
const (
	maxMarked   = 10000                  // files under one lock: beyond that, none of them
	markPortion = 256                    // files in one turn of the loop
	markAgain   = 10 * time.Second       // after which it is tried again to undo a mark
	markEndTime = 200 * time.Millisecond // for undoing marks when Run ends; what is left, the next start undoes
)

// marking is the loop's state of what is marked.
type marking struct {
	locked   map[locking.Scope]*markedScope // what others hold
	marks    map[uint64]*lockMark           // by inode
	undo     map[uint64]time.Time           // inodes of marks to be undone, and when
	most     int                            // maxMarked; less in tests
	noting   bool                           // marks to be made are being written down: markFile is not the loop's
	unnoted  []uint64                       // inodes of marks that are undone, which is to be written down
	markFile folder.MarkFile
}

// A markedScope is what another node has locked.
type markedScope struct {
	scope locking.Scope
	count int  // of marks
	over  bool // there are too many files: none is marked
}

// A lockMark is a file that has lost its write bits.
type lockMark struct {
	folder.Mark
	scope *markedScope // nil: of an earlier run
	lost  bool         // it was not at its path when last tried
}

// marksOf returns what is written down of marks.
func marksOf(list iter.Seq[*lockMark]) (marks []folder.Mark) {
	for m := range list {
		marks = append(marks, m.Mark)
	}
	return marks
}

// MarkLocked shows as read-only exactly the files in scopes, which other nodes hold. The loop must not call it.
func (r *Replica) MarkLocked(scopes []locking.Scope) {
	r.loop.Post(func() { r.markScopes(scopes) })
}

func (r *Replica) markScopes(scopes []locking.Scope) {
	before := r.locked
	r.locked = make(map[locking.Scope]*markedScope, len(scopes))
	for _, s := range scopes {
		if s.Kind == locking.Name || r.locked[s] != nil {
			continue
		}
		if r.locked[s] = before[s]; r.locked[s] == nil {
			r.locked[s] = &markedScope{scope: s}
			r.markAllIn(r.locked[s])
		}
	}
	for _, m := range r.marks {
		r.adopt(m)
	}
}

// markAllIn has all files in a scope marked, if they are not too many.
func (r *Replica) markAllIn(s *markedScope) {
	paths := []string{s.scope.Path}
	if s.scope.Kind == locking.Tree {
		for path, e := range r.tree.All(s.scope.Path) {
			if e.Live() && e.Kind == merkle.File {
				paths = append(paths, path)
			}
			if len(paths) > r.most+1 {
				r.tooMany(s)
				return
			}
		}
	}
	for _, path := range paths {
		r.paths.mark(path, markDue)
	}
}

// tooMany gives up marking what lies in s.
func (r *Replica) tooMany(s *markedScope) {
	s.over = true
	r.log.Warn("not shown as read-only: there are too many files under another node's lock", "scope", s.scope.String(), "most", r.most)
	for _, m := range r.marks {
		r.adopt(m)
	}
}

// covering returns the scope of another node's lock that covers a path, or nil.
func (r *Replica) covering(path string) *markedScope {
	if len(r.locked) == 0 {
		return nil
	}
	if s := r.locked[onePath(path)]; s != nil {
		return s
	}
	for at := path; ; at, _ = merkle.SplitPath(at) {
		if s := r.locked[locking.Scope{Kind: locking.Tree, Path: at}]; s != nil && !s.over {
			return s
		}
		if at == "" {
			return nil
		}
	}
}

// adopt assigns a mark to the scope that covers its path now. If none does, the mark is to be undone.
func (r *Replica) adopt(m *lockMark) {
	s := r.covering(m.Path)
	if s == nil {
		if _, known := r.undo[m.Inode]; !known {
			r.undo[m.Inode] = time.Time{}
		}
		return
	}
	delete(r.undo, m.Inode)
	if m.scope != nil {
		m.scope.count--
	}
	m.scope = s
	s.count++
}

// noteForMark takes note of a path whose record has changed: what stands there is another file, perhaps.
func (r *Replica) noteForMark(path string) {
	if len(r.marks) > 0 {
		if m := r.marks[r.catalog.CurrentDisk(path).Inode]; m != nil {
			r.movedMark(m, path)
		}
	}
	if r.covering(path) != nil {
		r.paths.mark(path, markDue)
	}
}

// foundMark takes note of where a marked file was found.
func (r *Replica) foundMark(path string, info beneath.Info) {
	if m := r.marks[info.Inode]; m != nil && info.Kind == beneath.File {
		r.movedMark(m, path)
	}
}

func (r *Replica) movedMark(m *lockMark, path string) {
	if m.Path == path && !m.lost {
		return
	}
	if info, err := r.root.Lstat(path); err == nil && info.Inode == m.Inode {
		m.Path, m.lost = path, false
		delete(r.undo, m.Inode)
		r.adopt(m)
	}
}

// tendMarks undoes marks and makes others, so many in a turn.
func (r *Replica) tendMarks(now time.Time) {
	r.undoMarks(now)
	r.noteUndone()
	if r.paths.count(markDue) == 0 || r.noting || !r.scanned {
		return
	}
	var list []*lockMark
	n := 0
	for path := range r.paths.with(markDue) {
		r.paths.unmark(path, markDue)
		if m := r.markable(path); m != nil {
			list = append(list, m)
		}
		if n++; n == markPortion {
			r.loop.WakeIn(0)
			break
		}
	}
	if len(list) == 0 {
		return
	}
	r.noting = true
	if err := r.markFile.Shorten(r.folder, func() []folder.Mark { return marksOf(maps.Values(r.marks)) }); err != nil {
		r.log.Debug("it cannot be written anew which files are marked", "cause", err)
	}
	r.loop.Go(func() {
		err := r.markFile.Add(r.root, marksOf(slices.Values(list)))
		r.loop.Post(func() { r.markNow(list, err) })
	})
}

// markable returns the mark that the file at path could get; nil for none.
func (r *Replica) markable(path string) *lockMark {
	e, s := r.tree.Get(path), r.covering(path)
	if s == nil || s.over || !e.Live() || e.Kind != merkle.File || r.at(path).is(unpublished) || r.isShelved(path) {
		return nil
	}
	info, err := r.root.Lstat(path)
	if err != nil || !folder.SameDisk(r.catalog.CurrentDisk(path), info) || info.Links > 1 || info.Mode&folder.WriteBits == 0 || r.stillMarked(path, info.Inode) {
		return nil // of several names, only some may lie in the scope
	}
	return &lockMark{Mark: folder.Mark{Path: path, Inode: info.Inode, Bits: info.Mode & folder.WriteBits}, scope: s}
}

// stillMarked tells whether the file at path has a mark. It has none if a user has made it writable, or if it is a new
// file that reuses the inode of a marked one.
func (r *Replica) stillMarked(path string, inode uint64) bool {
	m := r.marks[inode]
	if m == nil {
		return false
	}
	f, err := r.root.OpenFile(path)
	if err != nil {
		return true
	}
	defer f.Close()
	info, err := beneath.Fstat(f)
	if err != nil || info.Inode != inode || info.Mode&folder.WriteBits == 0 {
		return true
	}
	r.forgetMark(m)
	return false
}

// markNow marks files after that was written down, where they are still as they were.
func (r *Replica) markNow(list []*lockMark, err error) {
	defer func() { r.noting = false }() // only then: the notes of list count until all of it is dealt with
	if err != nil {
		r.log.Warn("what others hold is not shown as read-only: that cannot be written down", "cause", err, "remedy", "free space, or make the folder writable")
		return
	}
	for _, m := range list {
		now := r.markable(m.Path)
		if now == nil || now.Inode != m.Inode || now.Bits != m.Bits {
			r.forgetMark(m)
			r.noteForMark(m.Path)
			continue
		}
		if now.scope.count >= r.most {
			r.forgetMark(m)
			if !now.scope.over {
				r.tooMany(now.scope)
			}
			continue
		}
		m.scope = now.scope
		m.scope.count++
		r.marks[m.Inode] = m
		r.folder.Shown.Put(m.Inode, m.Bits) // first, so that a look in between finds no change
		if err := r.chmodMarked("mark.chmod", m, false); err != nil {
			r.log.Debug("a file under another node's lock cannot be made read-only", "path", m.Path, "cause", err)
			r.forgetMark(m)
		}
	}
}

// chmodMarked takes the write bits of a marked file away, or gives them back.
func (r *Replica) chmodMarked(l beneath.Label, m *lockMark, back bool) error {
	info, err := r.root.Lstat(m.Path)
	switch {
	case err != nil:
		return err
	case info.Inode != m.Inode || info.Kind != beneath.File:
		return errChangedHere
	case !back:
		info.Mode &^= folder.WriteBits
	}
	if err := r.root.Chmod(l, m.Path, info.Mode); err != nil {
		return err
	}
	r.touchedHere(m.Path, info)
	return nil
}

// undoMarks undoes what is due.
func (r *Replica) undoMarks(now time.Time) {
	n := 0
	for inode, due := range r.undo {
		m := r.marks[inode]
		switch {
		case m == nil:
			delete(r.undo, inode)
			continue
		case due.After(now):
			r.loop.WakeIn(due.Sub(now))
			continue
		case n == markPortion:
			r.loop.WakeIn(0)
			return
		}
		n++
		r.unmark(m, now)
	}
}

// unmark undoes a mark. A file that is not where it was may have been renamed: a scan, or an event, tells where it is.
func (r *Replica) unmark(m *lockMark, now time.Time) {
	err := r.chmodMarked("mark.undo", m, true)
	gone := folder.Absent(err) || err == errChangedHere
	if err == nil || gone && m.lost && r.scanned {
		r.forgetMark(m)
		return
	}
	m.lost = gone
	r.undo[m.Inode] = now.Add(markAgain)
	r.loop.WakeIn(markAgain)
	if !gone {
		r.log.Warn("a file stays read-only: it cannot get its mode back", "path", m.Path, "cause", err, "remedy", "make it writable by hand: chmod u+w")
	}
}

// unmarkAt takes the mark away from the file at path, which is about to be changed or displaced.
func (r *Replica) unmarkAt(path string) {
	if len(r.marks) == 0 {
		return
	}
	info, err := r.root.Lstat(path)
	if err != nil {
		return
	}
	if m := r.marks[info.Inode]; m != nil && info.Kind == beneath.File {
		m.Path = path
		r.unmark(m, time.Now())
	}
}

// unmarkBelow is unmarkAt for all that lies in a directory.
func (r *Replica) unmarkBelow(dir string) {
	covers := folder.Below(dir)
	for _, m := range r.marks {
		if covers(m.Path) {
			r.unmark(m, time.Now())
		}
	}
}

// unmarkAtEnd undoes what can be undone at once when Run ends.
func (r *Replica) unmarkAtEnd() {
	if len(r.marks) == 0 || !r.checkMarker() {
		return
	}
	end := time.Now().Add(markEndTime)
	for _, m := range r.marks {
		if time.Now().After(end) {
			break
		}
		r.unmark(m, time.Now())
	}
	r.noteUndone()
}

// forgetMark forgets a mark that is undone, or was not made.
func (r *Replica) forgetMark(m *lockMark) {
	if r.marks[m.Inode] == m {
		delete(r.marks, m.Inode)
		delete(r.undo, m.Inode)
		r.folder.Shown.Drop(m.Inode)
		if m.scope != nil {
			m.scope.count--
		}
	}
	r.unnoted = append(r.unnoted, m.Inode)
}

// noteUndone writes down which files are no longer marked. That need not be durable: undoing a mark twice changes
// nothing, unless the file has become read-only since.
func (r *Replica) noteUndone() {
	if len(r.unnoted) == 0 || r.noting {
		return
	}
	if err := r.markFile.Drop(r.root, r.unnoted, len(r.marks) == 0); err != nil {
		r.log.Debug("it cannot be written down that files are not marked any more", "cause", err)
	}
	r.unnoted = nil
}

// loadMarks takes over the marks that an earlier run has left. They are to be undone. Until then, the files count as
// having their original modes.
func (r *Replica) loadMarks() error {
	r.marks, r.undo = make(map[uint64]*lockMark), make(map[uint64]time.Time)
	r.most = maxMarked
	list, err := r.markFile.Read(r.root)
	for _, m := range list {
		r.marks[m.Inode] = &lockMark{Mark: *m}
		r.undo[m.Inode] = time.Time{}
		r.folder.Shown.Put(m.Inode, m.Bits)
	}
	return err
}

func (r *Replica) closeMarks() { r.markFile.Close() }
