package dryscan

import (
	"slices"

	"resonate/folder"
	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/state/catalog"
)

// A replica publishes a move first, and then examines its target. So does a dry scan: it makes the moves among its
// changes in its catalog, and walks the folder again.

// A move is a change that has found the file or directory which another has missed.
type move struct {
	from   string
	to     *change
	edited bool
}

// enterMoves makes the moves that the last walk has found, and reports whether there were any.
func (s *Scan) enterMoves() (entered bool) {
	byPath := make(map[string]*change)
	for _, c := range s.changes {
		byPath[c.Path] = c
	}
	for _, m := range s.findMoves() {
		if s.isMovable(m.from, m.to.Path) && s.enterParents(m.to.Path, byPath) {
			s.enterMove(m.from, m.to.Path)
			entered = true
		}
	}
	return entered
}

// findMoves returns the moves among the changes, those of directories before those of their contents.
func (s *Scan) findMoves() (found []move) {
	gone := make(map[uint64]string)
	for _, c := range s.changes {
		if c.Attrs == nil {
			gone[s.catalog.CurrentDisk(c.Path).Inode] = c.Path
		}
	}
	edited := reconcile.Waiting{Total: s.tree.Root().Files}
	for _, c := range s.changes {
		from, ok := gone[c.Disk.Inode]
		if !ok || c.Attrs == nil {
			continue
		}
		was := s.catalog.CurrentDisk(from)
		m := move{from, c, was.Kind != merkle.Dir && !samefile.Alike(was, c.Disk)}
		if !s.Folder.Same(was, c.Path, c.Disk).Or(!m.edited && s.keepsChild(from, c.Path)) {
			continue
		}
		if found = append(found, m); m.edited {
			edited.Deletions++
		}
	}
	if guard := (reconcile.Guard{Burst: s.Burst}); guard.Many(edited) { // they are judged as a burst
		found = slices.DeleteFunc(found, func(m move) bool { return m.edited })
	}
	return found
}

// keepsChild reports whether to holds something that was recorded in from, or nothing was.
func (s *Scan) keepsChild(from, to string) bool {
	for name := range s.tree.Names(from) {
		info, err := s.Folder.Root.Lstat(merkle.Join(to, name))
		if err == nil && info.Inode == s.catalog.CurrentDisk(merkle.Join(from, name)).Inode {
			return true
		}
	}
	return !s.tree.HasLive(from)
}

// isMovable reports whether a move is published as one operation, with a note.
func (s *Scan) isMovable(from, to string) bool {
	switch {
	case len(s.meta.Members) == 0, !moves.LeavesNote(from, to), folder.Below(from)(to):
		return false
	case !s.tree.Get(from).Live(), s.tree.Get(to).Live(), s.tree.HasLive(to), s.catalog.CurrentDisk(to).Kind != 0:
		return false
	}
	return !slices.ContainsFunc(s.pathsFrom(from), func(path string) bool {
		e, there := s.tree.Get(path), to+path[len(from):]
		ignored := e.Live() && (s.catalog.IgnoresKnown(path) || s.Folder.Rules.Ignored(there, e.IsDir()))
		return ignored || s.holds[path] != nil || s.holds[there] != nil
	})
}

// pathsFrom returns the paths in the tree at and below top.
func (s *Scan) pathsFrom(top string) []string {
	paths := []string{top}
	for path := range s.tree.All(top) {
		paths = append(paths, path)
	}
	return paths
}

// enterParents publishes the new directories above a path. It returns false if one is held.
func (s *Scan) enterParents(path string, changes map[string]*change) bool {
	dir, _ := merkle.SplitPath(path)
	c := changes[dir]
	if c == nil || s.tree.Get(dir).IsDir() {
		return true
	}
	if c.item.Held != "" || !s.enterParents(dir, changes) {
		return false
	}
	s.enter(dir, reconcile.Publish(s.basis(c.Change), c.Attrs, s.by), nil)
	s.catalog.EnsureRecord(dir).SetDisk(c.Disk)
	s.by.Stamp++
	return true
}

// enterMove moves the entries and records of a subtree, and leaves the note.
func (s *Scan) enterMove(from, to string) {
	n := reconcile.NewNote(s.tree, from, to, s.by, s.catalog.Seen(), s.catalog.Horizon(), false)
	s.putNote(n)
	carrier := reconcile.Follower{Self: s.by.Node, Tree: s.tree, Notes: s.moves, Seen: s.catalog.Seen()}.Carrier(n)
	for _, path := range s.pathsFrom(from) {
		carried, rec := carrier.Carry(path), s.catalog.Record(path)
		s.enter(n.NewName(path), carried.New, n)
		s.enter(path, carried.Old, n)
		if rec != nil && rec.Disk().Kind != 0 {
			s.catalog.SetRecord(n.NewName(path), new(*rec))
			s.catalog.SetRecord(path, new(catalog.Record))
		}
	}
	s.by.Stamp++
}

// enter puts a version into the tree, unless it is nil. It is a part of the move of, if that is not nil.
func (s *Scan) enter(path string, e *merkle.Entry, of *reconcile.Note) {
	if e != nil {
		s.withdraw(path, e, of)
		s.catalog.PutEntry(path, e)
	}
}

// withdraw updates the notes that a new version overtakes.
func (s *Scan) withdraw(path string, e *merkle.Entry, of *reconcile.Note) {
	for _, n := range moves.Overtaken(s.moves, s.tree, path, e, of) {
		s.putNote(n)
	}
}

func (s *Scan) putNote(n *reconcile.Note) {
	s.moves.Put(n)
	s.catalog.PutEntry(n.Path, n.Entry)
}

// finishNotes gives the items of notes their versions after the scan. first is the scan's first stamp.
func (s *Scan) finishNotes(first merkle.Stamp) {
	for _, it := range s.items {
		if it.Edited && it.Held == "" {
			s.withdraw(it.Path, it.Entry, nil)
		}
	}
	for _, it := range s.items {
		if n := s.moves.Get(it.Path); n != nil {
			it.Entry, it.Edited = n.Entry, n.By.Node == s.by.Node && n.By.Stamp >= first
		}
	}
}
