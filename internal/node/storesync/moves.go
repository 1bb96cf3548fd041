package storesync

import (
	"context"
	"maps"
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// A head may have been written before its writer heard of a rename that the replica knows. A connected peer would
// follow the rename first, but a head cannot. So this file applies such renames to the head's tree for the time of a
// play (replay.go).

// followMoves applies to the played tree the moves that the head's writer has not heard of, as that writer will later.
// So an edit in the head reaches the new name of its file. It returns differing with the changed paths added. restore
// undoes the moves.
func (p *replay) followMoves(differing []string) []string {
	lacksNote := func(path string) bool {
		return reconcile.IsNotePath(path) && p.s.mirror.Kind(path) != 0 && p.differsAt(path)
	}
	// Only a rename, or an earlier version that is shown instead of a missing one, can put a journal beside a database
	// that it does not belong to.
	if p.missing == 0 && !slices.ContainsFunc(differing, lacksNote) {
		return differing
	}
	notes := p.unheardNotes()
	if len(notes) == 0 {
		return differing
	}
	p.carry(notes)
	differing = slices.AppendSeq(differing, maps.Keys(p.unmoved))
	if mismatched := p.matching(differing, p.isMismatchedJournal); len(mismatched) > 0 {
		p.hide(mismatched)
		p.withheld = mismatched[0]
	}
	return differing
}

// unheardNotes returns the renames in the replica's tree that the head's writer has not seen, and will repeat once it
// hears of them.
func (p *replay) unheardNotes() []*reconcile.MoveNote {
	mirror := &p.s.mirror
	return slices.DeleteFunc(reconcile.NotesOf(mirror).Sorted(), func(n *reconcile.MoveNote) bool {
		reused := n.Entry.Version.Stamp != n.By.Stamp // a user has given the old name to something else
		split := !reused && mirror.Get(n.From).Live() && mirror.Get(n.To).Live()
		return split || n.In(seen(p.head))
	})
}

// carry applies the renames in notes to the played tree, and saves the entries that it replaces in p.unmoved.
func (p *replay) carry(notes []*reconcile.MoveNote) {
	p.unmoved = make(map[string]*merkle.Entry)
	writer := reconcile.Follower{Self: p.head.Name.Node, Tree: p.tree, Notes: reconcile.NotesOf(p.tree), Seen: seen(p.head)}
	reconcile.FollowAll(notes, writer, func(path string, e *merkle.Entry) {
		if _, noted := p.unmoved[path]; !noted {
			p.unmoved[path] = p.tree.Get(path)
		}
		p.tree.Put(path, e)
	})
	for path := range p.unmoved { // the replica need not ask for what it has
		if e := p.tree.Get(path); p.s.supersedes(path, e) {
			p.tree.Put(path, p.s.mirror.Get(path))
		} else if p.isExpired(path, e) {
			p.tree.Remove(path)
		}
	}
}

// newNotes returns the renames that the played tree records and the replica lacks, sorted. It looks only at the paths
// in differing.
func (p *replay) newNotes(differing []string) (notes []*reconcile.MoveNote) {
	for _, path := range differing {
		if !reconcile.IsNotePath(path) {
			continue
		}
		if n := reconcile.ParseNote(path, p.tree.Get(path)); n != nil && !p.s.supersedes(path, n.Entry) {
			notes = append(notes, n)
		}
	}
	slices.SortFunc(notes, reconcile.CompareNotes)
	return slices.CompactFunc(notes, func(a, b *reconcile.MoveNote) bool { return a.Path == b.Path })
}

// announceNotes announces the head's renames that the replica lacks. They have to precede the comparison of the trees.
func (c *controlStream) announceNotes(ctx context.Context) error {
	var list []syncproto.Announcement
	for _, n := range c.notes {
		a := c.announcement(n.Path, n.Entry)
		a.Vacated = n.Vacated(c.tree)
		list = append(list, a)
	}
	return sendAll(ctx, c.conn, list)
}
