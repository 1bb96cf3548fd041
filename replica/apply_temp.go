package replica

import (
	"errors"
	"slices"
	"syscall"

	"resonate/folder"
	"resonate/transfer"
)

// discardTemp removes the temporary file of in. If that is the last name of a user's hard-linked file, it goes to the
// history instead. A patched file belongs to the history, which takes it back.
func (r *Replica) discardTemp(in *incoming) {
	if folder.IsPatched(in.temp) {
		return
	}
	if in.linked {
		if info, err := r.root.Lstat(in.temp); err == nil && info.Links == 1 {
			r.temps.ArchiveOrRetry(in.temp, in.path)
			return
		}
	}
	r.temps.RemoveOrRetry("apply.unneeded", in.temp)
}

// dropFetched removes the fetched files that still wait when Run ends. The next run reuses only large ones.
func (r *Replica) dropFetched() {
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			if in.temp != "" && !transfer.IsLong(in.temp) {
				r.discardTemp(in)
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

// putAcrossDevices retries a put whose rename failed with cause, by way of a temporary file beside the path.
func (r *Replica) putAcrossDevices(p *putting, cause error) error {
	dir := dirOf(p.in.path)
	if r.at(dir).is(noRenames) && !r.tempInOtherDir(p.in) {
		return cause
	}
	r.paths.mark(dir, noRenames)
	if r.tempInOtherDir(p.in) {
		if p.in.disk.Size > r.temps.CopyLimit && p.over == nil && slices.Contains(r.at(p.in.path).incoming, p.in) {
			return cause // blocked then calls bringBeside
		}
		temp := r.tempAt(p.in.path) + folder.Partial
		disk, err := r.folder.CopyTemp(p.in.temp, temp, p.in.disk)
		if err != nil {
			return err
		}
		r.discardTemp(p.in)
		p.in.temp, p.in.disk, p.in.linked = temp, disk, false
	}
	return r.replace(p)
}

// tempInOtherDir reports whether the temporary file of in is outside the directory of its path.
func (r *Replica) tempInOtherDir(in *incoming) bool {
	return in.temp != "" && dirOf(in.temp) != dirOf(in.path)
}

// bringBeside starts a worker that copies the large temporary file of in beside its path, if that would fix cause.
func (r *Replica) bringBeside(in *incoming, cause error) bool {
	if !errors.Is(cause, syscall.EXDEV) || !r.tempInOtherDir(in) {
		return false
	}
	old := *in
	job := r.newJob(in, r.tempAt(in.path)+folder.Partial)
	job.Blocks = in.fetched
	in.fetching, in.temp, in.linked = true, "", false
	r.loop.Go(func() {
		disk, err := r.folder.CopyTemp(old.temp, job.Temp, old.disk)
		r.loop.Post(func() {
			r.discardTemp(&old)
			job.Ended(disk, err)
		})
	})
	return true
}
