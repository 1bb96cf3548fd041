package replica

import (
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
		h.r.problem(folder.StateDir, "the history cannot be written: "+cause.Error(), remedyFor(cause))
	} else if !h.r.catalog.CommitFailed() {
		h.r.problem(folder.StateDir, "", "")
	}
}
