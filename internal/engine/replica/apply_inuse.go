package replica

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file connects package inuse to the incoming versions. On Windows, a program or a virus scanner can also keep
// others from reading a file. Such a file is reported and tried again. It never counts as deleted.

// An inUseHost is the applier as package inuse needs it.
type inUseHost struct{ ap *applier }

func (h inUseHost) IsOpen(file string) bool { return h.ap.mountView.probe().IsOpen(file) }

func (h inUseHost) Awaits(path string, version merkle.Vector) bool {
	e := h.ap.tree.Get(path)
	return h.ap.at(path).is(inbound) || e == nil || !e.Version.Vector.Covers(version)
}

// checkUnused returns an error if putting e at path would take a file from a program.
func (ap *applier) checkUnused(path string, e *merkle.Entry, probe inuse.Probe) error {
	if renamed := !e.Live() && ap.mountView.arrivedAs(path, e) != ""; renamed || reconcile.EditsInPlace(ap.tree.Get(path), e) {
		return probe.CheckEdit(path)
	}
	return probe.Check(path)
}

// checkPut is checkUnused for a put.
func (ap *applier) checkPut(put *placer.Put) error {
	does := put.Action()
	switch displaces := does == placer.Swap || does == placer.Remove; {
	case displaces && put.CopyPath == "":
		probe := ap.mountView.probe()
		if size := ap.catalog.CurrentDisk(put.Path).Size; put.InGroup {
			probe.NoDatabase = size > 0 && !appfiles.IsDatabaseSize(size) && appfiles.Named(put.Path).Root == put.Path
		}
		probe.NoWriter = put.NoWriter
		return ap.checkUnused(put.Path, put.Entry, probe)
	case displaces, does == placer.Create && ap.backlog.databaseOf(put.Path) != "":
		return ap.mountView.probe().Check(put.Path)
	}
	return nil
}

// openFileObstacle returns the obstacle of a step that concerns a file which a program has open, here or at a peer.
func (ap *applier) openFileObstacle(in *incoming, s reconcile.Step) obstacle {
	err := ap.checkOpenFiles(in, s)
	if o, ok := errors.AsType[obstacle](err); ok || err == nil {
		return o
	}
	return obstacle{why: reconcile.ForWriter, cause: inuse.ReasonOf(err, in.path)}
}

// checkOpenFiles returns why a version has to wait before its put is prepared. A program that keeps writing would
// otherwise cause a download or a conflict copy for each version.
func (ap *applier) checkOpenFiles(in *incoming, s reconcile.Step) error {
	switch s.Do {
	case reconcile.DoFetch, reconcile.DoAskAuthors, reconcile.DoLockForMerge, reconcile.DoAwaitBatch, reconcile.DoPut:
	default:
		return nil
	}
	if s.Do == reconcile.DoFetch && ap.waiting.Has(in.path, in.theirs) { // the store keeps the only copy that is needed
		if err := ap.checkUnused(in.path, in.theirs, ap.mountView.probe()); err != nil {
			return err
		}
	}
	why, reported := ap.waits.Reported(in.path)
	fetchesPlainly := s.Do == reconcile.DoFetch && s.Plan == reconcile.Plan{Entry: in.theirs} && !in.own
	switch database := ap.backlog.databaseOf(in.path); {
	case fetchesPlainly && reported && why.Peer == "": // it is stored, and passed on
	case database != "":
		return ap.checkJournal(in, database, s)
	case s.Plan.Copy != nil, s.Do == reconcile.DoLockForMerge:
		if err := ap.mountView.probe().Check(in.path); err != nil {
			return err
		}
		if p := in.announcer(); ap.replication.HasOpen(p, in.path) {
			return inuse.Reason{File: in.path, Peer: p.Label()}
		}
	case s.Do == reconcile.DoFetch && reported:
		return ap.checkUnused(in.path, in.theirs, ap.mountView.probe())
	}
	return nil
}

// waitWhileInUse delays a version, however long.
func (ap *applier) waitWhileInUse(in *incoming, why inuse.Reason, now time.Time) {
	hinders := reconcile.ForRetry
	switch {
	case why.Peer == "":
		in.metWriter, hinders = true, reconcile.ForWriter
	case why.File != in.path: // if the sender's database loses the conflict, this journal moves away with it
		in.want.Data = nil
		ap.backlog.unfetch(in)
	}
	in.pause(hinders, ap.waits.Note(in.path, in.theirs.Version.Vector, why, now))
	ap.retryAt(in.path, in.obstacle.until, now)
	if !ap.isWaiting(in.path) {
		return
	}
	in.obstacle.stuck = true
	in.acknowledgeEarlier()
	if b := in.inBatch; b != nil {
		delete(b.parts, in)
		in.inBatch = nil
	}
}

// acknowledgeEarlier answers all but the last announcement of each peer, so that they do not fill its window.
func (in *incoming) acknowledgeEarlier() {
	last := make(map[*peer]uint64)
	for _, a := range in.acks {
		last[a.to] = max(last[a.to], a.seq)
	}
	in.acks = slices.DeleteFunc(in.acks, func(a ack) bool {
		earlier := a.left == nil && a.seq < last[a.to]
		if earlier {
			a.to.Ack(a.seq)
		}
		return earlier
	})
}

// staysInUse is isWaiting for path and the other files of its database. A lock does not wait for these. It must bring
// their versions if they have just been closed, so those are retried at once.
func (ap *applier) staysInUse(path string) bool {
	if ap.waits.Len() == 0 {
		return false
	}
	files := ap.mountView.probe().Files(path)
	for _, file := range files {
		if in := ap.at(file).first(); in != nil && ap.isWaiting(file) && ap.waits.EndIfClosed(file) {
			in.endPause()
			ap.resume(file)
			ap.loop.WakeIn(0)
		}
	}
	return slices.ContainsFunc(files, ap.isWaiting)
}

// returnWritten makes conflict copies of the displaced files that programs have written to in the history.
func (ap *applier) returnWritten(now time.Time) {
	written, next := ap.displaced.Written(now)
	for _, k := range written {
		if !ap.ignores(k.Path, false) { // the name of its copy may match no pattern
			beside := ap.placer.Return(k.File, k.Path)
			ap.log.Warn("a program has written to a file that was replaced: it is kept as a conflict copy", "path", k.Path, "copy", beside)
			ap.markForScan(beside)
		}
	}
	if next > 0 {
		ap.loop.WakeIn(next)
	}
}
