package storesync

import (
	"context"
	"fmt"
	"maps"
	"time"

	"resonate/internal/store/backend"
	"resonate/internal/store/format"
)

// This file repairs a store that has lost or damaged objects. A machine lists the objects that it could not read in its
// head, which makes them suspect, or presumed damaged, on all machines. The writer of a suspect head or segment writes
// it again. The blocks of a suspect pack no longer count as offered, so every machine that needs them uploads them
// again. unreadablepacks.go deals with packs that are only late or unavailable.

// suspects returns the objects that some machine could not read.
func (s *Store) suspects() map[format.Name]bool {
	all := maps.Clone(s.damaged)
	for _, h := range s.signed() {
		for _, n := range h.Damaged {
			all[n] = all[n] || h.Name.Node != s.self && !s.refutes(h, n)
		}
	}
	return all
}

// noteDamage notes that an object cannot be read. The caller updates the index.
func (s *Store) noteDamage(u *unreadable) {
	if u.name.Kind == format.KindPack {
		s.failed[u.name] = u.err
	}
	if !s.damaged[u.name] && u.name.Node == s.self {
		s.local.Collected = time.Time{} // collect garbage soon, so that the head stops listing the object
	}
	s.damaged[u.name] = true
}

// survey lists and returns all objects of the store. It records as damaged the packs that are missing or have the wrong
// size. It does the same with missing segments, if they belong to this machine, or to a removed one after which the
// user has run "store resume".
func (s *Store) survey(ctx context.Context) ([]backend.Object, error) {
	objects, err := s.o.Backend.List(ctx, "")
	if err != nil {
		return nil, err
	}
	sizes := make(map[string]int64, len(objects))
	for _, o := range objects {
		sizes[o.Name] = o.Size
	}
	if _, ok := sizes[backend.KeyName]; !ok {
		return nil, backend.ErrNoStore
	}
	for id, p := range s.local.loose {
		if sizes[p.name.String()] != p.size && !s.own().names(p.name) {
			s.local.dropLoose(id)
			delete(s.withdrawn, id)
		}
	}
	missing := func(n format.Name) { s.noteDamage(&unreadable{n, fmt.Errorf("%v: %w", n, backend.ErrMissing)}) }
	for node, v := range s.offering() {
		isStable := node == s.self || s.isRetired(node) // another writer may just have replaced its segments
		for _, p := range v.packs {
			if size, ok := sizes[p.name.String()]; !ok {
				missing(p.name)
			} else if size != p.size {
				s.noteDamage(&unreadable{p.name, wrongSizeError(p, size)})
			}
		}
		for _, ref := range v.head.AllSegments() {
			if n := format.SegmentName(node, ref.ID); isStable && sizes[n.String()] == 0 {
				missing(n)
			}
		}
	}
	s.reindex()
	return objects, nil
}
