package replica

import (
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/transfer"
)

// A leftover is a temporary file that could not be taken where it belongs.
type leftover struct {
	path string // the path that it was displaced from, for the history; "": it is ours, and is removed
	next time.Time
}

// leftoverInterval is how often the loop retries a leftover.
const leftoverInterval = time.Second

// keepOrLeave moves a displaced file to the history. If that fails, the file stays displaced, as a temporary file,
// until the history can take it.
func (r *Replica) keepOrLeave(temp, path string) {
	r.marks.UndoAt(temp)
	if err := r.keep(temp, path); err != nil {
		r.leave(temp, path, err)
	}
}

// removeOrLeave removes a temporary file that was only ever ours.
func (r *Replica) removeOrLeave(l beneath.Label, temp string) {
	if err := r.root.Remove(l, temp); err != nil && !folder.Absent(err) {
		r.leave(temp, "", err)
	}
}

// unneeded removes the temporary file of in. If that is the last name of a user's hard-linked file, it goes to the
// history instead. A patched file is the history's, which takes it back.
func (r *Replica) unneeded(in *incoming) {
	if folder.IsPatched(in.temp) {
		return
	}
	if in.linked {
		if info, err := r.root.Lstat(in.temp); err == nil && info.Links == 1 {
			r.keepOrLeave(in.temp, in.path)
			return
		}
	}
	r.removeOrLeave("apply.unneeded", in.temp)
}

// dropFetched removes, when Run ends, the fetched files that still wait. Peers announce them again to the next run,
// which reuses only long files.
func (r *Replica) dropFetched() {
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			if in.temp != "" && !transfer.IsLong(in.temp) {
				r.unneeded(in)
			}
		}
	}
}

// leave schedules another try for a temporary file, and tells the user why.
func (r *Replica) leave(temp, path string, cause error) {
	r.leftovers[temp] = leftover{path, time.Now().Add(leftoverInterval)}
	r.problem(folder.StateDir, "the history cannot be written: "+cause.Error(), remedyFor(cause))
	r.loop.WakeIn(leftoverInterval)
}

// clearLeftovers tries again what is due.
func (r *Replica) clearLeftovers(now time.Time) {
	for temp, l := range r.leftovers {
		if wait := l.next.Sub(now); wait > 0 {
			r.loop.WakeIn(wait)
			continue
		}
		delete(r.leftovers, temp)
		if l.path == "" {
			r.removeOrLeave("leftover.remove", temp)
		} else if _, err := r.root.Lstat(temp); !folder.Absent(err) {
			r.keepOrLeave(temp, l.path)
		}
		if len(r.leftovers) == 0 && !r.catalog.CommitFailed() {
			r.problem(folder.StateDir, "", "")
		}
	}
}
