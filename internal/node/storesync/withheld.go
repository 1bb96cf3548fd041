package storesync

import (
	"context"
	"maps"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A file may become ignored after it has entered the tree. If no other machine has heard of it yet, the replica removes
// it from the tree. Otherwise its entry stays, but its content is never uploaded, and the head lists it as withheld.
// Other machines leave it out of a play like a missing file (replay.go), but do not wait for it.

// withholds reports whether the content of a file is not uploaded: it is ignored here, or on the machines that have it.
func (s *Store) withholds(path string) bool { return s.notServed[path] || s.o.Replica.Ignores(path) }

// disclose tells the replica that the file names in its tree are about to be stored, so that it can no longer remove
// them silently. It returns errNewerFirst if the replica has removed some while the contents were uploaded: the tree
// must then be copied again, or the head would reveal ignored names.
func (s *Store) disclose(ctx context.Context) error {
	current, err := s.o.Replica.Disclose(ctx)
	if err == nil && !current {
		return errNewerFirst
	}
	return err
}

// nextWithheld returns the paths that the next head lists as not uploaded on purpose: the ignored files in lacking, and
// the other ignored files of their repositories and databases.
func (s *Store) nextWithheld(lacking []string) map[string]bool {
	units, withheld := make(map[appfiles.Unit]bool), make(map[string]bool)
	for _, path := range lacking {
		if s.withholds(path) {
			units[appfiles.Named(path)] = true
		}
	}
	if len(units) == 0 {
		return nil
	}
	for _, path := range pathsOfUnits(&s.mirror, units) {
		if !s.mirror.Get(path).IsDir() && s.withholds(path) {
			withheld[path] = true
		}
	}
	return withheld
}

// pathsOfUnits returns the paths of a tree that, judged by their names, belong to the given repositories and databases.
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

// putWithheld stores the list of ignored paths whose contents are not uploaded, unless the last head has the same list.
// It returns the segments with the list.
func (s *Store) putWithheld(ctx context.Context, next map[string]bool) ([]format.SegmentRef, error) {
	if own := s.own(); maps.Equal(next, own.withheld) && !s.hasDamagedSegment() {
		return own.head.Withheld, nil
	}
	return s.putChange(ctx, &change{paths: slices.Collect(maps.Keys(next))}, func(string) *merkle.Entry { return nil })
}

// withheld reads the paths whose contents a head's writer does not upload, because they are ignored.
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
