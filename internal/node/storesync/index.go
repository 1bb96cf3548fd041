package storesync

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file maintains the index, which maps each block to a pack that has it. Uploads ask it which blocks to skip, and
// plays where to read them. Adding packs is incremental. The index is rebuilt only when a pack leaves it, or becomes or
// stops being suspect (damage.go).

// keyOf returns the key of a block in the index: the hash of a content that has only this block. So most files need no
// block list.
func keyOf(b merkle.Block) merkle.Hash { return merkle.BlockList{b}.Root() }

// A blockLocation is where a block is stored.
type blockLocation struct {
	pack    *pack
	at      int32
	suspect bool // some machine could not read the pack, or a removed machine may still delete it
}

// An index finds blocks in the packs that the machines' snapshots list.
type index struct {
	places  map[merkle.Hash]blockLocation
	packs   map[format.Name]bool    // the packs in it; true: some machine could not read it
	adopted map[merkle.NodeID]*view // removed machines whose packs stay in use; members' packs are preferred

	invalidations map[invalidation]bool // the conditions at the last update of the index
	loose         []*pack               // this machine's packs that its head did not list at that time

	gains, losses int // incremented when blocks may have been added, or removed
}

// offers reports whether a block is in a pack that is presumed sound, so that it need not be uploaded.
func (x *index) offers(key merkle.Hash) bool {
	p, ok := x.places[key]
	return ok && !p.suspect
}

// has reports whether a block can probably be read.
func (x *index) has(key merkle.Hash) bool { return x.places[key].pack != nil }

// update makes the index cover exactly packs. If several packs have a block, it prefers one that no machine has
// reported as damaged. When it starts from an empty index, all machines choose the same pack, which a collection relies
// on to drop duplicates.
func (x *index) update(packs []*pack, suspects map[format.Name]bool) {
	kept := 0
	for _, p := range packs {
		if suspect, ok := x.packs[p.name]; ok && suspect == suspects[p.name] {
			kept++
		}
	}
	if kept < len(x.packs) || x.packs == nil {
		x.places, x.packs = make(map[merkle.Hash]blockLocation, len(x.places)), make(map[format.Name]bool)
		x.losses++
	}
	x.add(packs, suspects)
}

// add adds the packs that are not in the index yet.
func (x *index) add(packs []*pack, suspects map[format.Name]bool) {
	packs = slices.DeleteFunc(packs, func(p *pack) bool { _, ok := x.packs[p.name]; return ok })
	slices.SortFunc(packs, func(a, b *pack) int { return cmp.Or(x.rank(a)-x.rank(b), compareNames(a.name, b.name)) })
	for _, p := range slices.CompactFunc(packs, func(a, b *pack) bool { return a.name == b.name }) {
		suspect := suspects[p.name]
		x.packs[p.name] = suspect
		x.gains++
		for i, b := range p.blocks {
			if key := keyOf(b); !x.has(key) || !suspect && !x.offers(key) {
				x.places[key] = blockLocation{p, int32(i), suspect}
			}
		}
	}
}

func (x *index) rank(p *pack) int {
	if x.adopted[p.name.Node] != nil {
		return 1
	}
	return 0
}

func compareNames(a, b format.Name) int {
	return cmp.Or(bytes.Compare(a.Node[:], b.Node[:]), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Number, b.Number), compareIDs(a.ID, b.ID))
}

func compareIDs(a, b format.ID) int { return bytes.Compare(a[:], b[:]) }

// An invalidation is a condition that affects which packs are in the index of blocks, or which are reported as damaged.
// Whenever the set of these conditions changes, the next update of the index has to look at all packs.
type invalidation struct {
	kind invalidationKind
	base *format.Head // identifies a machine's snapshot: see view.base
	name format.Name  // of another object
}

type invalidationKind int

const (
	memberView invalidationKind = iota
	formerView
	adoptedView
	suspectObject
	failedPack
	withdrawnPack
)

