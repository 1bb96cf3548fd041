package storesync

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file makes room in a full store. A collection cannot do that, because it needs a finished upload and room for
// new segments. So a machine deletes its spare packs, those without a needed block. Most hold parts of files that did
// not fit and have been deleted since.
//
// The steps are those of collect.go, but a pack is withdrawn by listing it as damaged in a copy of the last head, which
// needs no new segment. If no pack is spare, earlier versions are dropped (evict.go).

// writeFailed handles the error of a write to the store. If the store is full and room can be made, it returns true and
// nil, so that the write is tried again. lists are the block lists that the write has read.
func (s *Store) writeFailed(ctx context.Context, cause error, lists map[merkle.Hash]merkle.BlockList) (again bool, _ error) {
	if !errors.Is(cause, backend.ErrFull) {
		return false, cause
	}
	s.local.Collected = time.Time{} // the next round that succeeds frees the rest
	if err := s.local.save(); err != nil {
		return false, errors.Join(cause, err)
	}
	freed, err := s.makeRoom(ctx, lists)
	if err != nil {
		s.o.Log.Warn("cannot make room in the store", "cause", err)
	}
	if err != nil || !freed {
		return false, cause
	}
	s.checked, s.unfinished = -1, false // the next write begins again, with all files
	return true, nil
}

// makeRoom frees space in a full store. It deletes what failed writes have left, and this machine's packs that have no
// needed block, dropping earlier versions if necessary. It reports whether it has deleted a pack.
func (s *Store) makeRoom(ctx context.Context, lists map[merkle.Hash]merkle.BlockList) (freed bool, _ error) {
	if err := s.refresh(ctx); err != nil {
		return false, err
	}
	objects, err := s.survey(ctx)
	if err != nil || !s.mayDelete() {
		return false, err
	}
	if err := s.deleteOrphans(ctx, objects, false); err != nil {
		return false, err
	}
	kept, need := s.worthKeeping(lists), s.bytesToUpload(lists)
	if len(s.sparePacks(kept, nil)) == 0 {
		return false, s.askForRoom(ctx, kept, need)
	}
	history := s.shrinkHistory(kept, need)
	spare := s.sparePacks(kept, history)
	if freed, err = s.deleteUnoffered(ctx, spare); err != nil || freed {
		return freed, err
	}
	if freed, err = s.withdrawSpare(ctx, spare); err != nil {
		return false, err
	}
	if err := s.refresh(ctx); err != nil || !s.mayDelete() {
		return freed, err
	}
	more, err := s.deleteUnoffered(ctx, s.sparePacks(s.worthKeeping(lists), history))
	return freed || more, err
}

func (s *Store) mayDelete() bool { return s.stopped() == nil && s.knowsAllHeads() }

// shrinkHistory returns the keys of the blocks that the history may keep in a full store. If no pack can be deleted
// while the whole history stays, it drops need bytes of earlier versions, and doubles that amount until one can.
func (s *Store) shrinkHistory(kept map[merkle.Hash]bool, need int64) (history map[merkle.Hash]bool) {
	choice := s.chooseHistory(kept)
	before, size := choice.Size()
	for history = keysOf(choice.Kept, kept); len(history) > 0 && len(s.sparePacks(kept, history)) == 0; need *= 2 {
		choice.Limit(size-need, time.Now())
		history = keysOf(choice.Kept, kept)
	}
	if after, _ := choice.Size(); after < before {
		s.o.Log.Warn("the store is full: dropping earlier versions from its history")
	}
	return history
}

// bytesToUpload estimates the room that the next head needs.
func (s *Store) bytesToUpload(lists map[merkle.Hash]merkle.BlockList) int64 {
	bytes := int64(3 * minSegment) // the least for a pack, a segment and a head
	for path, e := range s.mirror.All("") {
		if s.all(e, s.index.offers) || s.o.Replica.Ignores(path) {
			continue
		}
		bytes += e.Size
		for _, b := range lists[e.Content] {
			if s.index.offers(keyOf(b)) {
				bytes -= int64(b.Size)
			}
		}
	}
	return bytes
}

