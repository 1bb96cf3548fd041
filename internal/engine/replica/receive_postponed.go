package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A peer's version waits while a program here has the file open for writing, which may last for days. Meanwhile its
// sender may leave, and other peers may need the version. So this file stores such versions on disk, with package
// postponed, and announces them to the other peers.
//
// A stored version stays in its queue, but gives its temporary file to the store. It is applied in the usual way once
// the file is closed.

// storeWaiting saves on disk, and announces to the other peers, the incoming versions that wait for a program to close
// their files.
func (rc *receiver) storeWaiting(now time.Time) {
	for _, path := range rc.waits.ForPrograms() {
		in := rc.at(path).first()
		if in == nil || !in.metWriter || rc.waiting.Has(path, in.theirs) || !rc.mayStore(in) {
			continue
		}
		if rest := rc.waiting.Rest(now); rest > 0 {
			rc.loop.WakeIn(rest)
			break
		}
		if err := rc.storeSet(postponed.Files(path), now); err != nil {
			rc.log.Debug("a version that waits for an open file is not passed on yet", "path", path, "cause", err)
		}
	}
	rc.waiting.PruneAndSave()
}

// mayStore reports whether a version that waits for a program to close its file may be saved and passed on meanwhile.
// It must replace or delete a plain file without a conflict, and wait for nothing else.
func (rc *receiver) mayStore(in *incoming) bool {
	p, e, mine := rc.at(in.path), in.theirs, rc.tree.Get(in.path)
	moveAhead, _ := rc.notes.Awaited(in.path, e)
	switch {
	case in.own, in.forgottenBy != nil, in.renamed, in.inProgress(), in.order.Unproven(), moveAhead != "":
		return false
	case len(p.incoming) > 1, p.is(unpublished), appfiles.Named(in.path).Kind == appfiles.Git:
		return false
	case e.Live() && (e.Kind != merkle.File || !e.Link.IsZero()), !postponed.Replaces(in.path, e, mine):
		return false
	case e.Live() && e.Size > 0 && !in.content.Ready() && !rc.waiting.Has(in.path, e):
		return !rc.planner.needsContent(in, mine, reconcile.Plan{Entry: e})
	}
	return true
}

// fitsDatabase reports whether a version is consistent with the other files of its database on this disk. A journal is
// not if the database has a change that the journal's sender lacks. A database is not if a local journal has commits
// that the sender has not seen.
func (rc *receiver) fitsDatabase(in *incoming) bool {
	if database := rc.backlog.databaseOf(in.path); database != "" {
		// This is asked in each turn, so it must not start a scan, which would cause the next turn.
		return rc.isUntouched(database, nil) && rc.applier.senderWithOther(in, database) == nil
	}
	return !rc.applier.hasUnseenJournal(in)
}

// storeSet saves and announces the queued versions of files, which wait for a program's close. files is one file, or a
// database and its journals. It does nothing unless mayStore allows all of those versions.
func (rc *receiver) storeSet(files []string, now time.Time) error {
	isUnfit := func(path string) bool {
		in := rc.at(path).first()
		return in != nil && !(rc.mayStore(in) && rc.fitsDatabase(in))
	}
	isQueued := func(path string) bool { return rc.at(path).is(inbound) }
	if !slices.ContainsFunc(files, isQueued) || slices.ContainsFunc(files, isUnfit) {
		return nil
	}
	set := make(postponed.Set, len(files))
	for i, path := range files {
		in := rc.at(path).first()
		if set[i].Path = path; in == nil {
			continue
		}
		set[i].Entry = in.theirs
		if _, set[i].Blocks = rc.waiting.Content(path, in.theirs.Content); set[i].Blocks != nil || in.theirs.Size == 0 || !in.content.Ready() {
			continue
		}
		set[i].Blocks = in.content.Blocks()
		if err := rc.waiting.PutContent(in.content.Temp(), in.theirs.Content, now); err != nil {
			return err
		}
		in.content.Take()
	}
	rc.waiting.Put(set, now)
	for p := range rc.sessions.Receivers() {
		p.AnnounceWaiting(slices.DeleteFunc(slices.Clone(files), func(path string) bool { return !isQueued(path) }))
	}
	return nil
}

// queueWaiting queues the versions that were saved while their files were open, and are in no queue now, as after a
// start, or after a later version was dropped. The saved files of a database are known to belong together, so no peer
// has to confirm that.
func (rc *receiver) queueWaiting() {
	for set := range rc.waiting.Sets() {
		isQueued := func(path string) bool { return rc.at(path).is(inbound) }
		if rc.pause.On() || slices.ContainsFunc(postponed.Files(set[0].Path), isQueued) {
			continue
		}
		var order []*unitorder.Item
		for _, v := range set {
			rc.backlog.enqueue(&incoming{path: v.Path, theirs: v.Entry, metWriter: true})
		}
		for _, v := range set {
			order = append(order, rc.at(v.Path).first().order)
		}
		unitorder.Prove(order)
	}
}
