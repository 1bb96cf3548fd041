package history

import (
	"context"
	"io/fs"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A screen shows the newest rows of a list. This file finds the paths that these may concern, so that only those are
// surveyed.

// leastPaths is how many paths each history is asked for at least. A shorter list is known whole, with its length.
const leastPaths = 200

// A window is the paths whose versions came to the histories last.
type window struct {
	paths pathSet
	cut   time.Time // the other paths have no later version; zero: there are none
	// remote has the versions that the peers and the store have listed for those paths. They cannot be fetched.
	remote []version
}

// windowOf asks each history for its last paths.
func (r *Restorer) windowOf(ctx context.Context, s *versionQuery, l listing) (w window, err error) {
	own, cut, err := r.History.LastKept(ctx, s.top, l.last, l.absent)
	if err != nil {
		return w, err
	}
	versions, peersCut := s.askPeers(ctx, l)
	w = window{pathSetOf(own...), later(cut, peersCut), slices.Concat(versions, s.store.list(l.paths))}
	for _, v := range w.remote {
		isPresent := func() bool { return v.kind != merkle.Dir && r.onDisk(v.Path) != 0 }
		if v.Time.After(w.cut) && l.paths.covers(v.Path) && !w.paths.covers(v.Path) && !(l.absent && isPresent()) {
			w.paths[v.Path] = true
		}
	}
	w.remote = slices.DeleteFunc(w.remote, func(v version) bool { return !w.paths.covers(v.Path) })
	return w, nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// LastVersions implements control.Restorer.
func (r *Restorer) LastVersions(ctx context.Context, dir string, paths int) (all control.AllHistory, err error) {
	s, err := r.beginList(ctx, dir)
	if err != nil {
		return all, err
	}
	defer s.close()
	w, err := r.windowOf(ctx, s, listing{paths: s.only, last: max(paths, 1)})
	if err != nil {
		return all, err
	}
	if w.cut.IsZero() {
		return r.allHistory(ctx, s)
	}
	local, err := r.local(w.paths)
	s.versions = append(local, w.remote...)
	for _, v := range s.listed() {
		all.Versions = append(all.Versions, v.Version)
	}
	all.Unasked, all.More = s.gaps(), true
	return all, err
}

// beginList begins the survey for a list of what is kept at and below p.
func (r *Restorer) beginList(ctx context.Context, p string) (*versionQuery, error) {
	if err := catalog.CheckPath(p); err != nil {
		return nil, err
	}
	settled, err := r.Host.Settle(ctx, p, listTimeout)
	if err != nil {
		return nil, err
	}
	return r.newSurvey(ctx, p, settled.Peers), nil
}

// LastDeleted implements control.Restorer.
func (r *Restorer) LastDeleted(ctx context.Context, dir string, rows int) (out control.DeletedFiles, err error) {
	s, err := r.beginList(ctx, dir)
	if err != nil {
		return out, err
	}
	defer s.close()
	for paths := max(min(rows, maxLast/2)*2, leastPaths); ; paths = min(paths, maxLast/4) * 4 {
		w, err := r.windowOf(ctx, s, listing{paths: pathSetOf(dir), last: paths, absent: true})
		if err == nil {
			err = r.addDeletions(&w, s, paths)
		}
		if err == nil {
			s.only = w.paths
			err = r.addLaterNames(s)
		}
		if err == nil {
			err = r.fill(ctx, s, listTimeout, true)
		}
		if err != nil {
			return out, err
		}
		s.closePeers()
		files, found := w.finalRows(r.deletedFiles(s))
		if found >= rows || w.cut.IsZero() || paths == maxLast {
			return control.DeletedFiles{Files: files, Unasked: s.gaps(), More: !w.cut.IsZero()}, nil
		}
	}
}

// addDeletions adds the last deletions in the audit, up to most. Their versions may be stored under other names, or
// with a peer that is away. Only in that case may there be more rows among the earlier deletions.
func (r *Restorer) addDeletions(w *window, s *versionQuery, most int) error {
	search, err := r.Host.SearchAudit()
	if err != nil {
		return err
	}
	q, below := audit.Query{Deletions: true}, folder.Below(s.top)
	if s.top != "" {
		q = audit.Query{Paths: []string{s.top}, Below: []string{s.top}}
		for dir := range pathSetOf(s.top).above() {
			q.Paths = append(q.Paths, dir)
		}
	}
	return search.ReadBackward(q, func(it audit.Item) error {
		switch {
		case it.What != merkle.Tombstone || it.Kind.Lock():
			return nil
		case !it.Time.After(w.cut):
			return fs.SkipAll
		case most == 0:
			if len(s.unasked) > 0 {
				w.cut = it.Time
			}
			return fs.SkipAll
		}
		if most--; !below(it.Path) {
			w.paths[s.top] = true
		} else if it.Count > 0 || r.onDisk(it.Path) == 0 {
			w.paths[it.Path] = true
		}
		return nil
	})
}

// addLaterNames adds the names that the paths of a survey have got by moves within its top. A deleted file is listed
// under its last one.
func (r *Restorer) addLaterNames(s *versionQuery) error {
	for below := folder.Below(s.top); ; {
		p, err := readPast(r.Host, s.only)
		if err != nil {
			return err
		}
		before := len(s.only)
		for _, root := range s.only.roots() {
			top, _ := p.find(root)
			top.walk(root, func(_ string, n *node) {
				for _, at := range n.states {
					for _, next := range []string{at.movedTo(), at.carriedTo} {
						if next != "" && below(next) && !s.only.covers(next) && r.onDisk(next) == 0 {
							s.only[next] = true
						}
					}
				}
			})
		}
		if len(s.only) == before {
			return nil
		}
	}
}

// finalRows returns those of the deleted files in w whose rows a larger window would not change, and the number of
// rows. A directory is one row with the files that were deleted with it. The rows of one second are ordered by name.
func (w window) finalRows(files []control.DeletedFile) (final []control.DeletedFile, rows int) {
	type span struct{ first, last time.Time }
	dirs := make(map[string]span)
	for _, f := range files {
		run, known := dirs[f.Directory]
		if !known || f.Time.Before(run.first) {
			run.first = f.Time
		}
		dirs[f.Directory] = span{run.first, later(run.last, f.Time)}
	}
	delete(dirs, "")
	cut := w.cut
	for dir, run := range dirs {
		if mayHaveMore := !w.paths.covers(dir) && !run.first.Add(-pauseOfDeletion).After(w.cut); mayHaveMore {
			cut = later(cut, run.last)
		}
	}
	counted := make(map[string]bool)
	final = slices.DeleteFunc(files, func(f control.DeletedFile) bool {
		if !later(f.Time, dirs[f.Directory].last).Truncate(time.Second).After(cut) {
			return true
		}
		if !appfiles.IsSwapFile(f.Path) && (f.Directory == "" || !counted[f.Directory]) {
			counted[f.Directory] = true
			rows++
		}
		return false
	})
	return final, rows
}
