package storesync

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// A removed writer is retired once the user has run "store resume" (removal.go). Its packs are then adopted, so that
// their blocks need not be uploaded again: they count as offered, and its head stays in the store as their list. When
// most of their blocks are no longer needed, a collection copies the rest and deletes the head. A machine with an
// earlier release instead uploads all again, and then deletes the retired writer's objects.

func (s *Store) isRetired(node merkle.NodeID) bool {
	return slices.Contains(s.local.Retired, node.String())
}

// adopted returns the snapshots of the removed machines whose packs stay in use, because the user has run "store
// resume". It skips one if some machine cannot read its head or a segment.
func (s *Store) adopted() map[merkle.NodeID]*view {
	views := make(map[merkle.NodeID]*view)
	for node, f := range s.formers {
		if f.view != nil && s.isRetired(node) {
			views[node] = f.view
		}
	}
	for n, suspect := range s.suspects() {
		if suspect && n.Kind != format.KindPack && views[n.Node].names(n) {
			delete(views, n.Node)
		}
	}
	return views
}

// offering returns the snapshots whose packs can be relied on, so that their blocks need not be uploaded: those of the
// members, and of removed machines after "store resume".
func (s *Store) offering() map[merkle.NodeID]*view {
	views := s.adopted()
	maps.Copy(views, s.views)
	return views
}

// inheritRetired treats a removed machine as if the user had run "store resume" here, if another member's head shows
// that the user has run it there. So a new machine does not stop because of an old removal.
func (s *Store) inheritRetired() {
	for _, node := range s.removedWriters() {
		if slices.ContainsFunc(s.signed(), func(h *format.Head) bool { return s.hasResumed(h, node) }) {
			s.local.Retired = append(s.local.Retired, node.String())
		}
	}
}

// hasResumed reports whether the writer of a head knew that a node was removed, and has kept using the store.
func (s *Store) hasResumed(h *format.Head, node merkle.NodeID) bool {
	theirs := members.New(s.o.Replica.Identity().Private())
	_, err := theirs.Admit(h.Writer, "", time.Now()) // only a member's statements count
	return !h.Last && err == nil && mergeEncoded(theirs, h.Members) == nil && theirs.Forgotten(members.ID(node))
}

// collectRetired gives up the packs of a removed machine that have stayed in use, if they are less than half used or
// have little in use. Their needed blocks are copied to this machine's packs first.
func (s *Store) collectRetired(ctx context.Context) error {
	for _, node := range merkle.SortedNodes(s.adopted()) {
		v := s.adopted()[node] // the heads may have been listed again
		if v == nil || !s.isSpent(node) || !s.knowsAllHeads() {
			continue
		}
		s.index.packs = nil // a new index prefers the blocks in members' packs
		s.reindex()
		var packs []*pack
		var used, size int64
		n := s.needs()
		for _, id := range slices.SortedFunc(maps.Keys(v.packs), compareIDs) {
			if p := v.packs[id]; s.failed[p.name] == nil {
				_, current := s.inUse(p, n.trees)
				_, history := s.inUse(p, n.history)
				packs, used, size = append(packs, p), used+current+history, size+p.blocks.Size()
			}
		}
		if 2*used < size || used < smallPack {
			if err := s.dissolve(ctx, node, packs); err != nil {
				return err
			}
		}
	}
	return nil
}

// dissolve copies the needed blocks out of a removed machine's packs, and deletes its head, so that garbage collection
// can delete the packs. It then reads the heads and copies again, because another machine may just have begun to need
// another block.
func (s *Store) dissolve(ctx context.Context, node merkle.NodeID, packs []*pack) error {
	if whole, err := s.takeOver(ctx, packs); err != nil || !whole {
		return err
	}
	for _, name := range s.listed {
		if name.Node != node {
			continue
		}
		if err := s.o.Backend.Delete(ctx, name.String()); err != nil {
			return err
		}
	}
	if err := s.refresh(ctx); err != nil {
		return err
	}
	_, err := s.takeOver(ctx, packs)
	return err
}

// takeOver copies the needed blocks of packs into packs of this machine, and writes a head that lists the new packs. It
// reports whether all were copied, and every machine's latest head could be read.
func (s *Store) takeOver(ctx context.Context, packs []*pack) (whole bool, _ error) {
	copied, err := s.copyNeeded(ctx, packs, s.needs())
	if s.reindex(); err == nil {
		err = s.exchange(ctx, false)
	}
	return len(copied) == len(packs) && s.knowsAllHeads(), err
}
