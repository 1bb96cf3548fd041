package storesync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// This file collects garbage: once a day, a machine deletes those of its packs that no tree and no kept earlier version
// needs. Another machine may start to need such a block at any time, because it uploads no block that a head offers.
// There are no locks or common clocks to prevent that, so a pack is deleted in steps:
//
//  1. collect withdraws the pack, after copying its needed blocks to a new one. Only its writer may do that.
//  2. sweep writes a head that does not offer the pack, and then lists the heads.
//  3. If a head now needs a block that only this pack has, sweep offers the pack again. Otherwise it deletes it.
//
// Every writer also lists the heads after it has written its own, and uploads what it needs and no head offers. So if
// one machine drops a block while another begins to need it, at least one of them sees the other's head.

// smallPack is the number of bytes of blocks below which a pack is worth merging with others.
const smallPack = 1 << 20

// knowsAllHeads reports whether the latest head of every machine is in the store, readable, and signed by a member.
// Otherwise it is unknown which blocks are needed, and garbage collection must not delete any.
func (s *Store) knowsAllHeads() bool {
	return len(s.broken) == 0 && len(s.strangers) == 0 && len(s.older()) == 0 && !s.mustReplace()
}

// needed returns the keys of the blocks that the files in some machine's head need, and whether each of them is in a
// usable pack.
func (s *Store) needed() (keys map[merkle.Hash]bool, complete bool) {
	keys, complete = make(map[merkle.Hash]bool), true
	need := func(e *merkle.Entry) {
		if !hasContent(e) || keys[e.Content] {
			return
		}
		keys[e.Content], complete = true, complete && s.all(e, s.index.offers)
		if list := s.list(e.Content); len(list) > 1 {
			for _, b := range list {
				keys[keyOf(b)] = true
			}
		}
	}
	for _, v := range s.views {
		for _, e := range v.tree.All("") {
			need(e)
		}
		for _, e := range v.standIns.entries {
			need(e)
		}
	}
	return keys, complete
}

// needs has the keys of the blocks that garbage collection must keep in the store.
type needs struct {
	trees    map[merkle.Hash]bool
	history  map[merkle.Hash]bool // the blocks that only earlier versions need
	complete bool                 // each block of both sets is in a usable pack
	choice   *storehistory.Choice
	evicted  map[merkle.Hash]bool // blocks to drop from a full store: see evict.go
}

func (n needs) has(key merkle.Hash) bool { return n.trees[key] || n.history[key] }

// needs computes which blocks the trees and the kept earlier versions need.
func (s *Store) needs() (n needs) {
	n.trees, n.complete = s.needed()
	n.choice, n.evicted = s.chooseHistory(n.trees), s.local.evicted()
	n.choice.Drop(func(v storehistory.Version) bool {
		return slices.ContainsFunc(v.Blocks, func(b merkle.Block) bool { key := keyOf(b); return n.evicted[key] && !n.trees[key] })
	})
	n.history = keysOf(n.choice.Kept, n.trees)
	for key := range n.history {
		n.complete = n.complete && s.index.offers(key)
	}
	return n
}

// collect runs the daily garbage collection. It uploads again what the store has lost, deletes the objects that no head
// refers to, and marks the packs that are not worth keeping. sweep deletes those packs later.
func (s *Store) collect(ctx context.Context) error {
	defer s.begin(collecting, 0)()
	s.local.Collected = time.Now().Add(-(collectPolls - recollectPolls) * s.o.Poll) // in case it fails
	objects, err := s.survey(ctx)
	if err != nil {
		return err
	}
	if err := s.exchange(ctx, false); err != nil {
		return err
	}
	if err := s.collectRetired(ctx); err != nil {
		return err
	}
	if s.knowsAllHeads() {
		s.index.packs = nil // a new index shows which copy of a block is kept
		s.reindex()
		n := s.needs()
		if err := s.deleteOrphans(ctx, objects, n.complete); err != nil {
			return err
		}
		if err := s.repack(ctx, n); err != nil {
			return err
		}
		if s.trimRecords(n); len(s.withdrawn) == 0 { // sweep needs the evicted keys while packs await deletion
			s.local.forgetEvicted()
		}
	}
	s.local.Collected = time.Now()
	return s.local.save()
}

