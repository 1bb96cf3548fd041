package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
	"unique"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A deletion is the wish for a deleted path.
type deletion struct {
	restoreTarget
	with string // the topmost directory below the chooser's top that the same run of deletions has taken, or ""
}

// deletions returns all that was deleted at and below top, by path.
func (c *chooser) deletions() (all []deletion) {
	within := make(map[string][]restoreTarget) // by absent directory
	absent := make(map[string]string)
	for _, path := range c.paths() {
		if !c.isDeleted(path) || c.onDisk(path) != 0 {
			continue
		}
		d := deletion{restoreTarget: c.previous(path)}
		if len(d.candidates) == 0 && c.onlyHeardOf(path) {
			continue
		}
		if c.incomplete && !slices.ContainsFunc(d.candidates, func(v version) bool { return c.mayBe(v, d.restoreTarget) }) {
			d.candidates = nil // the last version is in that history
		}
		dir := path
		if d.kind != merkle.Dir {
			dir, _ = merkle.SplitPath(path)
		}
		if d.with = c.topmostAbsent(dir, absent); d.with != "" && d.kind != merkle.Dir {
			within[d.with] = append(within[d.with], d.restoreTarget)
		}
		all = append(all, d)
	}
	begun := make(map[string]time.Time)
	for dir, wishes := range within {
		begun[dir] = beginOfLastRun(wishes)
	}
	for i, d := range all {
		// An empty directory may have gone just before the first file.
		if d.when.Before(begun[d.with].Add(-pauseOfDeletion)) {
			all[i].with = ""
		}
	}
	return all
}

// mayBe reports whether a candidate may be the wanted version, without reading it. By its time, it may be an older one.
func (c *chooser) mayBe(v version, w restoreTarget) bool {
	if v.stored != nil || v.StoredAs != "" || !identifies(w.content) || v.Time.After(w.since.Add(session.SkewStep)) {
		return true
	}
	return c.past.state(c.past.stateOfVersion(v)).content == w.content
}

// topmostAbsent returns the topmost directory below top that is absent and is dir or above it, or "". known has the
// earlier answers.
func (c *chooser) topmostAbsent(dir string, known map[string]string) string {
	found, ok := known[dir]
	if ok || len(dir) <= len(c.top) {
		return found
	}
	if c.onDisk(dir) != merkle.Dir {
		parent, _ := merkle.SplitPath(dir)
		found = cmp.Or(c.topmostAbsent(parent, known), dir)
	}
	known[dir] = found
	return found
}

// Deleted implements control.Restorer.
func (r *Restorer) Deleted(ctx context.Context, dir string) (out control.DeletedFiles, err error) {
	s, err := r.beginList(ctx, dir)
	if err != nil {
		return out, err
	}
	defer s.close()
	if err := r.fill(ctx, s, listTimeout, true); err != nil {
		return out, err
	}
	return control.DeletedFiles{Files: r.deletedFiles(s), Unasked: s.gaps()}, nil
}

// deletedFiles returns those of a survey, by path.
func (r *Restorer) deletedFiles(s *versionQuery) []control.DeletedFile {
	files := []control.DeletedFile{}
	for _, d := range r.newChooser(s).deletions() {
		if hasExpired := len(d.candidates) == 0 && len(s.unasked) == 0; hasExpired || d.kind == merkle.Dir {
			continue
		}
		f := control.DeletedFile{Path: d.path, Directory: d.with, Time: d.when}
		if last, _ := s.renames.of(d.path).last(); last.by != (unique.Handle[merkle.NodeID]{}) {
			f.Node = last.by.Value().String()
		} else {
			f.Here = last.own
		}
		if len(d.candidates) > 0 {
			f.Version = &d.candidates[0].Version
		}
		files = append(files, f)
	}
	return files
}

// RestoreDeleted implements control.Restorer.
func (r *Restorer) RestoreDeleted(ctx context.Context, dir string, paths []string) (v control.Version, err error) {
	err = r.plan(ctx, restorationOfDeleted(dir, paths), func(j *restoring, wishes []restoreTarget) error {
		if len(wishes) == 0 {
			return fmt.Errorf("nothing to restore: the files are back already, or no longer kept: %w", control.ErrNotFound)
		}
		v, err = j.run(ctx, wishes)
		return err
	})
	return v, err
}

// restorationOfDeleted is the request for some rows of the list of deleted files below dir.
func restorationOfDeleted(dir string, paths []string) request {
	paths = slices.Sorted(slices.Values(paths))
	isNamed := func(path string) bool {
		_, found := slices.BinarySearch(paths, path)
		return found && path != ""
	}
	only := make(pathSet)
	for _, path := range paths {
		if path != "" && folder.Below(dir)(path) && catalog.CheckPath(path) == nil {
			only[path] = true
		}
	}
	return request{top: dir, only: only, choose: func(c *chooser) (wishes []restoreTarget) {
		for _, d := range c.deletions() {
			if isNamed(d.path) || isNamed(d.with) && !appfiles.IsSwapFile(d.path) {
				wishes = append(wishes, d.restoreTarget)
			}
		}
		return consistent(wishes, time.Time.After)
	}}
}
