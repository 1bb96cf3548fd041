package store

import (
	"context"
	"slices"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// followMoves shows the head as its writer will have it after the moves that it has not heard of. So an edit in the
// head reaches the new name of its file. restore undoes that.
func (p *play) followMoves() {
	mirror := &p.s.mirror
	notes := slices.DeleteFunc(reconcile.NotesOf(mirror).Sorted(), func(n *reconcile.Note) bool {
		reused := n.Entry.Version.Stamp != n.By.Stamp // a user has given the old name to something else
		split := !reused && mirror.Get(n.From).Live() && mirror.Get(n.To).Live()
		return split || n.In(seen(p.head))
	})
	if len(notes) == 0 {
		return
	}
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
			p.tree.Put(path, mirror.Get(path))
		} else if p.isExpired(path, e) {
			p.tree.Remove(path)
		}
	}
	if misfits := p.hide(p.isMisfit); len(misfits) > 0 {
		p.withheld = misfits[0]
	}
}

// announceNotes announces the notes that the replica lacks. They have to precede the comparison.
func (c *conversation) announceNotes(ctx context.Context) error {
	var list []syncproto.Announcement
	for _, n := range reconcile.NotesOf(c.tree).Sorted() {
		if !c.s.supersedes(n.Path, n.Entry) {
			a := c.announcement(n.Path, n.Entry)
			a.Vacated = n.Vacated(c.tree)
			list = append(list, a)
		}
	}
	return sendAll(ctx, c.conn, list)
}
