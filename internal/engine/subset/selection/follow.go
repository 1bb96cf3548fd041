package selection

import (
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file follows the renames of peers. The new name gets the marks of the old one before anything is downloaded.
// The old name loses them when it is gone.

// renameState is the state of the renames.
type renameState struct {
	moves    []rename // made here: see moves.go
	followed []peerRename
}

type rename struct{ from, to string }

// A peerRename is a peer's rename whose two names both have the marks.
type peerRename struct {
	rename
	by   reconcile.Author
	seen time.Time // since when the tree includes it
}

// partsTime is how long the old name may take to go after that, as when a rename is published in parts.
const partsTime = 10 * time.Minute

// RenamedByPeer is called with a peer's move or its note, before that is applied.
func (k *Manager) RenamedByPeer(from, to string, by reconcile.Author) {
	m := peerRename{rename: rename{from, to}, by: by}
	related := folder.Below(from)(to) || folder.Below(to)(from)
	if related || !k.rules.Selection().Names(from) || !k.isKnown(from) || !k.mayMark(m) || !k.copyMarks(m.rename) {
		return
	}
	for _, earlier := range k.followed { // the marks of their old names were copied too
		if earlier.from != from && folder.Below(from)(earlier.from) {
			k.followed = append(k.followed, peerRename{rename: rename{to + earlier.from[len(from):], to}, by: by})
		}
	}
	replaced := func(earlier peerRename) bool { return earlier.from == to || earlier.rename == m.rename }
	k.followed = append(slices.DeleteFunc(k.followed, replaced), m)
}

// isKnown reports whether the tree has or had a directory, or is about to get it by a rename.
func (k *Manager) isKnown(dir string) bool {
	brings := func(m peerRename) bool { return folder.Below(m.to)(dir) || folder.Below(dir)(m.to) }
	e := k.tree.Get(dir)
	return k.isDir(dir) || e != nil && !e.Live() || slices.ContainsFunc(k.followed, brings)
}

// mayMark reports whether the new name of a rename is to get the marks. Another directory of that name keeps its own.
func (k *Manager) mayMark(m peerRename) bool {
	undone := func(earlier peerRename) bool { return earlier.rename == rename{m.to, m.from} }
	if !k.isDir(m.to) || slices.ContainsFunc(k.followed, undone) {
		return true
	}
	e := k.tree.Get(m.to) // an earlier release may relay it ahead of the note
	cameFirst := e != nil && e.Version.Author == m.by.Node && e.Version.Stamp == m.by.Stamp
	return cameFirst && !slices.ContainsFunc(k.followed, func(earlier peerRename) bool { return earlier.includes(m.rename) })
}

func (m rename) includes(part rename) bool {
	return folder.Below(m.from)(part.from) && part.to == m.to+part.from[len(m.from):]
}

// copyMarks gives the new name of a directory the marks of the old one, and reports whether that has worked.
func (k *Manager) copyMarks(m rename) bool {
	changed, err := k.rules.CopySelection(m.from, m.to)
	if err != nil {
		k.Log.Warn("the selection cannot follow a rename", "from", m.from, "to", m.to, "cause", err)
		return false
	}
	k.choiceChanged(changed, "")
	return true
}

// endFollowed drops the marks of the old names that are gone, or those of new names that have never come.
func (k *Manager) endFollowed(now time.Time) {
	for i, m := range k.followed {
		if m.seen.IsZero() && k.Catalog.Seen().Of(m.by.Node) >= m.by.Stamp {
			k.followed[i].seen = now
		}
	}
	k.followed = slices.DeleteFunc(k.followed, func(m peerRename) bool {
		switch {
		case m.seen.IsZero():
			return false
		case k.isGone(m.from):
			k.forget(m.from)
		case now.Sub(m.seen) < partsTime:
			return false
		case k.isGone(m.to):
			k.forget(m.to)
		}
		return true
	})
}

func (k *Manager) isGone(dir string) bool { return !k.isDir(dir) && !k.isOnDisk(dir) }

func (k *Manager) isOnDisk(dir string) bool { return k.Folder.DiskAt(dir).Kind == merkle.Dir }

// forget drops the marks at and below a directory.
func (k *Manager) forget(dir string) {
	changed, err := k.rules.ForgetSelection(dir)
	if err != nil {
		k.Log.Warn("the selection keeps an outdated name", "path", dir, "cause", err)
		return
	}
	k.choiceChanged(changed, "")
}