// deleteOrphans deletes the objects of this machine and of removed machines that nothing refers to, and their
// unfinished temporary objects. It is unknown which blocks an unlisted pack has, so it is deleted only if complete says
// that all needed blocks are in other packs.
func (s *Store) deleteOrphans(ctx context.Context, objects []backend.Object, complete bool) error {
	adopted := s.adopted()
	for _, o := range objects {
		n, ok := format.ParseName(o.Name)
		var orphan bool
		switch leftover, isLeftover := format.ParseLeftover(o.Name); {
		case isLeftover:
			orphan = leftover.Node == s.self || s.isRemoved(leftover.Node)
		case !ok:
		case n.Node == s.self:
			orphan = !s.own().names(n) && s.local.loose[n.ID] == nil && (complete || n.Kind != format.KindPack)
		default:
			orphan = complete && s.isRemoved(n.Node) && s.isSpent(n.Node) && !adopted[n.Node].names(n)
		}
		if orphan {
			if err := s.o.Backend.Delete(ctx, o.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// inUse returns the positions and the total size of the needed blocks in p. It skips a block for which the index
// prefers another copy.
func (s *Store) inUse(p *pack, needed map[merkle.Hash]bool) (positions []int, bytes int64) {
	for i, b := range p.blocks {
		key := keyOf(b)
		if at, ok := s.index.places[key]; needed[key] && (!ok || at.pack.name == p.name && int(at.at) == i) {
			positions, bytes = append(positions, i), bytes+int64(b.Size)
		}
	}
	return positions, bytes
}

// sortPacks returns this machine's packs that are unused, and those whose used blocks are worth copying to new packs:
// they are small, less than half used, or have blocks that must go because the store is full.
func (s *Store) sortPacks(n needs) (unused, sparse []*pack) {
	var small, smallHistory []*pack
	isEvicted := func(b merkle.Block) bool { key := keyOf(b); return n.evicted[key] && !n.has(key) }
	for _, p := range slices.SortedFunc(maps.Values(s.offered()), func(a, b *pack) int { return compareNames(a.name, b.name) }) {
		_, current := s.inUse(p, n.trees)
		_, history := s.inUse(p, n.history)
		switch used := current + history; {
		case used == 0:
			unused = append(unused, p)
		case s.failed[p.name] != nil:
		case 2*used < p.blocks.Size() || slices.ContainsFunc(p.blocks, isEvicted):
			sparse = append(sparse, p)
		case used < smallPack && current == 0:
			smallHistory = append(smallHistory, p)
		case used < smallPack:
			small = append(small, p)
		}
	}
	if len(small)+len(sparse) > 1 {
		sparse = append(sparse, small...)
	}
	if len(smallHistory) > 1 {
		sparse = append(sparse, smallHistory...)
	}
	return unused, sparse
}

// repack marks this machine's unused packs for deletion. It does the same with small or sparsely used ones, after
// copying their used blocks to new packs. The history gets packs of its own, which a full store can delete, and a new
// machine need not download.
func (s *Store) repack(ctx context.Context, n needs) error {
	unused, sparse := s.sortPacks(n)
	defer s.reindex()
	copied, err := s.copyNeeded(ctx, sparse, n)
	if err != nil {
		return err
	}
	for _, p := range append(unused, copied...) {
		if err := s.local.noteLoose(p); err != nil {
			return err
		}
		s.local.loose[p.name.ID], s.withdrawn[p.name.ID] = p, true
	}
	return nil
}

// copyNeeded copies the needed blocks of packs into new packs, first those of current files and then those of the
// history. It returns the old packs that are no longer needed. If the store is full, it deletes the copies that it has
// made, and returns no packs.
func (s *Store) copyNeeded(ctx context.Context, packs []*pack, n needs) ([]*pack, error) {
	before := maps.Clone(s.local.loose)
	copied, err := s.copyUsed(ctx, packs, n.trees)
	if err == nil {
		copied, err = s.copyUsed(ctx, copied, n.history)
	}
	if errors.Is(err, backend.ErrFull) { // the unused packs can still go, and the next head needs the room of the copies
		copied, err = nil, nil
		for _, id := range slices.SortedFunc(maps.Keys(s.local.loose), compareIDs) {
			if before[id] == nil {
				err = cmp.Or(err, s.deletePack(ctx, s.local.loose[id]))
			}
		}
	}
	return copied, err
}

// copyUsed copies the used blocks of packs into new packs. It returns the old packs that have no such block left to
// copy.
func (s *Store) copyUsed(ctx context.Context, packs []*pack, needed map[merkle.Hash]bool) (copied []*pack, err error) {
	out := s.newPacker(ctx)
	defer func() { err = cmp.Or(out.close(), err) }()
	for _, p := range packs {
		positions, _ := s.inUse(p, needed)
		if len(positions) == 0 {
			copied = append(copied, p)
			continue
		}
		if s.overdue() { // a change goes first, and the next collection copies the rest
			continue
		}
		blocks, err := s.reader().pack(ctx, p)
		if u, ok := errors.AsType[*unreadable](err); ok {
			s.noteDamage(u)
			continue
		} else if err != nil {
			return nil, err
		}
		for _, i := range positions {
			if err := out.add(p.blocks[i], blocks[i]); err != nil {
				return nil, err
			}
		}
		copied = append(copied, p)
	}
	return copied, nil
}

// deletePack deletes one of this machine's packs. The caller updates the index.
func (s *Store) deletePack(ctx context.Context, p *pack) error {
	delete(s.withdrawn, p.name.ID)
	s.local.dropLoose(p.name.ID) // first: if the answer is lost, no head may list the pack again
	return s.o.Backend.Delete(ctx, p.name.String())
}

// sweep finishes the deletion of the packs that garbage collection has marked. It writes a head without them, and reads
// the other machines' new heads. It then deletes each pack, or lists it in its head again if a current file or the
// history needs a block that only this pack has.
func (s *Store) sweep(ctx context.Context) error {
	if err := s.giveRoom(ctx); err != nil {
		return err
	}
	if len(s.withdrawn) == 0 && len(s.history.trimmed) == 0 {
		return nil
	}
	defer s.begin(collecting, 0)()
	if err := s.exchange(ctx, false); err != nil {
		return err
	}
	n := s.needs()
	s.local.forgetEvicted()
	onlyHere := func(b merkle.Block) bool { key := keyOf(b); return n.has(key) && !s.index.offers(key) }
	certain, kept := s.knowsAllHeads(), false
	for _, id := range slices.SortedFunc(maps.Keys(s.withdrawn), compareIDs) {
		p := s.local.loose[id]
		delete(s.withdrawn, id)
		if !certain || s.own().names(p.name) || slices.ContainsFunc(p.blocks, onlyHere) {
			kept = true
			continue
		}
		if err := s.deletePack(ctx, p); err != nil {
			return err
		}
	}
	if s.reindex(); !kept {
		return nil
	}
	return s.exchange(ctx, false)
}
