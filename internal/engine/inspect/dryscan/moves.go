package dryscan

import (
	"slices"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A replica publishes a move first, and then examines its target. So does a dry scan: it makes the moves among its
// changes in its catalog, and walks the folder again.

// enterMoves makes the moves that the last walk has found, and reports whether there were any.
func (s *Scan) enterMoves() (entered bool) {
	byPath, byTarget := make(map[string]*change), make(map[string]*renames.Pair)
	for _, c := range s.changes {
		byPath[c.Path] = c
	}
	found := s.findMoves()
	for _, m := range found {
		byTarget[m.To] = m
	}
	found = slices.DeleteFunc(found, func(m *renames.Pair) bool { // it waits for the move that brings its directory
		dir, _ := merkle.SplitPath(m.To)
		outer := renames.Innermost(byTarget, dir)
		return outer != nil && s.isMovable(outer.From, outer.To)
	})
	for _, freesName := range []bool{true, false} { // what has taken such a name is new in the next walk
		for _, m := range found {
			inUse := byPath[m.From] == nil || byPath[m.From].Attrs != nil
			if inUse == freesName && s.isMovable(m.From, m.To) && s.enterParents(m.To, byPath) {
				s.enterMove(m)
				entered = true
			}
		}
		if entered {
			return true
		}
	}
	return false
}

// findMoves returns the moves among the changes, those of directories before those of their contents.
func (s *Scan) findMoves() (found []*renames.Pair) {
	matcher := renames.Matcher{Volume: s.Folder.Volume}
	for _, path := range s.reused {
		matcher.Left(path, s.catalog.CurrentDisk(path), true)
	}
	for _, c := range s.changes {
		if c.Attrs == nil {
			matcher.Left(c.Path, s.catalog.CurrentDisk(c.Path), false)
		}
	}
	for _, c := range s.changes {
		if c.Attrs != nil && matcher.HasLeft(c.Disk.Inode) {
			born, _ := s.Folder.Root.BirthTime(c.Path) // 0 if the disk cannot tell
			matcher.Found(c.Path, samefile.Observation{Disk: c.Disk, Born: born})
		}
	}
	edited := reconcile.Waiting{Total: s.tree.Root().Files}
	for _, p := range matcher.Pairs() {
		if p.Same.Or(s.keepsChild(p.From, p.To)) {
			found = append(found, p)
			if p.Edited {
				edited.Deletions++
			}
		}
	}
	// Only a first scan moves an edited file at once, and only if it is surely the same and no burst is likely.
	// Otherwise the file is judged as a deletion and a new file, and is moved when those are published.
	guard := reconcile.Guard{Burst: s.Burst}
	isHeld := edited.Deletions > 0 && s.judgeBurst(nil) == reconcile.Hold
	for _, p := range found {
		if p.Edited && (!s.first || p.Same != samefile.Yes || guard.Many(edited)) {
			p.Route = renames.Apart
		}
	}
	return slices.DeleteFunc(found, func(p *renames.Pair) bool {
		return p.Route == renames.Apart && (isHeld || p.Kind != merkle.File)
	})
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
func (s *Scan) enterMove(m *renames.Pair) {
	n := reconcile.NewNote(s.tree, m.From, m.To, s.by, s.catalog.Seen(), s.catalog.Horizon())
	if m.Route == renames.Apart {
		n = n.AsEdited()
	}
	s.putNote(n)
	carrier := reconcile.Follower{Self: s.by.Node, Tree: s.tree, Notes: s.moves, Seen: s.catalog.Seen()}.Carrier(n)
	for _, path := range s.pathsFrom(m.From) {
		carried, rec := carrier.Carry(path), s.catalog.Record(path)
		if carried.Moved {
			carried.New = s.withGaps(carried.New, lostversions.Source{Old: s.tree.Get(n.NewName(path))})
			carried.Old = s.withGaps(carried.Old, lostversions.Source{Old: carried.Source})
		}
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
func (s *Scan) enter(path string, e *merkle.Entry, of *reconcile.MoveNote) {
	if e != nil {
		s.withdraw(path, e, of)
		s.catalog.PutEntry(path, e)
	}
}

// withdraw updates the notes that a new version overtakes.
func (s *Scan) withdraw(path string, e *merkle.Entry, of *reconcile.MoveNote) {
	for _, n := range moves.Overtaken(s.moves, s.tree, path, e, of) {
		s.putNote(n)
	}
}

func (s *Scan) putNote(n *reconcile.MoveNote) {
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
