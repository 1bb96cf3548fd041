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

// A version must not replace a file while a program writes to it, because the writes would go to the old file. Package
// inuse detects open files, and this file makes the incoming versions (apply.go) wait for them.
//
// On Windows, a program or a virus scanner can also keep others from reading a file. The file is then reported and
// retried, and never counts as deleted.

// An inUseHost gives package inuse access to the applier.
type inUseHost struct{ ap *applier }

func (h inUseHost) IsOpen(file string) bool { return h.ap.mountView.probe().IsOpen(file) }

func (h inUseHost) Awaits(path string, version merkle.Vector) bool {
	e := h.ap.tree.Get(path)
	return h.ap.at(path).is(inbound) || e == nil || !e.Version.Vector.Covers(version)
}

// checkUnused returns an error if a program has the file at path open, so that e has to wait.
func (ap *applier) checkUnused(path string, e *merkle.Entry, probe inuse.Probe) error {
	if renamed := !e.Live() && ap.mountView.arrivedAs(path, e) != ""; renamed || reconcile.EditsInPlace(ap.tree.Get(path), e) {
		return probe.CheckEdit(path)
	}
	return probe.Check(path)
}

// checkPut returns an error if the change on disk would replace or remove an open file, or create a journal beside an
// open database.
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

// openFileObstacle returns what the step s has to wait for because a file is open, here or on the sender. The obstacle
// is zero if the step can go ahead.
func (ap *applier) openFileObstacle(in *incoming, s reconcile.Step) obstacle {
	err := ap.checkOpenFiles(in, s)
	if o, ok := errors.AsType[obstacle](err); ok || err == nil {
		return o
	}
	return obstacle{why: reconcile.ForWriter, cause: inuse.ReasonOf(err, in.path)}
}

// checkOpenFiles returns an error if the step s has to wait for a file that is open here or on the sender. This check
// comes long before checkPut, because a program that keeps writing would otherwise cause a download or a conflict copy
// for each version.
func (ap *applier) checkOpenFiles(in *incoming, s reconcile.Step) error {
	switch s.Do {
	case reconcile.DoFetch, reconcile.DoAskAuthors, reconcile.DoLockForMerge, reconcile.DoAwaitBatch, reconcile.DoPut:
	default:
		return nil
	}
	if s.Do == reconcile.DoFetch && ap.waiting.Has(in.path, in.theirs) { // the content is already stored
		if err := ap.checkUnused(in.path, in.theirs, ap.mountView.probe()); err != nil {
			return err
		}
	}
	why, reported := ap.waits.Reported(in.path)
	fetchesPlainly := s.Do == reconcile.DoFetch && s.Plan == reconcile.Plan{Entry: in.theirs} && !in.own
	switch database := ap.backlog.databaseOf(in.path); {
	case fetchesPlainly && reported && why.Peer == "": // download it, so that other peers can get it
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

// waitWhileInUse schedules the retry of a version that waits for an open file. The wait has no time limit. So once the
// status shows it, the version leaves its batch, and its earlier announcements are acknowledged.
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

// acknowledgeEarlier acknowledges all but each peer's last announcement of in. A peer sends only a limited number of
// unacknowledged announcements, and a long wait must not use those up.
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

// staysInUse reports whether a version of path, or of another file of its database, waits for an open file. A lock
// request does not wait for such versions. If a file has just been closed, though, the lock must bring its version, so
// staysInUse ends that wait and retries the version at once.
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

// returnWritten finds the replaced files that a program has kept open and written to, although they are in the history
// by now. It moves them back into the folder as conflict copies.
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
