package dryrun

import (
	"cmp"
	"slices"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file lets each side repeat the other's moves before any versions are exchanged. reconcile.Follow decides.

const bothRenamedText = "both sides have renamed it; the rename that the sync finds later wins"

// A follower is a side while it takes the notes of its peer. Its tree has the entries of the rows.
type follower struct {
	reconcile.Follower
	*side
	p *pass

	carried []reconcile.NewPath // its own changes that have followed, at their old names
}

func (p *pass) followMoves() {
	if p.byPath[reconcile.NotesDir] == nil || !p.sides[0].Node.Moves || !p.sides[1].Node.Moves {
		return
	}
	followers := [2]*follower{p.newFollower(p.sides[0]), p.newFollower(p.sides[1])}
	notes := [2][]*reconcile.MoveNote{followers[0].Notes.Sorted(), followers[1].Notes.Sorted()}
	for _, f := range followers {
		for _, n := range notes[f.peer.index] {
			if f.Mode != modeSend && f.Notes.Get(n.Path) == nil {
				f.noteCompetingMoves(n)
				f.followSelection(n)
				f.follow(n)
				f.Notes.Put(n)
			}
		}
		f.retireCarried()
	}
	slices.SortFunc(p.rows, func(a, b *row) int { return ComparePaths(a.path, b.path) })
}

func (p *pass) newFollower(s *side) *follower {
	tree := new(merkle.Tree)
	for _, r := range p.rows {
		if e := r.at[s.index].Entry; e != nil {
			tree.Put(r.path, e)
		}
	}
	return &follower{side: s, p: p, Self: s.Node.ID, Tree: tree, Notes: reconcile.NotesOf(tree), Seen: s.views.Seen}
}

func (f *follower) follow(n *reconcile.MoveNote) {
	plan := reconcile.Follow(n, f.Follower)
	if plan.Verdict == reconcile.MergeInParts || !f.mayRename(plan.From, n.To) {
		return
	}
	for _, dir := range plan.Parents {
		e := reconcile.Merge(dir.Path, f.Tree.Get(dir.Path), dir.Entry).Entry
		if !f.p.put(f.p.row(dir.Path), f.side, e) {
			return
		}
		f.Tree.Put(dir.Path, e)
	}
	if parent := f.p.row(n.To).parent; parent != nil && !isDir(parent.at[f.index].Found) {
		return
	}
	if plan.Verdict == reconcile.GiveWay {
		n = reconcile.ExactNote(plan.From, n.To, f.nextAuthor())
	}
	f.rename(n)
}

// noteCompetingMoves marks the names of a move and of this side's own move of the same path, if the pass has yet to
// stamp both.
func (f *follower) noteCompetingMoves(n *reconcile.MoveNote) {
	isNew := func(n *reconcile.MoveNote, s *side) bool { return f.p.row(n.Path).at[s.index].Edited }
	for _, own := range f.Notes.From(n.From) {
		if own.To != n.To && isNew(own, f.side) && isNew(n, f.peer) {
			f.p.row(own.To).unknown, f.p.row(n.To).unknown = bothRenamedText, bothRenamedText
		}
	}
}

// nextAuthor returns the node with a stamp that nothing else has.
func (f *follower) nextAuthor() reconcile.Author {
	by := f.author()
	f.Node.Stamp++
	return by
}

// mayRename reports whether the disk allows a rename, and no hold or ignore rule sets a part of it apart.
func (f *follower) mayRename(from, to string) bool {
	source, target := f.p.row(from), f.p.byPath[to]
	if target == nil { // both sides have one file there
		return false
	}
	if source.at[f.index].Found == nil || target.at[f.index].Found != nil || target.at[f.index].Held != "" {
		return false
	}
	return !slices.ContainsFunc(source.subtree(nil), func(r *row) bool {
		me := &r.at[f.index]
		dir := isDir(cmp.Or(me.Found, attributesOf(me.Entry)))
		rule, ignored := f.rules.Match(r.path, dir)
		ignoredThere := f.rules.Ignored(to+r.path[len(from):], dir)
		if me.Entry.Live() {
			changesState := f.selection.LeavesOut(r.path, dir) != f.selection.LeavesOut(to+r.path[len(from):], dir)
			arrivesWhole := me.Found != nil && f.selection.LeavesOut(r.path, dir)
			return r.keeps || me.Held != "" || ignored || ignoredThere || changesState && !arrivesWhole
		}
		exposed := me.Found != nil && ignored && !ignoredThere && !folder.Below(from)(rule.Source)
		return me.Held != "" || exposed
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

// rename moves the places of a subtree, and gives both names their versions.
func (f *follower) rename(n *reconcile.MoveNote) {
	f.p.renamed = append(f.p.renamed, Change{Path: n.From, To: n.To, Dir: f.Tree.Get(n.From).IsDir(), Action: renames[f.index]})
	carrier := f.Carrier(n)
	for _, r := range f.p.row(n.From).subtree(nil) {
		target, carried := f.p.row(n.NewName(r.path)), carrier.Carry(r.path)
		was, stood := r.at[f.index], target.at[f.index].Entry
		if carried.Unseen && was.Entry.Live() && was.Entry.Version.Author == f.Self {
			f.carried = append(f.carried, reconcile.NewPath{Path: r.path, Entry: was.Entry})
		}
		f.setPlace(target, was, cmp.Or(carried.New, stood))
		f.setPlace(r, folderPath{}, cmp.Or(carried.Old, was.Entry))
	}
	for _, dir := range []string{n.From, n.To} {
		f.rules.Forget(dir)
		f.first.Forget(dir)
	}
}

func (f *follower) setPlace(r *row, me folderPath, e *merkle.Entry) {
	me.Path, me.Entry = r.path, e
	if r.at[f.index] = me; e != nil {
		f.Tree.Put(r.path, e)
	}
}

// retireCarried deletes the carried changes at their old names: see reconcile.SubtreeMover.
func (f *follower) retireCarried() {
	by := f.nextAuthor()
	for _, old := range f.carried {
		if me := &f.p.row(old.Path).at[f.index]; !me.Entry.Live() {
			me.Entry = reconcile.Keep(me.Entry, old.Entry, by)
		}
	}
}
