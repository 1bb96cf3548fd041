package reconcile

import (
	"bytes"
	"cmp"
	"slices"

	"resonate/merkle"
)

// Nodes may move one file or directory without knowing of each other, each any number of times. The name that a user
// has chosen last wins. Every node that has it under another name gives way, by a move that ranks like the user's. So
// each such move raises the rank of a node's name, and they come to an end.

// These bound the search for competing moves. A member that stays away keeps every note, so a name may have thousands.
const (
	maxPerName = 64
	maxNearby  = 256
)

// rank returns the user's move that has chosen the target of n.
func (n *MoveNote) rank() merkle.Component {
	return cmp.Or(n.GivesWayTo, merkle.Component{Node: n.By.Node, Stamp: n.By.Stamp})
}

// compareRanks orders the moves of users like CompareNotes.
func compareRanks(a, b *MoveNote) int {
	x, y := a.rank(), b.rank()
	return cmp.Or(cmp.Compare(x.Stamp, y.Stamp), bytes.Compare(x.Node[:], y.Node[:]))
}

// Nearby returns n, and the latest whole moves that are linked with it by their names.
func (s *MoveNotes) Nearby(n *MoveNote) []*MoveNote {
	found, names := []*MoveNote{n}, []string{n.From, n.To}
	has := map[string]bool{n.Path: true}
	for i := 0; i < len(names) && len(found) < maxNearby; i++ {
		for _, kind := range [...]listKind{bySource, byTarget} {
			for _, k := range s.latest(kind, names[i]) {
				if has[k.Path] || k.Kind != Whole {
					continue
				}
				found, has[k.Path] = append(found, k), true
				for _, name := range [...]string{k.From, k.To} {
					if !slices.Contains(names, name) {
						names = append(names, name)
					}
				}
			}
		}
	}
	return found
}

// latest returns the last maxPerName notes of the list of a name.
func (s *MoveNotes) latest(kind listKind, name string) (notes []*MoveNote) {
	for _, n := range s.listed(kind, name) {
		if notes = append(notes, n); len(notes) == maxPerName {
			break
		}
	}
	return notes
}

// A nameVersion is a version of a name, as a state of whatever had the name then.
type nameVersion struct {
	name    string
	version *merkle.Entry    // may be nil
	choice  merkle.Component // the user's move to which a node has given way, if that has made the version; or zero
	freed   *MoveNote        // the last move that the version has seen, and after which the name was used again; or nil
}

func (s *MoveNotes) stayOf(name string, version *merkle.Entry) nameVersion {
	st := nameVersion{name: name, version: version}
	if version != nil {
		origin := version.Version.Origin()
		if k := s.Get(NotePath(Author{Node: origin.Node, Stamp: origin.Stamp})); k != nil && k.To == name {
			st.choice = k.GivesWayTo
		}
	}
	for _, k := range slices.Concat(s.latest(bySource, name), s.latest(withdrawnBySource, name)) {
		if k.Kind == Whole && k.overtaken() && k.SeenBy(version) && (st.freed == nil || CompareNotes(k, st.freed) > 0) {
			st.freed = k
		}
	}
	return st
}

// beganWith reports whether the move k has brought the file or directory to that name.
func (st nameVersion) beganWith(k *MoveNote) bool {
	return k.To == st.name && k.SeenBy(st.version) && (st.freed == nil || CompareNotes(st.freed, k) < 0)
}

// sawDirectory reports whether st has seen the directory of another stay at its name. A node that gives way gives its
// directory a new version, but it is the one that the winning move has brought there.
func (st nameVersion) sawDirectory(other nameVersion) bool {
	if sawContent(st.version, other.version) {
		return true
	}
	c := other.choice
	return c.Stamp != 0 && (c == st.choice || st.version.Version.Vector.Of(c.Node) >= c.Stamp)
}

// A moveRecord is a move, with what it has moved.
type moveRecord struct {
	*MoveNote
	source nameVersion
}

// movesSameAs reports whether two moves have moved one file or directory: one after the other, or from one name.
func (a moveRecord) movesSameAs(b moveRecord, isDir bool) bool {
	if CompareNotes(a.MoveNote, b.MoveNote) > 0 {
		a, b = b, a
	}
	if a.source.beganWith(b.MoveNote) || b.source.beganWith(a.MoveNote) {
		return true
	}
	return a.From == b.From && !a.SeenBy(b.source.version) && haveOneSource(a, b, isDir)
}

// movesOfSame returns those of some notes that have moved what the first one has moved, beginning with that.
func (s *MoveNotes) movesOfSame(notes []*MoveNote, isDir bool) (same []moveRecord) {
	for _, k := range notes {
		same = append(same, moveRecord{k, s.stayOf(k.From, k.versionAt(k.From))})
	}
	count := 1
	for i := 0; i < count; i++ {
		for j := count; j < len(same); j++ {
			if same[i].movesSameAs(same[j], isDir) {
				same[count], same[j] = same[j], same[count]
				count++
			}
		}
	}
	return same[:count]
}

// MoveSame reports whether two moves have moved one file or directory.
func (s *MoveNotes) MoveSame(a, b *MoveNote, isDir bool) bool {
	return slices.ContainsFunc(s.movesOfSame(s.Nearby(a), isDir), func(k moveRecord) bool { return k.Path == b.Path })
}

// competingMove returns the move by which the follower has what n has moved, if the author of n had not seen that.
// Otherwise it returns nil.
func (f Follower) competingMove(n *MoveNote) (competing *MoveNote) {
	nearby := f.Notes.Nearby(n)
	isUnseen := func(k *MoveNote) bool { return k.By.Node != n.By.Node && !k.In(n.Seen) }
	if n.Exact || !slices.ContainsFunc(nearby, isUnseen) {
		return nil
	}
	var inEffect []*MoveNote
	for _, isDir := range [...]bool{true, false} {
		isHere := func(k *MoveNote) bool {
			e := f.Tree.Get(k.To)
			return k != n && e.Live() && e.IsDir() == isDir && f.Notes.stayOf(k.To, e).beganWith(k)
		}
		if !slices.ContainsFunc(nearby, isHere) {
			continue
		}
		for _, k := range f.Notes.movesOfSame(nearby, isDir) {
			if isHere(k.MoveNote) {
				inEffect = append(inEffect, k.MoveNote)
			}
		}
	}
	if len(inEffect) == 0 {
		return nil
	}
	// A name of a lower rank is a copy from a peer that has yet to give way.
	best, source := slices.MaxFunc(inEffect, compareRanks), n.versionAt(n.From)
	for _, k := range inEffect {
		if k.To == best.To && isUnseen(k) && (k.To != n.From || !k.SeenBy(source)) {
			return best
		}
	}
	return nil
}

// haveOneSource reports whether two moves from one name have moved the same file or directory. Two users may each have
// made a "New Folder", and named it.
func haveOneSource(k, n moveRecord, isDir bool) bool {
	a, b := k.source, n.source
	switch {
	case k.Exact, n.Exact, n.movesSuccessorOf(k.MoveNote):
		return false
	case isDir:
		return a.sawDirectory(b) && b.sawDirectory(a)
	}
	return mayBeOneFile(a.version, b.version) // each may have edited it
}

// movesSuccessorOf reports whether n may have moved what has taken the old name of k, an earlier move from that name.
func (n *MoveNote) movesSuccessorOf(k *MoveNote) bool {
	return k.overtaken() && (n.Exact || k.SeenBy(n.versionAt(n.From)))
}
