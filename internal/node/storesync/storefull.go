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

// A collection needs a finished upload and room for new segments, so it cannot help a full store. There a machine
// deletes its spare packs, above all those with parts of files that did not fit and are gone. It follows the order of
// collect.go, but withdraws a pack by naming it as damaged in a copy of its head, which needs no segment. If no pack
// is spare, the history gives way.

// writeFailed returns the result of a write that has failed. If the store is full and room can be made, the exchange
// goes on. lists are the block lists that the write has read.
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

// makeRoom deletes what failed writes have left, and the spare packs. It reports whether it has deleted a pack.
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

// shrinkHistory returns the keys of the blocks that the history keeps. Unless a pack is spare anyway, it drops the
// needed bytes, and then more until one is.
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

// sparePacks returns this machine's packs that have no block of either set.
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

// withdrawSpare writes a head that names spare packs as damaged. While not even that fits, it deletes them first: no
// other machine can have written a head that needs them. One that does so right afterwards uploads the blocks again.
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

// deleteUnoffered deletes those of some packs that this machine's head does not offer.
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

// worthKeeping returns the keys of the blocks of other machines' heads, of the files that are to be uploaded, and of
// those that can be read from this machine's head.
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