// sparePacks returns this machine's packs that can be deleted, because none of their blocks is in kept or history.
func (s *Store) sparePacks(kept, history map[merkle.Hash]bool) (spare []*pack) {
	packs := maps.Clone(s.local.loose)
	maps.Copy(packs, s.own().packs)
	isNeeded := func(b merkle.Block) bool { key := keyOf(b); return kept[key] || history[key] }
	for _, id := range slices.SortedFunc(maps.Keys(packs), compareIDs) {
		if p := packs[id]; s.failed[p.name] == nil && !slices.ContainsFunc(p.blocks, isNeeded) {
			spare = append(spare, p)
		}
	}
	return spare
}

// withdrawSpare writes a head that lists unneeded packs as damaged, so that other machines stop relying on them. If the
// store has no room even for that head, it deletes the packs one by one until it has. That is safe, because no other
// machine can have written a head that needs them while the store was full. One that does so right afterwards uploads
// the blocks again.
func (s *Store) withdrawSpare(ctx context.Context, spare []*pack) (freed bool, _ error) {
	defer s.reindex()
	h := new(*s.own().head)
	h.Damaged, spare = slices.Clone(h.Damaged), spare[:min(len(spare), format.MaxDamaged-len(h.Damaged))]
	for _, p := range spare {
		h.Damaged = append(h.Damaged, p.name)
	}
	for ; ; spare, freed = spare[1:], true {
		if err := s.putHead(ctx, h); !errors.Is(err, backend.ErrFull) || len(spare) == 0 {
			return freed, err
		}
		// Another machine's head may be what has taken the last room.
		if _, newest, err := listHeads(ctx, s.o.Backend); err != nil || !maps.Equal(newest, s.newest) {
			return freed, err
		}
		s.noteDamage(&unreadable{spare[0].name, backend.ErrMissing})
		if err := s.deletePack(ctx, spare[0]); err != nil {
			return freed, err
		}
	}
}

// deleteUnoffered deletes those of some packs that this machine's head does not list, or lists as damaged.
func (s *Store) deleteUnoffered(ctx context.Context, packs []*pack) (freed bool, _ error) {
	defer s.reindex()
	for _, p := range packs {
		if slices.Contains(s.own().head.Damaged, p.name) {
			s.noteDamage(&unreadable{p.name, backend.ErrMissing})
		} else if s.own().names(p.name) {
			continue
		}
		if err := s.deletePack(ctx, p); err != nil {
			return freed, err
		}
		freed = true
	}
	return freed, nil
}

// worthKeeping returns the keys of the blocks that a full store must keep: those of other machines' heads, of the files
// that are still to be uploaded, and of the files in this machine's head that are completely stored.
func (s *Store) worthKeeping(lists map[merkle.Hash]merkle.BlockList) map[merkle.Hash]bool {
	kept, named := make(map[merkle.Hash]bool), make(map[merkle.Hash]bool)
	for _, v := range s.allViews() {
		for _, p := range v.packs {
			for _, b := range p.blocks {
				named[keyOf(b)] = true
			}
		}
	}
	keep := func(e *merkle.Entry, evenParts bool) {
		if hasContent(e) && (evenParts || s.all(e, func(key merkle.Hash) bool { return named[key] })) {
			kept[e.Content] = true
			for _, b := range slices.Concat(s.list(e.Content), lists[e.Content]) {
				kept[keyOf(b)] = true
			}
		}
	}
	for path, e := range s.mirror.All("") {
		keep(e, !s.o.Replica.Ignores(path))
	}
	for _, v := range s.allViews() {
		for _, e := range v.tree.All("") {
			keep(e, v != s.own())
		}
		for _, e := range v.standIns.entries {
			keep(e, v != s.own())
		}
	}
	return kept
}
