package store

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
// collect.go, but withdraws a pack by naming it as damaged in a copy of its head, which needs no segment.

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
	s.checked, s.unfinished = -1, false // the next write begins anew, with all files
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
	freed, offered, err := s.deleteSpare(ctx, lists)
	if err != nil || freed || len(offered) == 0 {
		return freed, err
	}
	h := new(*s.own().head)
	offered = offered[:min(len(offered), format.MaxDamaged-len(h.Damaged))]
	h.Damaged = slices.Concat(h.Damaged, offered)
	if err := s.putHead(ctx, h); err != nil {
		return false, err
	}
	if err := s.refresh(ctx); err != nil || !s.mayDelete() {
		return false, err
	}
	freed, _, err = s.deleteSpare(ctx, lists)
	return freed, err
}

func (s *Store) mayDelete() bool { return s.stopped() == nil && s.knowsAllHeads() }

// deleteSpare deletes the spare packs that this machine's head does not offer, and returns those that it does.
func (s *Store) deleteSpare(ctx context.Context, lists map[merkle.Hash]merkle.BlockList) (freed bool, offered []format.Name, err error) {
	defer s.reindex()
	own, kept, packs := s.own(), s.worthKeeping(lists), maps.Clone(s.local.loose)
	maps.Copy(packs, own.packs)
	for _, id := range slices.SortedFunc(maps.Keys(packs), compareIDs) {
		p := packs[id]
		switch {
		case s.failed[p.name] != nil || slices.ContainsFunc(p.blocks, func(b merkle.Block) bool { return kept[keyOf(b)] }):
			continue
		case slices.Contains(own.head.Damaged, p.name):
			s.noteDamage(&unreadable{p.name, backend.ErrMissing})
		case own.names(p.name):
			offered = append(offered, p.name)
			continue
		}
		if err := s.deletePack(ctx, p); err != nil {
			return freed, nil, err
		}
		freed = true
	}
	return freed, offered, nil
}

// worthKeeping returns the keys of the blocks of other machines' heads, of the files that are to be uploaded, and of
// those that can be read from this machine's head. A pack without any of them is spare.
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
