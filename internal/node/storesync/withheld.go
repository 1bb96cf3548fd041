package storesync

import (
	"context"
	"maps"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// A file that becomes ignored before anybody has heard of it leaves its machine's tree. Otherwise it stays, but its
// content is never uploaded. The head names it as withheld. Other machines leave it out like a missing file, and do not
// wait for it.

// exportWithoutIgnored is export, after the replica has retracted the ignored paths that no head has.
func (s *Store) exportWithoutIgnored(ctx context.Context) (root *syncproto.Root, changed []string, err error) {
	if root, changed, err = s.export(ctx); err != nil || !s.knowsAllHeads() {
		return root, changed, err
	}
	var unknown []string
	views := s.allViews()
	for _, path := range changed {
		isIn := func(v *view) bool { return v.tree.Get(path) != nil }
		if !slices.ContainsFunc(views, isIn) && s.o.Replica.IgnoresEntry(path, s.mirror.Get(path)) {
			unknown = append(unknown, path)
		}
	}
	if len(unknown) > 0 {
		unknown = wholeUnits(unknown, changed)
	}
	if retracted, err := s.o.Replica.Retract(ctx, unknown); !retracted || err != nil {
		return root, changed, err
	}
	return s.export(ctx)
}

// wholeUnits returns those of some changed paths whose units have no other change. That may depend on them.
func wholeUnits(some, changed []string) []string {
	others := make(map[appfiles.Unit]int)
	for _, path := range changed {
		others[appfiles.Named(path)]++
	}
	for _, path := range some {
		others[appfiles.Named(path)]--
	}
	return slices.DeleteFunc(some, func(path string) bool { return others[appfiles.Named(path)] > 0 })
}

// nextWithheld returns the withheld paths of the next head: the lacking files that are ignored, and the other ignored
// files of their units.
func (s *Store) nextWithheld(lacking []string) map[string]bool {
	units, withheld := make(map[appfiles.Unit]bool), make(map[string]bool)
	for _, path := range lacking {
		if s.o.Replica.Ignores(path) {
			units[appfiles.Named(path)] = true
		}
	}
	if len(units) == 0 {
		return nil
	}
	for _, path := range pathsOfUnits(&s.mirror, units) {
		if !s.mirror.Get(path).IsDir() && s.o.Replica.Ignores(path) {
			withheld[path] = true
		}
	}
	return withheld
}

// pathsOfUnits returns the paths of a tree that belong to some units by their names.
func pathsOfUnits(tree *merkle.Tree, units map[appfiles.Unit]bool) (paths []string) {
	for u := range units {
		candidates := slices.Values(appfiles.DatabaseFiles(u.Root))
		if u.Kind == appfiles.Git {
			candidates = tree.PathsBelow(u.Root)
		}
		for path := range candidates {
			if tree.Kind(path) != 0 && u.Contains(path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// putWithheld stores withheld paths unless the last head has the same, and returns their segments.
func (s *Store) putWithheld(ctx context.Context, next map[string]bool) ([]format.SegmentRef, error) {
	if own := s.own(); maps.Equal(next, own.withheld) && !s.hasDamagedSegment() {
		return own.head.Withheld, nil
	}
	return s.putChange(ctx, &change{paths: slices.Collect(maps.Keys(next))}, func(string) *merkle.Entry { return nil })
}

// withheld reads the withheld paths of a head.
func (r reader) withheld(ctx context.Context, h *format.Head) (map[string]bool, error) {
	paths := make(map[string]bool)
	for _, ref := range h.Withheld {
		segment, err := r.segment(ctx, h.Name.Node, ref)
		if err != nil {
			return nil, err
		}
		for _, e := range segment.Entries {
			paths[e.Path] = true
		}
	}
	return paths, nil
}
