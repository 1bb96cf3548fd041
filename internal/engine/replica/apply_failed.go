package replica

import (
	"errors"
	"syscall"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
	"resonate/syncproto"
)

// This file decides what happens when a step of apply.go fails or has to wait.

// These texts report a version whose downloaded data does not match its hash.
const (
	causeChanging  = "it keeps changing on the machine that sends it, or is damaged there"
	remedyChanging = "close it in the program that writes it, ignore it, or run there: resonate check -read; resonate retries automatically"
)

// blocked handles the error that has stopped the version in. It records what the version waits for, and schedules the
// retry. An unexpected error is reported as a problem, and retried with a back-off of up to 30 seconds.
func (ap *applier) blocked(in *incoming, err error, now time.Time) {
	switch o, _ := errors.AsType[obstacle](err); {
	case o.why == reconcile.ForPath:
		ap.backlog.awaitPath(in, o.path, now)
		return
	case errors.Is(err, transfer.ErrMetered):
		ap.backlog.awaitUnmetered(in, now)
		return
	case o.exists():
		in.obstacle.why = o.why
	case folder.Absent(err), errors.Is(err, safefs.ErrOtherInode): // a user has moved it, its directory, or its temporary file
		ap.markForScan(dirOf(in.path))
		ap.markForScan(in.path)
		if _, gone := ap.root.Lstat(in.content.Temp()); in.content.Ready() && folder.Absent(gone) {
			in.content.Take()
		}
		ap.backlog.yieldToUser(in, now)
		ap.backlog.countFutile(in, err, now)
	case ap.copyBesidePath(in, err):
		return
	case errors.Is(err, errChangedHere):
		ap.backlog.yieldToUser(in, now)
		ap.backlog.countFutile(in, err, now)
	case errors.Is(err, transfer.ErrNoSource): // the version is retried sooner if a peer connects
		in.tries++
		in.pause(reconcile.ForSource, now.Add(30*time.Second))
		if ap.catalog.IsWithheld(in.path) {
			ap.backlog.withheld.missed(in, false)
		} else if !ap.paths.undoes(in) && len(ap.backlog.unasked(in)) == 0 {
			ap.backlog.fetcher.SearchHere(&in.want)
		}
	case probe.MayBeName(err) && ap.unstorable.Suspect(in.path): // this disk may refuse the name
		in.pause(reconcile.ForRetry, now)
	case errors.Is(err, safefs.ErrInUse):
		ap.waitWhileInUse(in, inuse.ReasonOf(err, in.path), now)
		return
	default:
		in.tries++
		in.pause(reconcile.ForRetry, now.Add(min(200*time.Millisecond<<min(in.tries, 8), 30*time.Second)))
		if folder.NoRoom(err) && in.tries > 1 { // the history freed space after the first try
			in.noRoom = err
			ap.loop.WakeIn(0)
		}
		if full, refused := errors.AsType[*diskspace.FullError](err); refused {
			ap.backlog.reportNoRoom(in.path, full, now)
			break
		}
		ap.pruner.Failed(in.theirs.Size, err)
		remedy := remedyFor(err)
		if errkind.Is(err, syscall.ENOSPC) {
			if free, all, _ := ap.root.Inodes(); free == 0 && all > 0 {
				remedy = "the disk has no free inodes: remove some files; resonate retries automatically"
			}
		}
		cause := "the peer's version cannot be applied: " + err.Error()
		if errors.Is(err, syncproto.ErrWrongHash) {
			cause, remedy = causeChanging, remedyChanging
		}
		ap.problem(in.path, cause, remedy)
	}
	ap.retryAt(in.path, in.obstacle.until, now)
}
