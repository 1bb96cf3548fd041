package dryrun

import (
	"cmp"
	"slices"

	"resonate/internal/engine/peers/moves"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file lists the renames that reconcile.Follow makes a side repeat. The other changes are then predicted under the
// new names. A rename is unknown if it meets another one, a held change, or a rule that treats its names differently.

func (p *pass) followMoves() {
	if p.byPath[reconcile.NotesDir] == nil || !p.sides[0].Node.Moves || !p.sides[1].Node.Moves {
		return
	}
	followers := [2]reconcile.Follower{p.follower(p.sides[0]), p.follower(p.sides[1])}
	var news [2][]*reconcile.MoveNote
	for i, f := range followers {
		news[i] = slices.DeleteFunc(slices.Clone(followers[1-i].Notes.Sorted()), func(n *reconcile.MoveNote) bool {
			return n.Kind != reconcile.Whole || f.Notes.Get(n.Path) != nil
		})
	}
	meets := p.meetings(slices.Concat(news[:]...))
	for i, s := range p.sides {
		for _, n := range news[i] {
			from, to := p.row(n.From).subtree(nil), p.row(n.To).subtree(nil)
			concerns := func(r *row) bool { return r.at[i].Entry != nil || r.unknown != "" }
			if s.Mode == modeSend || !slices.ContainsFunc(from, concerns) {
				continue
			}
			plan := reconcile.Follow(n, followers[i])
			rewritten, known := from[0].at[i].isRewritten()
			selected := !s.selection.Names(n.From) && !s.peer.isInGoneSelection(from[0])
			switch alone := selected && !meets(n.From) && !meets(n.To); {
			case alone && (plan.Verdict == reconcile.MergeInParts && !plan.Loses || rewritten):
			case alone && plan.Verdict == reconcile.Rename && known && s.isPlainRename(n, plan, from):
				p.rename(s, n, followers[i].Carrier(n), from)
			default:
				// Of two competing moves the later one wins, and only the pass gives them their stamps.
				for _, k := range followers[i].Notes.Nearby(n) {
					if k.By.Node != n.By.Node && !k.In(n.Seen) {
						to = p.row(k.To).subtree(to)
					}
				}
				for _, r := range slices.Concat(from, to) {
					r.markUnknown(byRename)
				}
			}
		}
	}
	slices.SortFunc(p.rows, func(a, b *row) int { return ComparePaths(a.path, b.path) })
}

// isRewritten reports whether the scan has found another file in the place of the synced one, so that a rename does not
// take it along. known is false if the texts that would show this are not at hand.
func (it *Item) isRewritten() (rewritten, known bool) {
	if !it.Edited || it.Held != "" || len(it.Bases) == 0 || !it.Entry.Live() || it.Entry.Kind != merkle.File {
		return false, true
	}
	synced := it.Bases[len(it.Bases)-1]
	if synced.Size == 0 || synced.Content == it.Entry.Content {
		return false, true
	}
	before, after := it.text(synced), it.text(it.Entry)
	known = before != nil && after != nil
	return known && !moves.KeepsHalfOfText(before, after), known
}

func (p *pass) follower(s *side) reconcile.Follower {
	tree := new(merkle.Tree)
	for _, r := range p.rows {
		if e := r.at[s.index].Entry; e != nil {
			tree.Put(r.path, e)
		}
	}
	return reconcile.Follower{Self: s.Node.ID, Tree: tree, Notes: reconcile.NotesOf(tree), Seen: s.views.Seen}
}

// meetings returns a function that reports whether a name of one of the moves is at, above or below that of another.
func (p *pass) meetings(notes []*reconcile.MoveNote) func(name string) bool {
	at, atOrBelow := make(map[*row]bool), make(map[*row]int)
	for _, n := range notes {
		for _, r := range []*row{p.row(n.From), p.row(n.To)} {
			for at[r] = true; r != nil; r = r.parent {
				atOrBelow[r]++
			}
		}
	}
	return func(name string) bool {
		for dir := p.row(name).parent; dir != nil; dir = dir.parent {
			if at[dir] {
				return true
			}
		}
		return atOrBelow[p.row(name)] > 1
	}
}

// isPlainRename reports whether nothing at the two names of a move, or above the new one, gets special treatment. from
// has the rows of the old name.
func (s *side) isPlainRename(n *reconcile.MoveNote, plan reconcile.MovePlan, from []*row) bool {
	// If both sides have edited a renamed file, only the pass finds out whether it is still the same file.
	target := &s.byPath[n.To].at[s.peer.index]
	if target.Entry == nil || target.Edited && isFile(target.Found) && plan.Changed {
		return false
	}
	for dir := s.byPath[n.To]; dir != nil; dir = dir.parent {
		me := &dir.at[s.index]
		isTaken := me.Found != nil && (dir.path == n.To || !me.Entry.IsDir())
		if isTaken || me.Held != "" || me.Problem != "" || dir.unknown != "" {
			return false
		}
	}
	return from[0].at[s.index].Found != nil && !slices.ContainsFunc(from, func(r *row) bool {
		me, other := &r.at[s.index], &r.at[s.peer.index]
		dir := isDir(cmp.Or(me.Found, attributesOf(me.Entry)))
		excluded := func(path string) bool { return s.rules.Ignored(path, dir) || s.selection.LeavesOut(path, dir) }
		setApart := excluded(r.path) != excluded(n.NewName(r.path)) || excluded(r.path) && me.Entry.Live()
		return setApart || r.keeps || me.Held != "" || other.Entry.Live()
	})
}

// subtree appends r and the rows below it to list.
func (r *row) subtree(list []*row) []*row {
	list = append(list, r)
	for _, child := range r.children {
		list = child.subtree(list)
	}
	return list
}

// rename gives the paths of s their new names, and the versions that they get there.
func (p *pass) rename(s *side, n *reconcile.MoveNote, carrier *reconcile.SubtreeMover, from []*row) {
	dir := isDir(from[0].at[s.index].Found)
	p.renamed = append(p.renamed, Change{Path: n.From, To: n.To, Dir: dir, Action: renames[s.index]})
	for _, r := range from {
		target, moved := p.row(n.NewName(r.path)), r.at[s.index]
		moved.Entry = cmp.Or(carrier.Carry(r.path).New, target.at[s.index].Entry)
		theirs := target.at[s.peer.index].Entry
		if theirs.Live() && moved.Entry.Live() && theirs.Version.Vector.Equal(moved.Entry.Version.Vector) {
			moved.Entry = theirs // a follower derives the mover's gaps too
		}
		target.at[s.index], r.at[s.index] = moved, folderPath{Entry: r.at[s.peer.index].Entry}
	}
	s.rules.Forget(n.From)
	s.rules.Forget(n.To)
}
