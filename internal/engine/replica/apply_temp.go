package replica

import (
	"slices"
	"syscall"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/pkg/sys/errkind"
)

// This file handles the temporary files of incoming versions (apply.go). They are normally renamed into place from the
// node's own directory.
//
// A directory with its own encryption policy or quota project refuses renames and links across its border (EXDEV). The
// node finds that out by trying, and sets the flag noRenames. A new file is then first copied to a temporary file
// beside its path, and a displaced file is copied to the history afterwards.

// dropFetched removes the downloaded files that are not applied yet when Run ends, except large ones, which the next
// run reuses.
func (ap *applier) dropFetched() {
	for _, queue := range ap.paths.queues() {
		for _, in := range queue {
			if in.content.Ready() && !transfer.IsLong(in.content.Temp()) {
				ap.backlog.discardContent(in)
			}
		}
	}
}

// A tempsHost gives package tempfiles access to the applier.
type tempsHost struct{ ap *applier }

func (h tempsHost) Unprotect(temp string) { h.ap.readOnly.UndoAt(temp) }

func (h tempsHost) Failed(cause error) {
	if cause != nil {
		h.ap.problems.Report(historyOwner, folder.StateDir, "the history cannot be written: "+cause.Error(), remedyFor(cause))
	} else {
		h.ap.problems.Clear(historyOwner, folder.StateDir)
	}
}

// tempAt returns a temporary name to which the file at path can be renamed.
func (ap *applier) tempAt(path string) string {
	if dir := dirOf(path); ap.at(dir).is(noRenames) {
		return ap.folder.TempIn(dir)
	}
	return ap.folder.TempName()
}

// prepareAcrossDevices prepares p again with a temporary file beside its path, after its rename has failed with cause.
// It returns cause if that cannot help, or if the file is too large to be copied on the loop.
func (ap *applier) prepareAcrossDevices(p *placer.Prepared, cause error) (err error) {
	dir, elsewhere := dirOf(p.Path), isInOtherDir(p.Content, p.Path)
	if ap.at(dir).is(noRenames) && !elsewhere {
		return cause
	}
	ap.paths.mark(dir, noRenames)
	if elsewhere {
		if p.Content.Disk().Size > ap.temps.CopyLimit && ap.isQueued(p) {
			return cause // blocked then calls copyBesidePath
		}
		beside, err := ap.placer.Copy(*p.Content, ap.tempAt(p.Path)+folder.Partial)
		if err != nil {
			return err
		}
		ap.placer.Discard(p.Content, p.Path)
		*p.Content = beside
	}
	p.Away = ""
	*p, _, err = ap.preparePut(p.Put, ap.flushNow)
	return err
}

// isQueued reports whether p applies a version from the queue of its path. Only then is the change retried after a
// failure.
func (ap *applier) isQueued(p *placer.Prepared) bool {
	at := ap.at(p.Path)
	return at.rebase == nil && slices.ContainsFunc(at.incoming, func(in *incoming) bool { return &in.content == p.Content })
}

// isInOtherDir reports whether c has a file outside the directory of path.
func isInOtherDir(c *placer.Content, path string) bool {
	return c.Ready() && dirOf(c.Temp()) != dirOf(path)
}

// copyBesidePath starts a worker that copies the temporary file of in to the directory of its path, if cause says that
// the file cannot be renamed there. It reports whether it has started one.
func (ap *applier) copyBesidePath(in *incoming, cause error) bool {
	if !errkind.Is(cause, syscall.EXDEV) || !isInOtherDir(&in.content, in.path) {
		return false
	}
	old := in.content.Take()
	temp := ap.tempAt(in.path) + folder.Partial
	in.phase = phaseCopying
	ap.loop.Go(func() {
		beside, err := ap.placer.Copy(old, temp)
		ap.loop.Post(func() {
			ap.placer.Discard(&old, in.path)
			in.phase = phaseQueued
			if err == nil {
				in.content = beside
			}
			if !slices.Contains(ap.at(in.path).incoming, in) {
				ap.backlog.unfetch(in)
			} else if err != nil {
				ap.blocked(in, err, time.Now())
			}
			ap.resume(in.path)
		})
	})
	return true
}
