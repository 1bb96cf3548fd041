package storesync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"resonate/merkle"
)

// This file finds out whether removing the store would lose data, for "resonate store remove".

// Unfetched fetches what the store has, and describes what would still be lost if the store were removed.
func (s *Store) Unfetched(ctx context.Context) ([]Problem, error) {
	var list []Problem
	err := s.call(ctx, func(ctx context.Context) (err error) {
		if !s.mayRead() {
			return nil
		}
		if err := s.refresh(ctx); err != nil {
			return err
		}
		s.readLast = false
		if err := s.fullRound(ctx); errors.Is(err, errInterrupted) { // after other failures, the list says what is left
			return err
		}
		list, err = s.unfetchedProblems(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// unfetchedProblems describes the files in the store that this machine lacks. A file that is ignored or not selected
// here is reported only if its writer is no longer a member.
func (s *Store) unfetchedProblems(ctx context.Context) ([]Problem, error) {
	isStored := func(e *merkle.Entry) bool { return s.all(e, s.index.has) }
	list, views := append(s.headProblems(), s.formerProblems()...), s.offering()
	for _, node := range merkle.SortedNodes(views) {
		v := views[node]
		if err := s.noteUnfetched(ctx, v); err != nil {
			return nil, err
		}
		paths := slices.Clone(v.unfetched)
		if s.isRetired(node) { // formerProblems has reported the versions that were never fetched
			paths = s.notOnDisk(v, v.tree.Paths(), isStored)
		} else if v.missing > 0 { // its pack may only be late, or its download denied
			paths = append(paths, v.example)
		}
		if len(paths) > 0 {
			list = append(list, Problem{
				Cause:  fmt.Sprintf("this machine lacks %s which %s has stored", someFiles(len(paths), paths[0]), s.nameOf(node)),
				Remedy: "select and sync everything here, or make sure that another machine has it",
			})
		}
	}
	return list, nil
}

// notOnDisk returns the candidates for which counts is true, and whose content in v is the synced one, but is not on
// this machine's disk. Such files are usually ignored or not selected.
func (s *Store) notOnDisk(v *view, candidates iter.Seq[string], counts func(*merkle.Entry) bool) (paths []string) {
	files := s.o.Replica.Contents()
	for path := range candidates {
		e := v.tree.Get(path)
		if mine := s.mirror.Get(path); !hasContent(mine) || mine.Content != e.Content || !counts(e) {
			continue
		}
		if f, err := files.OpenContent(path, e.Content); err == nil {
			f.Close()
		} else {
			paths = append(paths, path)
		}
	}
	return paths
}
