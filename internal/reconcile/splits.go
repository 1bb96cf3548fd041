package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A Split is two names of one file or directory, of which a move should have left one.
type Split struct {
	Source   string    // the name before the move
	Old, New string    // Old is Source, or the target of an earlier move of it. New is empty if it is not known
	Notes    [2]string // the paths of the notes that have led to Old, if any, and to New
}

// In reports whether a tree has both names, as the same kind of thing.
func (s Split) In(t *merkle.Tree) bool {
	kind := kindAt(t, s.Old)
	return kind != 0 && kind == kindAt(t, s.New)
}

// EndedBy reports whether a note says that a user wants both names.
func (s Split) EndedBy(n *MoveNote) bool {
	reused := n.overtaken() && s.Old == n.From
	return (n.Withdrawn() || reused) && slices.Contains(s.Notes[:], n.Path) ||
		n.Kind == KeptBoth && pairOf(n.From, n.To) == pairOf(s.Old, s.New)
}

// kindAt returns the kind of what a tree has at a path, or zero.
func kindAt(t *merkle.Tree, path string) merkle.Kind {
	switch kind := t.Kind(path); {
	case kind != 0 && kind != merkle.Tombstone:
		return kind
	case t.HasLive(path):
		return merkle.Dir
	}
	return 0
}

func pairOf(a, b string) [2]string { return [2]string{min(a, b), max(a, b)} }

// Splits returns the splits that the moves can cause whose notes match. The caller checks which are In the tree.
func (s *MoveNotes) Splits(t *merkle.Tree, match func(*MoveNote) bool) (list []Split) {
	for id := range s.sources() {
		list = s.appendSplits(list, t, s.note(id), match)
	}
	return list
}

// SplitsIn returns those of Splits that are In the tree. It does not parse the note of an ordinary rename, whose old
// name is free, and which no other move concerns.
func (s *MoveNotes) SplitsIn(t *merkle.Tree, match func(*MoveNote) bool) (list []Split) {
	for id, source := range s.sources() {
		if !s.isAlone(id, source) || kindAt(t, source) != 0 {
			list = s.appendSplits(list, t, s.note(id), match)
		}
	}
	return slices.DeleteFunc(list, func(split Split) bool { return !split.In(t) })
}

// appendSplits appends the splits of n alone, with the moves of directories above it, and with its earlier competing
// moves.
func (s *MoveNotes) appendSplits(list []Split, t *merkle.Tree, n *MoveNote, match func(*MoveNote) bool) []Split {
	add := func(split Split, since *MoveNote) {
		nested := isBelow(split.Old, split.New) || isBelow(split.New, split.Old)
		overtaken := s.hasMoveAfter(since, split.Old, split.New) || s.hasMoveAfter(since, split.New, split.Old) // as by a rename back
		if !overtaken && !nested && !inTrash(split.Old) && !inTrash(split.New) {
			list = append(list, split)
		}
	}
	source := n.From
	if match(n) && n.hasVacated(t) && !n.isOldNameReused(t) {
		add(Split{source, source, s.lastName(t, n), [2]string{"", n.Path}}, n)
	}
	for dir := range s.FromAbove(parentOf(source)) {
		if (match(n) || match(dir)) && n.isCrossedBy(dir) {
			add(s.splitBelow(t, n, dir), n)
		}
	}
	for _, earlier := range s.listed(bySource, source) {
		if !earlier.competesWith(n) || !match(n) && !match(earlier) {
			continue
		}
		if name := s.lastName(t, n); !madeApart(earlier, n, kindAt(t, name) == merkle.Dir) {
			add(Split{source, s.lastName(t, earlier), name, [2]string{earlier.Path, n.Path}}, earlier)
		}
	}
	return list
}

