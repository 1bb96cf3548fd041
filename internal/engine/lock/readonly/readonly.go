// Package readonly makes the files under other nodes' locks read-only in this folder, so that an editor warns before
// the user types.
//
// A protection is the removal of a file's write bits. It is local: the rest of the replica sees the original mode (see
// folder.Folder.Shown), so no scan finds a change, and nothing is published. A protection belongs to the inode. The
// replica has it undone before it replaces the file or changes its attributes, and the new file is protected again if
// the lock still exists.
//
// A path is first queued. A worker then adds it to a list on disk (folder.MarkFile), and only then is the mode changed,
// so that the next start can undo what a crash has left. When the lock ends, the mode is restored.
package readonly

import (
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathset"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Limits of the work.
const (
	maxProtected = 10000                  // files under one lock; if there are more, none of them is protected
	PerTurn      = 256                    // files that are made read-only or writable in one turn of the loop
	retryAfter   = 10 * time.Second       // the wait before a failed attempt to restore a mode is repeated
	closeTime    = 200 * time.Millisecond // for UndoAll; the next start undoes what is left
)

// A Host is what a Protector needs of its replica.
type Host interface {
	// MayProtect reports whether a path is stored under its own name, and has no unpublished change.
	MayProtect(path string) bool
	// ModeChanged reports that the Protector has changed the mode of a file, whose earlier stat is before.
	ModeChanged(path string, before safefs.Info)
}

// A Protector makes the files of one folder read-only while other nodes have them locked. It belongs to the replica's
// loop.
type Protector struct {
	Limit int // of the files under one lock; tests lower it

	folder  *folder.Folder
	root    *safefs.Root
	catalog *catalog.Catalog
	loop    *loop.Loop
	host    Host
	log     *slog.Logger

	locked      map[locking.Scope]*lockedScope // the scopes that other nodes have locked
	protections map[uint64]*protection         // the files that were made read-only, by inode
	due         pathset.Set                    // paths that may have to be made read-only
	undo        map[uint64]time.Time           // when to restore the write bits of files, by inode
	file        folder.MarkFile
	writing     bool     // a worker is adding to file, and the loop must not use it
	undone      []uint64 // inodes that are writable again, but still in the list on disk
}

// New returns a Protector that has made no file read-only yet. Call Load next.
func New(f *folder.Folder, cat *catalog.Catalog, l *loop.Loop, host Host, log *slog.Logger) *Protector {
	return &Protector{
		Limit: maxProtected, folder: f, root: f.Root, catalog: cat, loop: l, host: host, log: log,
		protections: make(map[uint64]*protection), undo: make(map[uint64]time.Time),
	}
}

// Len returns how many files are read-only because of other nodes' locks.
func (pr *Protector) Len() int { return len(pr.protections) }

// Has reports whether the file with an inode was made read-only because of another node's lock.
func (pr *Protector) Has(inode uint64) bool { return pr.protections[inode] != nil }

// IsDue reports whether a path is queued to be made read-only.
func (pr *Protector) IsDue(path string) bool { return pr.due.Has(path) }

// A lockedScope is a scope that another node has locked.
type lockedScope struct {
	scope locking.Scope
	count int  // how many files in it were made read-only
	over  bool // there are too many files, so none is made read-only
}

// A protection is a file whose write bits were removed because another node has locked it.
type protection struct {
	folder.Mark
	scope *lockedScope // the lock that covers the file; nil if an earlier run has made it read-only
	lost  bool         // the file was not at its path at the last attempt to restore its mode
}

// stored converts read-only files to the form in which the list on disk has them.
func stored(list iter.Seq[*protection]) (protections []folder.Mark) {
	for m := range list {
		protections = append(protections, m.Mark)
	}
	return protections
}

// Load reads the list of files that an earlier run has left read-only, and schedules their modes to be restored. Until
// then, the files count as having their original modes.
func (pr *Protector) Load() error {
	list, err := pr.file.Read(pr.root)
	for _, m := range list {
		pr.protections[m.Inode] = &protection{Mark: *m}
		pr.undo[m.Inode] = time.Time{}
		pr.folder.Shown.Put(m.Inode, m.Bits)
	}
	return err
}

// Close closes the file that lists the read-only files.
func (pr *Protector) Close() { pr.file.Close() }

// SetLocked sets the scopes that other nodes have locked. Their files will be made read-only, and all others get their
// write bits back.
func (pr *Protector) SetLocked(scopes []locking.Scope) {
	before := pr.locked
	pr.locked = make(map[locking.Scope]*lockedScope, len(scopes))
	for _, s := range scopes {
		if s.Kind == locking.Name || pr.locked[s] != nil {
			continue
		}
		if pr.locked[s] = before[s]; pr.locked[s] == nil {
			pr.locked[s] = &lockedScope{scope: s}
			pr.queueAll(pr.locked[s])
		}
	}
	for _, m := range pr.protections {
		pr.adopt(m)
	}
}

// queueAll queues all files in a scope to be made read-only, unless they are too many.
func (pr *Protector) queueAll(s *lockedScope) {
	paths := []string{s.scope.Path}
	if s.scope.Kind == locking.Tree {
		for path, e := range pr.catalog.Tree.All(s.scope.Path) {
			if e.Live() && e.Kind == merkle.File {
				paths = append(paths, path)
			}
			if len(paths) > pr.Limit+1 {
				pr.giveUp(s)
				return
			}
		}
	}
	for _, path := range paths {
		pr.due.Add(path)
	}
}

// giveUp schedules the files in s to be made writable again, because s has too many files.
func (pr *Protector) giveUp(s *lockedScope) {
	s.over = true
	pr.log.Warn("too many files are under another node's lock to make them read-only", "scope", s.scope.String(), "most", pr.Limit)
	for _, m := range pr.protections {
		pr.adopt(m)
	}
}

// covering returns the scope of another node's lock that covers a path, or nil.
func (pr *Protector) covering(path string) *lockedScope {
	if len(pr.locked) == 0 {
		return nil
	}
	if s := pr.locked[locking.Scope{Kind: locking.OnePath, Path: path}]; s != nil {
		return s
	}
	for at := path; ; at, _ = merkle.SplitPath(at) {
		if s := pr.locked[locking.Scope{Kind: locking.Tree, Path: at}]; s != nil && !s.over {
			return s
		}
		if at == "" {
			return nil
		}
	}
}

// adopt assigns a read-only file to the lock that covers its path now. If none does, it schedules the mode to be
// restored.
func (pr *Protector) adopt(m *protection) {
	s := pr.covering(m.Path)
	if s == nil {
		if _, known := pr.undo[m.Inode]; !known {
			pr.undo[m.Inode] = time.Time{}
		}
		return
	}
	delete(pr.undo, m.Inode)
	if m.scope != nil {
		m.scope.count--
	}
	m.scope = s
	s.count++
}

// RecordChanged is called when the record of a path has changed: another file may be there now.
func (pr *Protector) RecordChanged(path string) {
	if len(pr.protections) > 0 {
		if m := pr.protections[pr.catalog.CurrentDisk(path).Inode]; m != nil {
			pr.moveTo(m, path)
		}
	}
	if pr.covering(path) != nil {
		pr.due.Add(path)
	}
}

// Found is called when a scan or an event finds a file at path. It notes the new name of a renamed file that was made
// read-only.
func (pr *Protector) Found(path string, info safefs.Info) {
	if m := pr.protections[info.Inode]; m != nil && info.Kind == safefs.File {
		pr.moveTo(m, path)
	}
}

// moveTo records that the read-only file m is at path now, if a stat confirms that.
func (pr *Protector) moveTo(m *protection, path string) {
	if m.Path == path && !m.lost {
		return
	}
	if info, err := pr.root.Lstat(path); err == nil && info.Inode == m.Inode {
		m.Path, m.lost = path, false
		delete(pr.undo, m.Inode)
		pr.adopt(m)
	}
}

// UpdateProtections restores the modes of files that are no longer locked, and makes newly locked ones read-only, at
// most PerTurn of each. The loop calls it in each turn.
func (pr *Protector) UpdateProtections(now time.Time) {
	pr.undoDue(now)
	pr.writeUndone()
	if pr.due.Len() == 0 || pr.writing || !pr.catalog.Scanned() {
		return
	}
	var list []*protection
	n := 0
	for path := range pr.due.Drain() {
		if m := pr.protectable(path); m != nil {
			list = append(list, m)
		}
		if n++; n == PerTurn {
			pr.loop.WakeIn(0)
			break
		}
	}
	if len(list) == 0 {
		return
	}
	pr.writing = true
	if err := pr.file.Shorten(pr.folder, func() []folder.Mark { return stored(maps.Values(pr.protections)) }); err != nil {
		pr.log.Debug("cannot rewrite the list of files made read-only", "cause", err)
	}
	pr.loop.Go(func() {
		err := pr.file.Add(pr.root, stored(slices.Values(list)))
		pr.loop.Post(func() { pr.protectNow(list, err) })
	})
}

// protectable returns what is needed to make the file at path read-only, or nil if it is to stay as it is.
func (pr *Protector) protectable(path string) *protection {
	e, s := pr.catalog.Tree.Get(path), pr.covering(path)
	if s == nil || s.over || !e.Live() || e.Kind != merkle.File || !pr.host.MayProtect(path) {
		return nil
	}
	info, err := pr.root.Lstat(path)
	if err != nil || !folder.SameDisk(pr.catalog.CurrentDisk(path), info) || info.Links > 1 || info.Mode&folder.WriteBits == 0 || pr.stillProtected(path, info.Inode) {
		return nil // of a file with hard links, only some names may be in the scope
	}
	return &protection{Path: path, Inode: info.Inode, Bits: info.Mode & folder.WriteBits, scope: s}
}

// stillProtected reports whether the file at path is one that was made read-only for a lock. It is not if a user has
// made it writable since, or if it is a new file that reuses the inode.
func (pr *Protector) stillProtected(path string, inode uint64) bool {
	m := pr.protections[inode]
	if m == nil {
		return false
	}
	f, err := pr.root.OpenFile(path)
	if err != nil {
		return true
	}
	defer f.Close()
	info, err := safefs.Fstat(f)
	if err != nil || info.Inode != inode || info.Mode&folder.WriteBits == 0 {
		return true
	}
	pr.forget(m)
	return false
}

// protectNow removes the write bits of the files in list that are unchanged. err is the result of adding them to the
// list on disk.
func (pr *Protector) protectNow(list []*protection, err error) {
	defer func() { pr.writing = false }() // not earlier: the list on disk must keep all of list until then
	if err != nil {
		pr.log.Warn("files locked by others are not made read-only: cannot save the list of them", "cause", err, "remedy", "free space, or make the folder writable")
		return
	}
	for _, m := range list {
		now := pr.protectable(m.Path)
		if now == nil || now.Inode != m.Inode || now.Bits != m.Bits {
			pr.forget(m)
			pr.RecordChanged(m.Path)
			continue
		}
		if now.scope.count >= pr.Limit {
			pr.forget(m)
			if !now.scope.over {
				pr.giveUp(now.scope)
			}
			continue
		}
		m.scope = now.scope
		m.scope.count++
		pr.protections[m.Inode] = m
		pr.folder.Shown.Put(m.Inode, m.Bits) // first, so that a scan in between finds no change
		if err := pr.chmod("mark.chmod", m, false); err != nil {
			pr.log.Debug("cannot make a file that another node has locked read-only", "path", m.Path, "cause", err)
			pr.forget(m)
		}
	}
}

// chmod removes the write bits of a locked file, or, if back is set, restores them.
func (pr *Protector) chmod(l safefs.Label, m *protection, back bool) error {
	info, err := pr.root.Lstat(m.Path)
	switch {
	case err != nil:
		return err
	case info.Inode != m.Inode || info.Kind != safefs.File:
		return catalog.ErrChanged
	case !back:
		info.Mode &^= folder.WriteBits
	}
	if err := pr.root.Chmod(l, m.Path, info.Mode); err != nil {
		return err
	}
	pr.host.ModeChanged(m.Path, info)
	return nil
}

// undoDue restores the write bits of the files for which that is due.
func (pr *Protector) undoDue(now time.Time) {
	n := 0
	for inode, due := range pr.undo {
		m := pr.protections[inode]
		switch {
		case m == nil:
			delete(pr.undo, inode)
			continue
		case due.After(now):
			pr.loop.WakeIn(due.Sub(now))
			continue
		case n == PerTurn:
			pr.loop.WakeIn(0)
			return
		}
		n++
		pr.release(m, now)
	}
}

// release restores the write bits of a file that was made read-only. If the file is not at its path, it may have been
// renamed, so release retries once after retryAfter, by when Found has reported the new path.
func (pr *Protector) release(m *protection, now time.Time) {
	err := pr.chmod("mark.undo", m, true)
	gone := folder.Absent(err) || err == catalog.ErrChanged
	if err == nil || gone && m.lost && pr.catalog.Scanned() {
		pr.forget(m)
		return
	}
	m.lost = gone
	pr.undo[m.Inode] = now.Add(retryAfter)
	pr.loop.WakeIn(retryAfter)
	if !gone {
		pr.log.Warn("a file stays read-only: cannot restore its mode", "path", m.Path, "cause", err, "remedy", "make it writable by hand: chmod u+w")
	}
}

// UndoAt restores the write bits of the file at path, if they were removed for a lock. Call it before the file is
// changed or replaced.
func (pr *Protector) UndoAt(path string) {
	if len(pr.protections) == 0 {
		return
	}
	info, err := pr.root.Lstat(path)
	if err != nil {
		return
	}
	if m := pr.protections[info.Inode]; m != nil && info.Kind == safefs.File {
		m.Path = path
		pr.release(m, time.Now())
	}
}

// UndoBelow restores the write bits of all files below a directory that were made read-only for a lock.
func (pr *Protector) UndoBelow(dir string) {
	covers := folder.Below(dir)
	for _, m := range pr.protections {
		if covers(m.Path) {
			pr.release(m, time.Now())
		}
	}
}

// UndoAll restores the write bits of as many files as it can in a short time. It is called when the loop has ended.
func (pr *Protector) UndoAll() {
	end := time.Now().Add(closeTime)
	for _, m := range pr.protections {
		if time.Now().After(end) {
			break
		}
		pr.release(m, time.Now())
	}
	pr.writeUndone()
}

// forget stops tracking a file that is writable again, or was not made read-only after all.
func (pr *Protector) forget(m *protection) {
	if pr.protections[m.Inode] == m {
		delete(pr.protections, m.Inode)
		delete(pr.undo, m.Inode)
		pr.folder.Shown.Drop(m.Inode)
		if m.scope != nil {
			m.scope.count--
		}
	}
	pr.undone = append(pr.undone, m.Inode)
}

// writeUndone records in the list on disk which files are writable again. That need not be durable: restoring the write
// bits twice changes nothing, unless the file has become read-only since.
func (pr *Protector) writeUndone() {
	if len(pr.undone) == 0 || pr.writing {
		return
	}
	if err := pr.file.Drop(pr.root, pr.undone, len(pr.protections) == 0); err != nil {
		pr.log.Debug("cannot save that files are no longer made read-only", "cause", err)
	}
	pr.undone = nil
}
