package conflicts

import (
	"errors"
	"fmt"
	"slices"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// This file resolves a split by a choice: the old name is moved into the new one, file by file. All is checked before
// the first file is moved. If a step fails even so, the rest is still a split.

// A step deals with one path at or below the old name.
type step struct {
	old, new string
	info     safefs.Info // of old
	moves    bool        // old gets the new name. Otherwise it is discarded
}

// resolveSplit resolves a split, and returns what has become of its files.
func (r *Resolver) resolveSplit(c control.Conflict, keep control.Keep) ([]control.ResolvedCopy, error) {
	done := []control.ResolvedCopy{}
	switch {
	case keep == control.KeepBoth:
		return done, r.keepBothNames(c)
	case c.Split.To == "":
		return done, fmt.Errorf("%s was removed on one machine, and changed on another: delete it, or keep both: %w", c.Path, control.ErrBadArgument)
	}
	steps, err := r.planSteps(nil, c, c.Path, keep)
	if err == nil {
		err = r.checkAllHere(c.Path)
	}
	if err != nil {
		return done, fmt.Errorf("resolve %s: %w", c.Path, err)
	}
	for _, s := range steps {
		if err := r.take(s); err != nil {
			return done, fmt.Errorf("resolve %s: %w", s.old, err)
		}
		if s.info.Kind == safefs.Dir {
			continue
		}
		if done = append(done, control.ResolvedCopy{Path: s.old}); s.moves {
			done[len(done)-1].Now = s.new
		}
	}
	for _, s := range slices.Backward(steps) {
		if s.info.Kind != safefs.Dir {
			continue
		}
		if err := r.placer.RemoveEmpty("resolve.rmdir", s.old); err != nil {
			return done, fmt.Errorf("resolve %s: %w", c.Path, err)
		}
		r.o.Host.Decided(s.old)
	}
	return done, nil
}

// planSteps appends the steps for a path and all that is below it on disk, each directory before its contents.
func (r *Resolver) planSteps(steps []step, c control.Conflict, old string, keep control.Keep) ([]step, error) {
	s, err := r.planStep(old, newName(c, old), keep)
	if err != nil || s.info.Kind != safefs.Dir {
		return append(steps, s), err
	}
	steps = append(steps, s)
	entries, err := r.o.Folder.Root.ReadDir(old)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if steps, err = r.planSteps(steps, c, merkle.Join(old, e.Name), keep); err != nil {
			return nil, err
		}
	}
	return steps, nil
}

func (r *Resolver) planStep(old, new string, keep control.Keep) (step, error) {
	cat := r.o.Catalog
	info, err := r.o.Folder.Root.Lstat(old)
	if folder.Absent(err) {
		err = errNotHere(old)
	}
	if err != nil {
		return step{}, err
	}
	other, err := r.o.Folder.Root.Lstat(new)
	if err != nil && !folder.Absent(err) {
		return step{}, err
	}
	isDir, isFree := info.Kind == safefs.Dir, err != nil
	switch {
	case folder.KindOf(info.Kind) == 0 || folder.IsOurs(old) || cat.Ignores(old, isDir): // it might be sent from its new place
		return step{}, fmt.Errorf("%s is not synced: move it away or delete it first, or keep both", old)
	case cat.Skips(new, isDir), isFree && cat.Tree.Get(new).Live() && !r.o.Host.Paths().Flags(new).Any(pathview.Unpublished):
		return step{}, errNotHere(new)
	case !isFree && isDir != (other.Kind == safefs.Dir):
		return step{}, fmt.Errorf("only one of %s and %s is a directory: rename one of them first, or keep both", old, new)
	}
	s := step{old, new, info, isFree || !isDir && (keep == control.KeepTheirs || keep == control.KeepNewer && info.MTime > other.MTime)}
	if isDir {
		return s, nil
	}
	if err = errors.Join(r.checkStandsAlone(old, new), r.o.Host.CheckClosed(old)); err == nil && s.moves {
		err = r.o.Host.CheckClosed(new)
	}
	return s, err
}

func errNotHere(path string) error {
	return fmt.Errorf("%s is not stored or not synced on this machine: resolve it on another one, or keep both", path)
}

// checkAllHere fails if this disk lacks a file below a directory. That would be deleted with it, or keep it alive.
func (r *Resolver) checkAllHere(dir string) error {
	for path, e := range r.o.Catalog.Tree.All(dir) {
		if e.Live() && r.o.Catalog.Presence(path) != catalog.Here && !r.o.Host.Paths().Flags(path).Any(pathview.Unpublished) {
			return errNotHere(path)
		}
	}
	return nil
}

// checkStandsAlone fails for a file that is of use only with others, since a choice could mix those of both names.
func (r *Resolver) checkStandsAlone(names ...string) error {
	isDatabase := appfiles.IsDatabase(r.o.Folder.Root.OpenFile)
	eitherIsDatabase := slices.ContainsFunc(names, func(path string) bool { return isDatabase(appfiles.Named(path).Root) })
	for _, path := range names {
		u := appfiles.Named(path)
		if u.Kind == appfiles.Git {
			return fmt.Errorf("%s is a git repository: bring its commits to the new name with git and delete the old one, or keep both", u.Root)
		}
		for _, journal := range appfiles.Journals(u.Root) {
			if info, err := r.o.Folder.Root.Lstat(journal); eitherIsDatabase && err == nil && info.Size > 0 {
				return fmt.Errorf("the database %s has a journal: close its program, or move the files yourself, or keep both", u.Root)
			}
		}
	}
	return nil
}

// take carries out a step. It leaves an old directory in place.
func (r *Resolver) take(s step) (err error) {
	switch {
	case s.info.Kind == safefs.Dir && s.moves:
		err = r.placer.AddDir("resolve.mkdir", s.new, s.info.Mode)
	case s.info.Kind == safefs.Dir:
		return nil
	case s.moves:
		err = r.putCopy(s.old, control.Conflict{Path: s.new, Copies: []control.ConflictVersion{{Path: s.old}}})
	default:
		err = r.placer.ToHistory(s.old)
	}
	r.o.Host.Decided(s.old) // even after an error, and the old name first
	r.o.Host.Decided(s.new)
	return err
}
