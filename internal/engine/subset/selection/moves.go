package selection

import (
	"cmp"
	"slices"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file follows the renames that are made here. The user's rename takes along only what is on this disk. The
// unselected directories below it follow one by one, once a peer can rename them too.

func (k *Manager) loadMoves() error {
	var m rename
	return statefile.SelectionMoves.Scan(k.Folder.State, func() { k.moves = append(k.moves, m) }, &m.from, &m.to)
}

func (k *Manager) saveMoves() {
	var text []byte
	for _, m := range k.moves {
		text = statefile.SelectionMoves.AppendLine(text, m.from, m.to)
	}
	if err := statefile.SelectionMoves.Write(k.Folder.State, text); err != nil {
		k.Log.Warn("cannot save a rename: after a restart, unselected directories stay under the old name", "cause", err)
	}
}

// RenamedHere is called when the user has renamed a directory, before that is published.
func (k *Manager) RenamedHere(from, to string) {
	if bin, ok := appfiles.TrashOf(to); ok && bin.Certain {
		return // like any deletion, it concerns only what was on this disk
	}
	m := rename{from, to}
	leavesSelection := !k.rules.LeftOut(from, true) && k.rules.LeftOut(to, true)
	if !k.rules.Selection().Names(from) && !leavesSelection || k.wouldDownload(to) {
		return
	}
	if slices.ContainsFunc(k.moves, func(known rename) bool { return known.includes(m) }) {
		return
	}
	for i, earlier := range k.moves {
		if folder.Below(from)(earlier.to) {
			k.moves[i].to = to + earlier.to[len(from):]
		}
	}
	k.moves = append(slices.DeleteFunc(k.moves, func(m rename) bool { return m.from == m.to }), m)
	k.saveMoves()
	k.copyMarks(m)
}

// wouldDownload reports whether a mark at dir could select files that the user has left out.
func (k *Manager) wouldDownload(dir string) bool {
	for ; k.rules.LeftOut(dir, true); dir, _ = merkle.SplitPath(dir) {
		if k.Catalog.HasUnselectedContent(dir) {
			return true
		}
	}
	return false
}

// equalPeers returns the connected peers that have the same tree as this node.
func (k *Manager) equalPeers() (list []*session.Peer) {
	peers := k.Sessions.Peers()
	for _, id := range merkle.SortedNodes(peers) {
		if peers[id].Root == k.tree.Root().State {
			list = append(list, peers[id])
		}
	}
	return list
}

// finishMoves moves the next unselected directory, and ends the renames that have none left.
func (r *round) finishMoves() error {
	var steps []rename
	var equal []*session.Peer
	err := r.do(func() error {
		if equal = r.equalPeers(); len(equal) == 0 {
			return nil
		}
		for _, m := range slices.Clone(r.moves) {
			if r.Host.Unsent(m.from) || r.Host.Unsent(m.to) {
				continue
			}
			if left := r.leftBehind(m); len(left) > 0 {
				steps = append(steps, left...)
			} else {
				r.endMove(m)
			}
		}
		return nil
	})
	for i := 0; i < len(steps) && err == nil && !r.progress; i++ { // after one, the trees differ
		err = r.move(steps[i], equal)
	}
	return err
}

// leftBehind returns the renames of the outermost paths that are left out, and are still below the old name.
func (k *Manager) leftBehind(m rename) (steps []rename) {
	if !k.tree.Get(m.to).IsDir() {
		return nil
	}
	for name := range k.tree.Names(m.from) {
		switch step := (rename{merkle.Join(m.from, name), merkle.Join(m.to, name)}); {
		case k.tree.Get(step.to).IsDir(): // a part of it was on this disk
			steps = append(steps, k.leftBehind(step)...)
		case k.canMove(step):
			steps = append(steps, step)
		}
	}
	slices.SortFunc(steps, func(a, b rename) int { return cmp.Compare(a.from, b.from) })
	return steps
}

func (k *Manager) canMove(m rename) bool {
	return k.Catalog.IsLeftOut(m.from) && k.Folder.DiskAt(m.from).Kind == 0 && !k.tree.Get(m.to).Live() && !k.tree.HasLive(m.to)
}

// move renames a directory that is not here, if one of the peers can do the same. Those had the same tree when the
// steps were listed.
func (r *round) move(m rename, peers []*session.Peer) error {
	if r.findKeeper(m, peers) == nil { // so that no lock is taken in vain
		return r.ctx.Err()
	}
	release, err := r.Host.LockMove(r.ctx, m.from, m.to)
	if err != nil {
		r.Log.Debug("an unselected directory cannot follow its parent yet", "from", m.from, "to", m.to, "cause", err)
		return r.ctx.Err()
	}
	defer release()
	p := r.findKeeper(m, peers)
	return r.do(func() error {
		if slices.Contains(r.equalPeers(), p) && r.canMove(m) && r.Host.MoveUnstored(m.from, m.to) {
			r.progress = true
		}
		return nil
	})
}

// findKeeper returns a peer that stores all of a directory, and would also store it under its new name, or nil.
func (r *round) findKeeper(m rename, peers []*session.Peer) *session.Peer {
	stores := func(p *session.Peer, path string) bool { return r.Replication.StoresAll(r.ctx, p, path) }
	for _, p := range peers {
		if !p.SendOnly && slices.Contains(r.peers, p) && stores(p, m.from) && stores(p, m.to) {
			return p
		}
	}
	return nil
}

// endMove ends a rename that nothing has to follow any more.
func (k *Manager) endMove(m rename) {
	if k.deleteEmptied(m) || k.removeRevived(m.from) {
		return // it is examined again when the peers have the deletions
	}
	k.moves = slices.DeleteFunc(k.moves, func(o rename) bool { return o == m })
	k.saveMoves()
	if k.isGone(m.from) {
		k.forget(m.from)
	}
}

// removeRevived removes the empty directories at and below dir that a peer has brought back, because the unselected
// ones were still in them. The scan publishes that like a user's deletion. It reports whether it has removed any.
func (k *Manager) removeRevived(dir string) (removed bool) {
	for _, sub := range slices.Collect(k.subdirs(dir)) {
		removed = k.removeRevived(sub) || removed
	}
	e := k.tree.Get(dir)
	if !e.IsDir() || e.Version.Author == k.Folder.Marker.Node || k.tree.HasLive(dir) || k.rules.LeftOut(dir, true) {
		return removed
	}
	return k.Placer().Direct.RemoveEmpty("evict.revived", dir) == nil || removed
}

// deleteEmptied deletes the directories that are left out, and whose contents have followed one by one. It reports
// whether it has deleted any.
func (k *Manager) deleteEmptied(m rename) (deleted bool) {
	for _, from := range slices.Collect(k.subdirs(m.from)) {
		step := rename{from, m.to + from[len(m.from):]}
		if k.tree.HasLive(from) {
			deleted = k.deleteEmptied(step) || deleted
		} else if k.Catalog.Presence(from) == catalog.Unselected && k.tree.Get(step.to).IsDir() && !k.isOnDisk(from) {
			k.Host.DeleteUnstored(from)
			deleted = true
		}
	}
	return deleted
}
