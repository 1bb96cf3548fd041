package replica

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/peers/joining"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A joining node may have files that no version of the folder replaces, and that would still change what the folder's
// files mean: the contents of a directory where the folder has a file, a journal beside its database, or a loose ref
// that hides its packed one. They are renamed to conflict copies before the folder's version is put in place. The scan
// finds that like a user's rename, also after a crash.

// setAsideJoinFiles returns an obstacle until such files are out of the way of a step, on the disk and in the tree.
func (ap *applier) setAsideJoinFiles(in *incoming, s reconcile.Step) error {
	if s.Do != reconcile.DoPut || in.own || !in.theirs.Live() || !ap.newcomer.Contested(in.path) {
		return nil
	}
	if e := s.Plan.Entry; e == nil || e.Version.Origin() != in.theirs.Version.Origin() { // the folder's version does not win
		return nil
	}
	mine := ap.tree.Get(in.path)
	copies := make(map[string]string) // by path
	switch yields := ap.newcomer.Yields(in.path); {
	case yields && mine.IsDir() && !in.theirs.IsDir():
		copies[in.path] = reconcile.ConflictPath(in.path, mine)
	case joining.IsPackedRefs(in.path):
		// The refs have to be in the tree first. Their repairs do not count, because those wait for this file.
		if ap.backlog.busyAt(unsent&^mergingRefs, folder.Below(merkle.Join(dirOf(in.path), "refs"))) {
			return retrySoon(in)
		}
		for _, ref := range ap.git.Hiding(in.path, cmp.Or(in.content.Temp(), in.path)) {
			if ap.newcomer.OnlyHere(ref) {
				copies[ref] = reconcile.ConflictPath(ref, ap.tree.Get(ref))
			}
		}
	case yields && mine.Kind == merkle.File:
		for _, journal := range appfiles.Journals(in.path) {
			if ap.newcomer.OnlyHere(journal) && ap.tree.Get(journal).Size > 0 && ap.IsDatabase(in.path) {
				copies[journal] = reconcile.ConflictPath(in.path, mine) + strings.TrimPrefix(journal, in.path)
			}
		}
	}
	if len(copies) == 0 {
		return nil
	}
	if !ap.newcomer.Sorting() {
		if err := ap.renameJoinFiles(in, s.Plan, copies); err != nil {
			return err
		}
	}
	return retrySoon(in)
}

func retrySoon(in *incoming) error {
	in.pause(reconcile.ForRetry, time.Now().Add(quietTime))
	return obstacle{why: reconcile.ForRetry}
}

// renameJoinFiles renames the paths that are keys of copies, unless that is done.
func (ap *applier) renameJoinFiles(in *incoming, plan reconcile.Plan, copies map[string]string) error {
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		if ap.folder.DiskAt(path).Kind != ap.tree.Kind(path) {
			ap.markForScan(path)
			continue
		}
		if slices.Contains(appfiles.Journals(in.path), path) {
			if err := ap.keepDatabaseOf(path, in.path, plan); err != nil {
				return err
			}
		}
		if err := ap.placer.Direct.Rename("join.aside", path, copies[path]); folder.IgnoreMissing(err) != nil {
			return err
		}
		ap.log.Info("conflict with the folder that is being joined: both versions are kept", "path", path, "copy", copies[path])
		ap.markForScan(path)
		ap.markForScan(copies[path])
	}
	return nil
}

// keepDatabaseOf checks that no program uses a journal, and copies its database unless the plan does.
func (ap *applier) keepDatabaseOf(journal, database string, plan reconcile.Plan) error {
	probe := ap.mountView.probe()
	if err := cmp.Or(probe.Check(database), probe.Check(journal)); err != nil || plan.Copy != nil {
		return err
	}
	return ap.copyDatabase(database, reconcile.ConflictPath(database, ap.tree.Get(database)))
}
