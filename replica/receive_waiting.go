package replica

import (
	"slices"
	"time"

	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/waiting"
	"resonate/replica/internal/core/peers/unitorder"
)

// This file connects package waiting to the incoming versions. A stored version stays in its queue, without its
// content, and takes the usual way once the file is closed.

// storeWaiting stores the versions whose wait for a program is reported, and passes them on.
func (r *Replica) storeWaiting(now time.Time) {
	for _, path := range r.waits.ForPrograms() {
		in := r.at(path).first()
		if in == nil || !in.metWriter || r.waiting.Has(path, in.theirs) || !r.mayStore(in) {
			continue
		}
		if rest := r.waiting.Rest(now); rest > 0 {
			r.loop.WakeIn(rest)
			break
		}
		if err := r.storeSet(waiting.Files(path), now); err != nil {
			r.log.Debug("a version that waits for an open file is not passed on yet", "path", path, "cause", err)
		}
	}
	r.waiting.Tend()
}

// mayStore reports whether a version simply replaces or deletes a file, and lacks nothing but the program's close.
func (r *Replica) mayStore(in *incoming) bool {
	p, e, mine := r.at(in.path), in.theirs, r.tree.Get(in.path)
	moveAhead, _ := r.notes.Awaited(in.path, e)
	switch {
	case in.own, in.forgottenBy != nil, in.renamed, in.underWay(), in.order.Unproven(), moveAhead != "":
		return false
	case len(p.incoming) > 1, p.is(unpublished), unit.Named(in.path).Kind == unit.Git:
		return false
	case e.Live() && (e.Kind != merkle.File || !e.Link.IsZero()), !waiting.Replaces(in.path, e, mine):
		return false
	case e.Live() && e.Size > 0 && !in.content.Ready() && !r.waiting.Has(in.path, e):
		return !r.needsContent(in, mine, reconcile.Plan{Entry: e})
	}
	return true
}

// fitsDatabase reports whether a version and the other files of its database were made for each other.
func (r *Replica) fitsDatabase(in *incoming) bool {
	if database := r.databaseOf(in.path); database != "" {
		survey := r.root.Survey()
		defer survey.Close()
		// This is asked in each turn, so it must not start a scan, which would cause the next turn.
		return r.isUntouched(database, survey, nil) && r.senderWithOther(in, database) == nil
	}
	return !r.hasUnseenJournal(in)
}

// storeSet stores the queued versions of some files, if all can be.
func (r *Replica) storeSet(files []string, now time.Time) error {
	isUnfit := func(path string) bool {
		in := r.at(path).first()
		return in != nil && !(r.mayStore(in) && r.fitsDatabase(in))
	}
	isQueued := func(path string) bool { return r.at(path).is(inbound) }
	if !slices.ContainsFunc(files, isQueued) || slices.ContainsFunc(files, isUnfit) {
		return nil
	}
	set := make(waiting.Set, len(files))
	for i, path := range files {
		in := r.at(path).first()
		if set[i].Path = path; in == nil {
			continue
		}
		set[i].Entry = in.theirs
		if _, set[i].Blocks = r.waiting.Content(path, in.theirs.Content); set[i].Blocks != nil || in.theirs.Size == 0 || !in.content.Ready() {
			continue
		}
		set[i].Blocks = in.content.Blocks()
		if err := r.waiting.PutContent(in.content.Temp(), in.theirs.Content, now); err != nil {
			return err
		}
		in.content.Take()
	}
	r.waiting.Put(set, now)
	for _, p := range r.peers {
		p.AnnounceWaiting(slices.DeleteFunc(slices.Clone(files), func(path string) bool { return !isQueued(path) }))
	}
	return nil
}

// queueWaiting queues the stored versions that are in no queue: after a start, or if a later version was given up.
func (r *Replica) queueWaiting() {
	for set := range r.waiting.Sets() {
		isQueued := func(path string) bool { return r.at(path).is(inbound) }
		if r.pause.On() || slices.ContainsFunc(waiting.Files(set[0].Path), isQueued) {
			continue
		}
		var order []*unitorder.Item
		for _, v := range set {
			r.enqueue(&incoming{path: v.Path, theirs: v.Entry, metWriter: true})
		}
		for _, v := range set {
			order = append(order, r.at(v.Path).first().order)
		}
		unitorder.Prove(order)
	}
}
