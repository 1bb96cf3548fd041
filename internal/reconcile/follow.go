package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A Follower is a node, or the head that it has left in a store, when it hears of a move.
type Follower struct {
	Self  merkle.NodeID
	Tree  *merkle.Tree
	Notes *MoveNotes    // those in Tree
	Seen  merkle.Vector // Tree includes all changes up to here
}

// A MoveVerdict says what a follower does about a note.
type MoveVerdict uint8

// The verdicts.
const (
	// MergeInParts leaves the old and the new names to Merge, which keeps what either side has changed.
	MergeInParts MoveVerdict = iota
	// Rename renames the source. Carry gives the versions.
	Rename
	// GiveWay renames the target of a competing move, as a new move: see moveconflict.go.
	GiveWay
)

// A MovePlan is the result of Follow.
type MovePlan struct {
	Verdict MoveVerdict
	Cause   string    // of MergeInParts, for the log
	From    string    // what is renamed to the note's target
	Parents []NewPath // the directories that have to be created first, the outermost first

	Loses bool          // of MergeInParts: those who have made the move are to give way
	First merkle.NodeID // of GiveWay: the author of the competing move, whose giving way others can follow

	Changed  bool // the source has changes that the mover had not seen
	Complete bool // it has all that the mover had
}

// A NewPath is a path with the version that it is to get.
type NewPath struct {
	Path  string
	Entry *merkle.Entry
}

// Follow decides whether a follower repeats a move whose note it does not have yet. It does so once, before it merges
// any entry of the two names. Merge is the same with and without notes, so nodes converge whatever each one decides.
func Follow(n *MoveNote, f Follower) MovePlan {
	source, target := f.Tree.Get(n.From), f.Tree.Get(n.To)
	parents, reachable := f.parentsFor(n)
	switch {
	case n.Kind != Whole, n.Withdrawn(), n.By.Node == f.Self, n.SeenBy(source), n.overtaken() && n.In(f.Seen):
		return MovePlan{}
	case target.Live(), f.Tree.HasLive(n.To), n.SeenBy(target):
		return MovePlan{Cause: "the new name is taken"}
	case !reachable:
		return MovePlan{Cause: "the directory of the new name is gone"}
	}
	switch competing := f.competingMove(n); {
	case competing != nil && compareRanks(competing, n) > 0:
		return MovePlan{Loses: true}
	case competing != nil && !isBelow(n.To, competing.To):
		return MovePlan{Verdict: GiveWay, From: competing.To, Parents: parents, First: competing.By.Node}
	case !source.Live():
		return MovePlan{}
	}
	c := f.Carrier(n)
	switch {
	case c.equal:
	case n.Exact, !f.Seen.Covers(n.Floor):
		return MovePlan{Cause: "the note does not tell what has changed"}
	case !c.isSameThing(source):
		return MovePlan{Cause: "the old name is something else here"}
	}
	plan := c.plan()
	if n.Edited && !plan.Changed { // nothing has to go along, and the new name is to appear with the new content
		return MovePlan{}
	}
	plan.Parents = parents
	return plan
}

// parentsFor returns the missing directories that lead to the target. ok is false if one was deleted or moved here.
func (f Follower) parentsFor(n *MoveNote) (missing []NewPath, ok bool) {
	for dir := range upwards(parentOf(n.To)) {
		mine := f.Tree.Get(dir)
		if mine.IsDir() {
			continue
		}
		i := slices.IndexFunc(n.parents, func(p parent) bool { return int(p.length) == len(dir) })
		if i < 0 || mine.Live() || !Merge(dir, mine, n.parents[i].entry).Entry.IsDir() {
			return nil, false
		}
		missing = append(missing, NewPath{dir, n.parents[i].entry})
	}
	slices.Reverse(missing)
	return missing, true
}

