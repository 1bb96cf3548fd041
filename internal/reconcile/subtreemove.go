package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A SubtreeMover derives the versions of a subtree under its new name.
//
// It takes no new stamp. So all followers derive the same from the same version, a later edit stays later than an
// earlier one that another follower has carried, and the reader of a store gets what the writer will make.
//
// The price is that any version at the new name with a later stamp of the edit's author seems to have seen the edit.
// So the tombstone at the old name does not cover it, and an author that does not follow keeps it there. An author
// that follows calls Restamp, unless a peer has carried the edit, and then covers it at the old name.
type SubtreeMover struct {
	Follower
	note       *MoveNote
	equal      bool // the source is as the mover had it
	recent     map[pathKey]*merkle.Entry
	recentLive int
	floor      merkle.Entry // stands for the mover's version of each other path

	unseenMoves map[merkle.NodeID]*MoveNote // see firstUnseenBy; nil: not needed yet
}

// Carrier returns the carrier for a move. Call it before the tree changes.
func (f Follower) Carrier(n *MoveNote) *SubtreeMover {
	c := &SubtreeMover{Follower: f, note: n, equal: n.State.IsZero() || f.Tree.State(n.From) == n.State}
	if c.equal {
		return c
	}
	c.floor.Version.Vector, c.recent = n.Floor, make(map[pathKey]*merkle.Entry)
	for _, r := range n.recent {
		for key := range slices.Chunk(r.paths, len(pathKey{})) {
			if c.recent[pathKey(key)] = r.entry; r.entry.Live() {
				c.recentLive++
			}
		}
	}
	return c
}

// moversVersion returns the version that the mover had at a path, where the follower has v.
func (c *SubtreeMover) moversVersion(path string, v *merkle.Entry) *merkle.Entry {
	if c.equal {
		return v
	}
	if m := c.recent[keyOf(path[len(c.note.From):])]; m != nil {
		return m
	}
	return &c.floor
}

// relate returns the relation of the follower's version v to the mover's.
func (c *SubtreeMover) relate(v, m *merkle.Entry) merkle.Order {
	order := v.Version.Vector.Compare(m.Version.Vector)
	switch {
	case m != &c.floor && order == merkle.After && Missed(v, m):
		return merkle.Concurrent
	case m != &c.floor:
		return order
	case order == merkle.Same, order == merkle.Before:
		return merkle.Same
	case missesOneBelow(v, c.note.Floor):
		return merkle.Concurrent
	}
	return merkle.After
}

// missesOneBelow reports whether v was written without the content of the version before it, which floor covers.
func missesOneBelow(v *merkle.Entry, floor merkle.Vector) bool {
	return v.Version.Uncertainty != nil && slices.ContainsFunc(v.Version.Uncertainty.Gaps, func(g merkle.Gap) bool {
		return g.After == g.Last-1 && g.Last <= floor.Of(g.Node)
	})
}

// Carried is what becomes of one path. A nil entry leaves its name as it is.
type Carried struct {
	New, Old *merkle.Entry // at the new name, and at the old one

	// Source is the version from which the mover has derived Old, or nil. If Moved is set, that goes for New too.
	// These get the gaps that they have got there.
	Source *merkle.Entry
	Moved  bool

	Unseen bool // New is a change that the mover had not seen
}

// IsExact reports whether the source is as the mover had it.
func (c *SubtreeMover) IsExact() bool { return c.equal }

// Carry returns the versions for a path at or below the source.
func (c *SubtreeMover) Carry(path string) Carried {
	n, v := c.note, c.Tree.Get(path)
	if v == nil {
		return Carried{}
	}
	m, stood := c.moversVersion(path, v), c.Tree.Get(n.NewName(path))
	relation := c.relate(v, m)
	if !v.Live() {
		return c.carryDeletion(relation, v, stood)
	}
	if relation == merkle.Same {
		return Carried{New: Moved(v, stood, n.By), Old: Publish(v, nil, n.By), Source: v, Moved: true}
	}
	out := Carried{Old: m, Unseen: relation != merkle.Before}
	if m == &c.floor {
		out.Old = tombstoneAfter(v.Version.Vector.Meet(n.Floor), n.By)
	} else if m.Live() {
		out.Old, out.Source = Publish(m, nil, n.By), m
	}
	version := v.Version
	if origin := version.Content; origin.Stamp != 0 && m.Version.Vector.Of(origin.Node) < origin.Stamp {
		version.Content = merkle.Component{} // that stamp belongs to the old name
	}
	switch relation {
	case merkle.Before:
		out.New = standIn(v)
		if c.isLeftByMover(stood, m) { // the mover's deletion of the file may be that same tombstone
			return out
		}
	case merkle.After:
		out.New = c.withCrossingGap(v.WithVersion(c.afterMove(version)), v, stood)
	default:
		out.New = v.WithVersion(version)
	}
	if out.Unseen {
		out.New = c.withFollowersGaps(out.New, stood)
	}
	out.New = replacing(out.New, stood)
	return out
}