// invalidations returns the current conditions on which the index of blocks depends: which snapshots are in use, and
// which objects are damaged or marked for deletion.
func (s *Store) invalidations(suspects map[format.Name]bool) map[invalidation]bool {
	all := make(map[invalidation]bool)
	for _, v := range s.views {
		all[invalidation{kind: memberView, base: v.base}] = true
	}
	for _, v := range s.formerViews() {
		all[invalidation{kind: formerView, base: v.base}] = true
	}
	for _, v := range s.adopted() {
		all[invalidation{kind: adoptedView, base: v.base}] = true
	}
	for name, suspect := range suspects {
		if suspect {
			all[invalidation{kind: suspectObject, name: name}] = true
		}
	}
	for name := range s.failed {
		all[invalidation{kind: failedPack, name: name}] = true
	}
	for id := range s.withdrawn {
		all[invalidation{kind: withdrawnPack, name: format.PackName(s.self, id)}] = true
	}
	return all
}

// reindex updates the index from blocks to packs, after a change of the heads, of this machine's packs, or of what is
// known to be damaged. If packs were only added, it looks only at the new ones.
func (s *Store) reindex() {
	x, suspects := &s.index, s.suspects()
	invalidations, loose := s.invalidations(suspects), slices.Collect(maps.Values(s.local.loose))
	added := slices.Clone(loose)
	for _, v := range s.allViews() {
		added, v.unindexed = append(added, v.unindexed...), nil
	}
	isGone := func(p *pack) bool { return s.local.loose[p.name.ID] == nil && !s.own().names(p.name) }
	if x.packs != nil && maps.Equal(invalidations, x.invalidations) && !slices.ContainsFunc(x.loose, isGone) {
		x.add(slices.DeleteFunc(added, s.isUnusable), suspects)
	} else {
		x.adopted = s.adopted()
		x.update(s.usablePacks())
	}
	x.invalidations, x.loose = invalidations, loose
}

// isUnusable reports whether this machine could not read a pack, or has marked it for deletion.
func (s *Store) isUnusable(p *pack) bool {
	return s.failed[p.name] != nil || p.name.Node == s.self && s.withdrawn[p.name.ID]
}

// usablePacks returns all packs that belong in the index of blocks, and which of them cannot be relied on. Those are
// the packs that are reported as damaged, and, until the user runs "store resume", those of a removed machine, which
// can still delete them.
func (s *Store) usablePacks() (packs []*pack, suspects map[format.Name]bool) {
	packs = slices.Collect(maps.Values(s.offered()))
	for _, v := range s.allViews() {
		if v != s.own() {
			packs = slices.AppendSeq(packs, maps.Values(v.packs))
		}
	}
	suspects, adopted := s.suspects(), s.adopted()
	for _, v := range s.formerViews() {
		for _, p := range v.packs {
			suspects[p.name] = suspects[p.name] || adopted[p.name.Node] == nil
		}
	}
	return slices.DeleteFunc(packs, s.isUnusable), suspects
}

// offered returns the packs that this machine's next snapshot lists, so that other machines need not upload their
// blocks.
func (s *Store) offered() map[format.ID]*pack {
	packs := maps.Clone(s.local.loose)
	if own := s.own(); own != nil {
		maps.Copy(packs, own.packs)
	}
	maps.DeleteFunc(packs, func(id format.ID, _ *pack) bool { return s.withdrawn[id] })
	return packs
}

// offeredPack returns the pack with that ID if this machine's next head lists it, and otherwise nil. This machine must
// have a head.
func (s *Store) offeredPack(id format.ID) *pack {
	if s.withdrawn[id] {
		return nil
	}
	return cmp.Or(s.own().packs[id], s.local.loose[id])
}

// list returns the blocks of a content, or nil if the store does not know them. During a play any goroutine may call
// it.
func (s *Store) list(content merkle.Hash) merkle.BlockList {
	if p, ok := s.index.places[content]; ok {
		return p.pack.blocks[p.at : p.at+1 : p.at+1]
	}
	for _, v := range s.views {
		if list := v.list(content); list != nil {
			return list
		}
	}
	for _, f := range s.formers {
		if f.view != nil && f.view.list(content) != nil {
			return f.view.list(content)
		}
	}
	return nil
}

// all reports whether test is true for all blocks of e. It is true for an entry without content, and false if the list
// of blocks is unknown.
func (s *Store) all(e *merkle.Entry, test func(key merkle.Hash) bool) bool {
	if !hasContent(e) || test(e.Content) {
		return true
	}
	list := s.list(e.Content)
	return list != nil && !slices.ContainsFunc(list, func(b merkle.Block) bool { return !test(keyOf(b)) })
}