// isCrossedBy reports whether a node that had not heard of n has taken its source along in the move of a directory.
// That node cannot follow n any more.
func (n *MoveNote) isCrossedBy(dir *MoveNote) bool {
	if n.Kind != Whole || dir.Kind != Whole || dir.Exact || dir.By.Node == n.By.Node || n.In(dir.Floor) {
		return false
	}
	if dir.overtaken() && (dir.In(n.Seen) || dir.SeenBy(n.versionAt(n.From))) { // n is from the new directory of that name
		return false
	}
	for _, r := range dir.recent {
		if n.SeenBy(r.entry) {
			return false
		}
	}
	return true
}

// splitBelow returns the split of n after the move of a directory has crossed it.
func (s *MoveNotes) splitBelow(t *merkle.Tree, n, dir *MoveNote) Split {
	old, to := s.nameAfter(t, dir, dir.NewName(n.From)), s.lastName(t, n)
	if isBelow(to, dir.From) {
		to = dir.NewName(to)
	}
	return Split{old, old, to, [2]string{dir.Path, n.Path}}
}

// hasMoveAfter reports whether a note that is later than n, withdrawn or not, leads from one name to another.
func (s *MoveNotes) hasMoveAfter(n *MoveNote, from, to string) bool {
	for _, kind := range [...]listKind{bySource, withdrawnBySource} {
		for _, k := range s.listed(kind, from) {
			if k.To == to && CompareNotes(k, n) > 0 {
				return true
			}
		}
	}
	return false
}

// hasVacated reports whether the mover has deleted the old name. After a move in parts that may be yet to come. For a
// file it may never come, because a program has saved a new one there.
func (n *MoveNote) hasVacated(t *merkle.Tree) bool {
	source := t.Get(n.From)
	return n.Kind == Whole || n.Kind == Over ||
		n.Kind == InParts && kindAt(t, n.To) == merkle.Dir && (!source.Live() || n.SeenBy(source))
}

// isOldNameReused reports whether what is at the old name is certainly not what was moved.
func (n *MoveNote) isOldNameReused(t *merkle.Tree) bool {
	source := t.Get(n.From)
	return n.overtaken() || !n.Exact && source.Live() && certainlyCreatedSince(source, n.versionAt(n.From))
}

// competesWith reports whether n is an earlier move of the same source by another node.
func (n *MoveNote) competesWith(later *MoveNote) bool {
	return n.Kind == Whole && later.Kind == Whole && n.By.Node != later.By.Node && CompareNotes(n, later) < 0
}

// madeApart reports whether the authors of two moves from one name had each made their own file or directory there.
// Where neither this nor haveOneSource is certain, both names stay and are a split.
func madeApart(k, n *MoveNote, isDir bool) bool {
	a, b := k.versionAt(k.From), n.versionAt(n.From)
	if n.movesSuccessorOf(k) || !k.Exact && !n.Exact && (certainlyCreatedSince(a, b) || certainlyCreatedSince(b, a)) {
		return true
	}
	return !sawContent(a, b) && !sawContent(b, a) && (isDir || !Related(a, b))
}

// lastName returns the name that the target of n has after the other moves.
func (s *MoveNotes) lastName(t *merkle.Tree, n *MoveNote) string { return s.nameAfter(t, n, n.To) }

// nameAfter follows a name that n has given: through the later moves, and those of its directories that n had not seen.
func (s *MoveNotes) nameAfter(t *merkle.Tree, n *MoveNote, name string) string {
	followed := make(map[string]bool)
	for kindAt(t, name) == 0 {
		followed[n.Path] = true
		next := slices.DeleteFunc(slices.Collect(s.FromAbove(name)), func(k *MoveNote) bool {
			crosses := k.From != name && k.By.Node != n.By.Node && !k.In(n.Seen)
			return k.Kind == KeptBoth || followed[k.Path] || CompareNotes(k, n) < 0 && !crosses
		})
		if len(next) == 0 {
			break
		}
		n = slices.MinFunc(next, CompareNotes)
		name = n.NewName(name)
	}
	return name
}
