package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// Garbage is collected without locks or clocks. Only its writer deletes a pack. It first writes a head that does not
// offer the pack, and then lists the heads. Every writer also lists the heads after it has written its own, and uploads
// what it needs and no head offers. So of a machine that drops a block and one that begins to need it, at least one
// sees the other's head.

// smallPack is the size of blocks below which packs are worth joining.
const smallPack = 1 << 20

// knowsAllHeads reports whether every writer's last head can be read. Otherwise nothing is deleted.
func (s *Store) knowsAllHeads() bool {
	return len(s.broken) == 0 && len(s.strangers) == 0 && len(s.older()) == 0 && !s.mustReplace()
}

// needed returns the keys of the blocks that some head's tree needs, and whether they are all offered.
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

// collect is the daily work. It repairs what the store has lost, deletes the objects that no head names, and withdraws
// the packs that are not worth keeping. sweep deletes those.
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
	if s.knowsAllHeads() {
		s.index.packs = nil // a new index shows which copy of a block is kept
		s.reindex()
		needed, complete := s.needed()
		if err := s.deleteOrphans(ctx, objects, complete); err != nil {
			return err
		}
		if err := s.repack(ctx, needed); err != nil {
			return err
		}
	}
	s.local.Collected = time.Now()
	return s.local.save()
}

// deleteOrphans deletes what this machine has written and does not use, and all that retired machines have written.
// Nobody knows the blocks in such a pack, so it stays unless the store is complete without it.
func (s *Store) deleteOrphans(ctx context.Context, objects []backend.Object, complete bool) error {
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
			orphan = complete && s.isRemoved(n.Node) && s.isSpent(n.Node)
		}
		if orphan {
			if err := s.o.Backend.Delete(ctx, o.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// inUse returns the positions in a pack of the needed blocks for which it is the preferred place.
func (s *Store) inUse(p *pack, needed map[merkle.Hash]bool) (positions []int, bytes int64) {
	for i, b := range p.blocks {
		key := keyOf(b)
		if at, ok := s.index.places[key]; needed[key] && (!ok || at.pack.name == p.name && int(at.at) == i) {
			positions, bytes = append(positions, i), bytes+int64(b.Size)
		}
	}
	return positions, bytes
}

// repack withdraws the packs that are unused. It also withdraws those that are small or less than half used, once their
// used blocks are in new packs.
func (s *Store) repack(ctx context.Context, needed map[merkle.Hash]bool) error {
	var unused, sparse, small []*pack
	for _, p := range slices.SortedFunc(maps.Values(s.offered()), func(a, b *pack) int { return compareNames(a.name, b.name) }) {
		switch _, used := s.inUse(p, needed); {
		case used == 0:
			unused = append(unused, p)
		case s.failed[p.name] != nil:
		case 2*used < p.blocks.Size():
			sparse = append(sparse, p)
		case used < smallPack:
			small = append(small, p)
		}
	}
	if len(small)+len(sparse) > 1 {
		sparse = append(sparse, small...)
	}
	defer s.reindex()
	before := maps.Clone(s.local.loose)
	copied, err := s.copyUsed(ctx, sparse, needed)
	if errors.Is(err, backend.ErrFull) { // the unused packs can still go, and the next head needs the room of the copies
		copied, err = nil, nil
		for _, id := range slices.SortedFunc(maps.Keys(s.local.loose), compareIDs) {
			if before[id] == nil {
				err = cmp.Or(err, s.deletePack(ctx, s.local.loose[id]))
			}
		}
	}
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

// copyUsed copies the used blocks of some packs into new ones. It returns the packs that it could read.
func (s *Store) copyUsed(ctx context.Context, packs []*pack, needed map[merkle.Hash]bool) (copied []*pack, err error) {
	out := s.newPacker(ctx)
	defer func() { err = cmp.Or(out.close(), err) }()
	for _, p := range packs {
		blocks, err := s.reader().pack(ctx, p)
		if u, ok := errors.AsType[*unreadable](err); ok {
			s.noteDamage(u)
			continue
		} else if err != nil {
			return nil, err
		}
		positions, _ := s.inUse(p, needed)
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
	s.local.dropLoose(p.name.ID) // first: if the answer is lost, the pack must not be offered again
	return s.o.Backend.Delete(ctx, p.name.String())
}

// sweep writes a head without the withdrawn packs, and lists the heads. It then deletes each pack, or offers it again
// if a tree needs a block that only this pack has.
func (s *Store) sweep(ctx context.Context) error {
	if len(s.withdrawn) == 0 {
		return nil
	}
	defer s.begin(collecting, 0)()
	if err := s.exchange(ctx, false); err != nil {
		return err
	}
	needed, _ := s.needed()
	onlyHere := func(b merkle.Block) bool { key := keyOf(b); return needed[key] && !s.index.offers(key) }
	sure, kept := s.knowsAllHeads(), false
	for _, id := range slices.SortedFunc(maps.Keys(s.withdrawn), compareIDs) {
		p := s.local.loose[id]
		delete(s.withdrawn, id)
		if !sure || s.own().names(p.name) || slices.ContainsFunc(p.blocks, onlyHere) {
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