// isSameThing reports whether the source is the file or directory that was moved, and not another of that name.
func (c *SubtreeMover) isSameThing(source *merkle.Entry) bool {
	from := c.note.From
	moved := c.moversVersion(from, source)
	if sawOperation(moved, source) || source.IsDir() && c.Notes.stayOf(from, moved).sawDirectory(c.Notes.stayOf(from, source)) {
		return true
	}
	for _, k := range slices.AppendSeq(slices.Collect(c.Notes.FromAbove(c.note.From)), c.Notes.WithdrawnAbove(c.note.From)) {
		if k.overtaken() && k.SeenBy(source) && !k.SeenBy(moved) && c.Tree.Get(k.To).Live() { // the file that was moved is there now
			return false
		}
	}
	return mayBeOneFile(source, moved) && !source.IsDir()
}

// plan checks each version in the source.
func (c *SubtreeMover) plan() MovePlan {
	n, plan := c.note, MovePlan{Verdict: Rename, From: c.note.From, Complete: true}
	if c.equal && c.Tree.State(n.To) == n.TargetState { // this is the mover's own rename, however large
		return plan
	}
	lacking := c.recentLive
	for path, v := range subtree(c.Tree, n.From) {
		m := c.moversVersion(path, v)
		relation := c.relate(v, m)
		if cause := c.obstacle(path, relation, v, m, c.Tree.Get(n.NewName(path))); cause != "" {
			return MovePlan{Cause: path + " " + cause}
		}
		plan.Changed = plan.Changed || relation == merkle.After || relation == merkle.Concurrent
		switch {
		case relation == merkle.Before, relation == merkle.Concurrent:
			plan.Complete = false
		case m != &c.floor && m.Live():
			lacking--
		}
	}
	plan.Complete = plan.Complete && lacking <= 0
	return plan
}

// obstacle returns why the version v cannot be carried, or "". m is the mover's, and stood is at the new name.
func (c *SubtreeMover) obstacle(path string, relation merkle.Order, v, m, stood *merkle.Entry) string {
	n, unseen := c.note, relation == merkle.After || relation == merkle.Concurrent
	moved := m.Version.Vector.With(n.By.Node, n.By.Stamp)
	// A version that was carried there and back has stamps of the mover, which may have got it directly.
	looksSeen := unseen && !IsCopy(path, v) && moved.Covers(v.Version.Vector) && !sawOperation(m, v)
	switch {
	case !v.Live():
	case n.SeenBy(v), n.SeenBy(stood):
		return "was merged with a part of the move"
	case relation == merkle.Before && Missed(m, v), looksSeen:
		return "has a version that the mover has lost"
	case unseen && path == n.From && !v.IsDir() && c.cameEarly(v): // its author may have renamed the old file itself
		return "has arrived ahead of its author's other changes"
	case unseen && v.Version.Locked != 0 && n.By.Token == (merkle.Token{}):
		return "was changed under a lock"
	case relation == merkle.Same, stood == nil, relation == merkle.Before && c.isLeftByMover(stood, m):
	case relation == merkle.Before && !m.Live(): // the mover's deletion is yet to come
		if sawOperation(stood, m) {
			return "would pass for restored at its new name"
		}
	}
	return ""
}

// FollowAll makes in the follower's tree the moves whose notes it lacks, as its node will when it hears of them. put
// has to set an entry in that tree. It returns the notes that were followed. Giving way takes a new stamp, and is left
// to the node.
func FollowAll(notes []*MoveNote, f Follower, put func(path string, e *merkle.Entry)) (followed []*MoveNote) {
	for _, n := range notes {
		if f.Notes.Get(n.Path) != nil {
			continue
		}
		if plan := Follow(n, f); plan.Verdict == Rename {
			for _, p := range plan.Parents {
				put(p.Path, Merge(p.Path, f.Tree.Get(p.Path), p.Entry).Entry)
			}
			f.Carrier(n).carryAll(put)
			followed = append(followed, n)
		}
		f.Notes.Put(n)
	}
	return followed
}
