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

// A node that joins a folder (replica_join.go) may have local files that no version of the folder replaces, but that
// would change the meaning of the folder's files:
//
//   - the contents of a directory, where the folder has a file of that name;
//   - a journal beside a database, which SQLite would apply to the folder's database;
//   - a loose git ref, which hides the folder's packed ref.
//
// This file renames them to conflict copies before the folder's version is put in place. The scanner finds that like a
// user's rename, also after a crash.

// setAsideJoinFiles is for a node that is joining a folder. It renames the local files that are in the way of the step
// s to conflict copies. It returns an obstacle until the renames are both on disk and in the tree.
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

// retrySoon pauses in for quietTime, and returns the obstacle of that pause.
func retrySoon(in *incoming) error {
	in.pause(reconcile.ForRetry, time.Now().Add(quietTime))
	return obstacle{why: reconcile.ForRetry}
}

// renameJoinFiles renames each key of copies to its value. It skips the paths that have left the disk already.
func (ap *applier) renameJoinFiles(in *incoming, plan reconcile.Plan, copies map[string]string) error {
	for _, path := range slices.Sorted(maps.Keys(copies)) {
		if ap.folder.DiskAt(path).Kind != ap.tree.Kind(path) {
			ap.markForScan(path)
			continue
		}
		if slices.Contains(appfiles.Journals(in.path), path) {
			if err := ap.preserveDatabase(path, in.path, plan); err != nil {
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

// preserveDatabase prepares the rename of a journal to a conflict copy, which is useless without its database. It
// checks that neither file is open, and copies the database unless plan makes that copy anyway.
func (ap *applier) preserveDatabase(journal, database string, plan reconcile.Plan) error {
	probe := ap.mountView.probe()
	if err := cmp.Or(probe.Check(database), probe.Check(journal)); err != nil || plan.Copy != nil {
		return err
	}
	return ap.copyDatabase(database, reconcile.ConflictPath(database, ap.tree.Get(database)))
}