// isLeftByMover reports whether stood, which may be nil, is the tombstone of an earlier move by the same node, and
// the follower still lacks changes from before that. The mover's version of the path covers it, and is yet to arrive.
// After a rename back, stood may also be m, the mover's deletion.
func (c *SubtreeMover) isLeftByMover(stood, m *merkle.Entry) bool {
	if stood != nil && !m.Live() && stood.Version.Vector.Equal(m.Version.Vector) {
		return true
	}
	if stood == nil || stood.Version.Author != c.note.By.Node {
		return false
	}
	k := c.Notes.Get(NotePath(Author{Node: stood.Version.Author, Stamp: stood.Version.Stamp}))
	return k != nil && !k.In(c.Seen)
}

// Bases returns the earlier versions of a path that a merge may start from, as they are at the new name.
func (c *SubtreeMover) Bases(path string, before []*merkle.Entry) []*merkle.Entry {
	carried := slices.DeleteFunc(slices.Clone(before), isJoint)
	for i, base := range carried {
		if relation := c.relate(base, c.moversVersion(path, base)); relation == merkle.Same || relation == merkle.After {
			carried[i] = base.WithVersion(c.afterMove(base.Version))
		}
	}
	return carried
}

// carryDeletion is Carry for a tombstone. The mover's go along too: they delete what a follower still had.
func (c *SubtreeMover) carryDeletion(relation merkle.Order, v, stood *merkle.Entry) Carried {
	switch {
	case c.cameEarly(v): // it may be one half of another move
	case stood.Live(), c.note.SeenBy(v):
	case relation == merkle.Same:
		return Carried{New: deletionOver(v, stood)}
	case relation == merkle.After:
		return Carried{New: deletionOver(v.WithVersion(c.afterMove(v.Version)), stood), Unseen: true}
	}
	return Carried{}
}

// deletionOver merges a carried tombstone with stood, the one at its new name, which may be nil. Its gaps are about the
// old name, so they must not cover what stood has seen.
func deletionOver(e, stood *merkle.Entry) *merkle.Entry {
	if stood != nil && e.Version.Uncertainty != nil {
		certain := e.Version
		certain.Uncertainty = nil
		e = WithUncertainty(e.WithVersion(certain), joinUncertainties(stood.Version, e.Version))
	}
	return Merge("", stood, e).Entry
}

// cameEarly reports whether v is by a third node, and the follower may lack earlier changes of that node.
func (c *SubtreeMover) cameEarly(v *merkle.Entry) bool {
	author := v.Version.Author
	return author != c.Self && author != c.note.By.Node && c.Seen.Of(author) < v.Version.Stamp
}

// afterMove returns v as if it had been made at the new name.
func (c *SubtreeMover) afterMove(v merkle.Version) merkle.Version {
	by := c.note.By
	if v.Vector = v.Vector.With(by.Node, by.Stamp); v.Content.Stamp != 0 {
		v.Content = merkle.Component{Node: by.Node, Stamp: by.Stamp}
	}
	return v
}

// Restamp returns a carried version as a new one of its author.
func Restamp(e *merkle.Entry, by Author) *merkle.Entry {
	v := e.Version
	v.Vector, v.Author, v.Stamp = v.Vector.With(by.Node, by.Stamp), by.Node, by.Stamp
	return e.WithVersion(v)
}

// replacing returns e so that it has seen stood, which may be nil.
func replacing(e, stood *merkle.Entry) *merkle.Entry {
	if stood == nil {
		return e
	}
	v := e.Version
	v.Vector = v.Vector.Join(stood.Version.Vector)
	return e.WithVersion(v)
}

// standIn marks an outdated version, which keeps its place until the mover's arrives. The gaps of that are about the
// new name, and may include its stamp. The mark is a gap for its own content, which no other version has.
func standIn(v *merkle.Entry) *merkle.Entry {
	if isStandIn(v) {
		return v
	}
	origin := v.Version.Origin()
	return WithUncertainty(v, merkle.Uncertainty{Gaps: []merkle.Gap{{Node: origin.Node, After: origin.Stamp - 1, Last: origin.Stamp}}})
}

func isStandIn(e *merkle.Entry) bool {
	origin, d := e.Version.Origin(), e.Version.Uncertainty
	return d != nil && slices.Contains(d.Gaps, merkle.Gap{Node: origin.Node, After: origin.Stamp - 1, Last: origin.Stamp})
}

func (c *SubtreeMover) carryAll(put func(path string, e *merkle.Entry)) {
	var paths []string
	for path := range subtree(c.Tree, c.note.From) {
		paths = append(paths, path)
	}
	for _, path := range paths {
		carried := c.Carry(path)
		if carried.New != nil {
			put(c.note.NewName(path), carried.New)
		}
		if carried.Old != nil {
			put(path, carried.Old)
		}
	}
}
