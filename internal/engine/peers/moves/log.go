package moves

import (
	"slices"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file uses this node's own notes as a log of the renames that a member may not have seen yet. It also writes the
// plain notes, which record a rename that no node is to repeat.

// AddPlain writes a note that only records a rename, and that no node repeats: see reconcile.PlainNote.
func (k *Manager) AddPlain(kind reconcile.NoteKind, from, to string, by reconcile.Author) {
	if n := reconcile.PlainNote(kind, from, to, by); n != nil && folder.Allowed(from) == nil && folder.Allowed(to) == nil {
		k.Add(n)
		k.Catalog.Stamped(by)
	}
}

// Record writes a note that only records a rename, and that no node repeats. It uses a new stamp, and takes no lock.
func (k *Manager) Record(kind reconcile.NoteKind, from, to string) error {
	stamp, err := k.Catalog.Stamps.Next()
	if err == nil {
		k.AddPlain(kind, from, to, reconcile.Author{Node: k.Self, Stamp: stamp})
	}
	return err
}

// InParts records a rename that is published as deletions and creations, unless the note of a directory above it
// already covers it.
func (k *Manager) InParts(from, to string) {
	for n := range k.Notes.FromAbove(from) {
		if n.Kind == reconcile.InParts && n.By.Node == k.Self && n.NewName(from) == to && !n.SeenBy(k.Catalog.Tree.Get(from)) {
			return
		}
	}
	if err := k.Record(reconcile.InParts, from, to); err != nil {
		k.Log.Debug("a move leaves no note", "from", from, "to", to, "cause", err)
	}
}

// KeepBoth records that the user keeps both the old and the new name of s, a rename that has left files under both.
// That settles the matter on all nodes.
func (k *Manager) KeepBoth(s reconcile.Split) error {
	if err := k.Record(reconcile.KeptBoth, s.Old, s.New); err != nil {
		return err
	}
	// The split's note is withdrawn as well, because another node's clock may have given it a later stamp than the new
	// one.
	if n := k.Notes.Get(s.Notes[1]); n != nil && !n.Withdrawn() {
		k.Add(n.Withdraw(merkle.Version{Author: k.Self, Stamp: k.Catalog.Stamps.Last()}))
	}
	return k.Catalog.WriteAhead()
}

// Own returns the notes of this node's renames, withdrawn or not, the oldest first.
func (k *Manager) Own() []*reconcile.MoveNote { return k.ownUnseen(nil) }

// ownUnseen returns the notes of this node's renames that the vector seen does not cover, withdrawn or not, the oldest
// first.
func (k *Manager) ownUnseen(seen merkle.Vector) []*reconcile.MoveNote {
	return slices.DeleteFunc(k.Notes.Unseen(&k.Catalog.Tree, seen), func(n *reconcile.MoveNote) bool {
		return n.By.Node != k.Self || n.Kind == reconcile.KeptBoth || n.Kind == reconcile.Over
	})
}

// unseenRenames is the cache of FormerNames. If it is valid, notes includes all renames of this node with a later stamp
// than after.
type unseenRenames struct {
	valid bool
	after merkle.Stamp
	notes []*reconcile.MoveNote
}

// FormerNames returns path, followed by the earlier names under which connected peers may still know that file, from
// the newest to the oldest.
func (k *Manager) FormerNames(path string) []string {
	seenByAll := k.Catalog.Stamps.Last()
	for _, p := range k.Sessions.Peers() {
		seenByAll = min(seenByAll, p.Seen.Of(k.Self))
	}
	if !k.unseen.valid || seenByAll < k.unseen.after {
		others := slices.DeleteFunc(slices.Clone(k.Catalog.Seen()), func(c merkle.Component) bool { return c.Node == k.Self })
		k.unseen = unseenRenames{true, seenByAll, k.ownUnseen(others.With(k.Self, seenByAll))}
	}
	names := []string{path}
	for _, n := range slices.Backward(k.unseen.notes) {
		if n.By.Stamp <= seenByAll {
			break
		}
		if folder.Below(n.To)(path) {
			path = n.From + path[len(n.To):]
			names = append(names, path)
		}
	}
	return names
}
