package replica

import (
	"slices"
	"syscall"
	"time"

	"resonate/folder"
	"resonate/internal/sys/errkind"
	"resonate/replica/internal/core/disk/placer"
	"resonate/transfer"
)

// dropFetched removes the fetched files that still wait when Run ends. The next run reuses only large ones.
func (r *Replica) dropFetched() {
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			if in.content.Ready() && !transfer.IsLong(in.content.Temp()) {
				r.discardContent(in)
			}
		}
	}
}

// A tempsHost is a replica as package temps needs it.
type tempsHost struct{ r *Replica }

func (h tempsHost) Unmark(temp string) { h.r.marks.UndoAt(temp) }

func (h tempsHost) Failed(cause error) {
	if cause != nil {
		h.r.problems.Report(historyOwner, folder.StateDir, "the history cannot be written: "+cause.Error(), remedyFor(cause))
	} else {
		h.r.problems.Clear(historyOwner, folder.StateDir)
	}
}

// A directory with its own encryption policy or quota project refuses renames and links across its border (EXDEV). So a
// new file is first copied to a temporary file beside its path, and a displaced file is copied to the history
// afterwards. This node finds such directories by trying.

// tempAt returns a temporary name to which the file at path can be renamed.
func (r *Replica) tempAt(path string) string {
	if dir := dirOf(path); r.at(dir).is(noRenames) {
		return r.folder.TempIn(dir)
	}
	return r.folder.TempName()
}

// prepareAcrossDevices prepares p again, whose rename failed with cause, with a temporary file beside the path.
func (r *Replica) prepareAcrossDevices(p *placer.Prepared, cause error) (err error) {
	dir, elsewhere := dirOf(p.Path), isInOtherDir(p.Content, p.Path)
	if r.at(dir).is(noRenames) && !elsewhere {
		return cause
	}
	r.paths.mark(dir, noRenames)
	if elsewhere {
		if p.Content.Disk().Size > r.temps.CopyLimit && r.isQueued(p) {
			return cause // blocked then calls bringBeside
		}
		beside, err := r.placer.Copy(*p.Content, r.tempAt(p.Path)+folder.Partial)
		if err != nil {
			return err
		}
		r.placer.Discard(p.Content, p.Path)
		*p.Content = beside
	}
	p.Away = ""
	*p, _, err = r.preparePut(p.Put, r.flushNow)
	return err
}

// isQueued reports whether p applies a version from the queue of its path, which is tried again if it fails.
func (r *Replica) isQueued(p *placer.Prepared) bool {
	at := r.at(p.Path)
	return at.rebase == nil && slices.ContainsFunc(at.incoming, func(in *incoming) bool { return &in.content == p.Content })
}

// isInOtherDir reports whether c has a file outside the directory of path.
func isInOtherDir(c *placer.Content, path string) bool {
	return c.Ready() && dirOf(c.Temp()) != dirOf(path)
}

// bringBeside starts a worker that copies the large temporary file of in beside its path, if that would fix cause.
func (r *Replica) bringBeside(in *incoming, cause error) bool {
	if !errkind.Is(cause, syscall.EXDEV) || !isInOtherDir(&in.content, in.path) {
		return false
	}
	old := in.content.Take()
	temp := r.tempAt(in.path) + folder.Partial
	in.phase = phaseCopying
	r.loop.Go(func() {
		beside, err := r.placer.Copy(old, temp)
		r.loop.Post(func() {
			r.placer.Discard(&old, in.path)
			in.phase = phaseQueued
			if err == nil {
				in.content = beside
			}
			if !slices.Contains(r.at(in.path).incoming, in) {
				r.unfetch(in)
			} else if err != nil {
				r.blocked(in, err, time.Now())
			}
			r.resume(in.path)
		})
	})
	return true
}
