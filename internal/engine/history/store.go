package history

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// A storeHistory is the history in the folder's encrypted store. The zero value is empty.
type storeHistory struct {
	ctx    context.Context
	reader storehistory.Reader
	done   func()

	byPath  map[string][]version // the oldest first; also those that were moved, or whose contents are dropped
	movedTo map[string][]version
}

// open reads the list of versions. incomplete is as in an answer.
func (h *storeHistory) open(ctx context.Context, store Peer, ignored func(path string, isDir bool) bool) (incomplete string) {
	var err error
	if h.reader, h.done, err = store.Store(ctx); err != nil {
		return fmt.Sprintf("%s cannot be read: %v", store.Name, err)
	}
	if h.reader == nil {
		return ""
	}
	h.ctx, h.byPath, h.movedTo = ctx, make(map[string][]version), make(map[string][]version)
	all, err := h.reader.Versions()
	for i, stored := range all {
		if ignored(stored.Path, stored.Entry.IsDir()) {
			continue
		}
		v := version{kind: stored.Entry.Kind, dir: &stored.Entry.Attributes, from: h, stored: &all[i]}
		v.Peer, v.HistoryVersion = store.Name, stored.Kept()
		if h.byPath[v.Path] = append(h.byPath[v.Path], v); stored.MovedTo != "" {
			h.movedTo[stored.MovedTo] = append(h.movedTo[stored.MovedTo], v)
		}
	}
	if err != nil {
		return fmt.Sprintf("a part of %s cannot be read: %v", store.Name, err)
	}
	return ""
}

func (h *storeHistory) close() {
	if h.done != nil {
		h.done()
	}
}

// get implements source.
func (h *storeHistory) get(v version, w io.Writer) (*merkle.Entry, error) {
	return &merkle.Entry{Attributes: v.stored.Entry.Attributes}, h.reader.Copy(h.ctx, v.stored, w)
}

// isListed reports whether a version in the store can be read, and is more than the former name of a file.
func (v version) isListed() bool {
	return v.stored.Stored && (v.stored.MovedTo == "" || v.kind == merkle.Dir)
}

// storedState returns a version in the store as the audit would have it.
func (v version) storedState() state {
	return state{since: v.stored.Since, kind: v.kind, content: audit.ContentHash(v.stored.Entry.Content[:])}
}

// matches reports whether a version in the store has the kind and the content of a state.
func (s state) matches(v version) bool {
	return s.kind == v.kind && s.content == v.storedState().content
}

// as returns v as a version of a path, which may be another name of its file.
func (v version) as(path string) version {
	if v.Path != path {
		v.StoredAs, v.Path = v.Path, path
	}
	return v
}

// list returns the versions at and below some paths, and the directories above them.
func (h *storeHistory) list(paths pathSet) (out []version) {
	lists := paths.lists()
	for _, versions := range h.byPath {
		for _, v := range versions {
			if v.isListed() && lists(v) {
				out = append(out, v)
			}
		}
	}
	return out
}

// withTargets returns some paths, and those to which the store says that their files were moved.
func (h *storeHistory) withTargets(paths pathSet) pathSet {
	all := maps.Clone(paths)
	var next []string
	for path := range h.byPath {
		if paths.covers(path) {
			next = append(next, path)
		}
	}
	for i := 0; i < len(next); i++ {
		for _, v := range h.byPath[next[i]] {
			if to := v.stored.MovedTo; to != "" && !all.covers(to) {
				all[to], next = true, append(next, to)
			}
		}
	}
	return all
}

// underFormerNames returns the versions that the file at path had before it was last moved there, the oldest first.
func (h *storeHistory) underFormerNames(path string) (out []version) {
	for name, before := path, time.Now(); ; {
		var move version
		for _, v := range h.movedTo[name] {
			if v.Time.Before(before) && v.Time.After(move.Time) {
				move = v
			}
		}
		if move.stored == nil {
			slices.Reverse(out)
			return out
		}
		name, before, out = move.Path, move.Time, append(out, move.as(path))
		for _, v := range slices.Backward(h.byPath[name]) {
			if !v.Time.Before(before) {
				continue
			}
			if v.stored.Deleted { // another file had the name
				break
			}
			out = append(out, v.as(path))
		}
	}
}

// addRenamedInStore adds the versions from before the renames that only the store knows.
func (s *versionQuery) addRenamedInStore() {
	for path := range s.store.movedTo {
		if !s.covers(path) {
			continue
		}
		for _, v := range s.store.underFormerNames(path) {
			isKnown := slices.ContainsFunc(s.renamed[path], func(known version) bool { return known.stored == v.stored })
			if v.isListed() && v.kind != merkle.Dir && v.StoredAs != "" && !isKnown {
				s.renamed[path] = append(s.renamed[path], v)
			}
		}
		slices.SortStableFunc(s.renamed[path], byPathAndAge)
	}
}
