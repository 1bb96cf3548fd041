package history

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/safety/burstundo"
	"resonate/merkle"
)

// An Outcome lists the changes of a TakeBack that need no further try.
type Outcome struct {
	Done map[string]bool
	Lost []string // those whose earlier versions no history has
}

// TakeBack restores the versions that some changes have replaced, at the present names of their files. It leaves alone
// a file that has changed again. It puts the versions in place through host.
func (r *Restorer) TakeBack(ctx context.Context, host Host, changes map[string]burstundo.Change) (out Outcome, err error) {
	r = &Restorer{Folder: r.Folder, History: r.History, Host: host, Modes: r.Modes, Log: r.Log}
	changedAs := make(map[string]string) // by present name
	choose := func(c *chooser) (wishes []restoreTarget) {
		for _, path := range c.restorable() {
			if change, ok := changes[path]; ok && c.isAsLeft(path, change) {
				if w, ok := c.presentVersionAt(path, change.At); ok {
					wishes, changedAs[w.path] = append(wishes, w), path
				}
			}
		}
		return consistent(wishes, time.Time.Before)
	}
	err = r.plan(ctx, request{choose: choose}, func(j *restoring, wishes []restoreTarget) (err error) {
		if len(wishes) > 0 {
			_, err = j.run(ctx, wishes)
		}
		if ctx.Err() != nil {
			return err
		}
		out.Done = pathSetOf(slices.Collect(maps.Keys(changes))...)
		for _, missing := range j.failed.Missing {
			if j.notKept[missing.Path] && len(j.unasked) == 0 {
				out.Lost = append(out.Lost, missing.Path)
			} else {
				delete(out.Done, changedAs[missing.Path])
			}
		}
		return err
	})
	if len(out.Done) == len(changes) {
		err = nil
	}
	return out, err
}

// isAsLeft reports whether a change is the last one of its file, apart from renames.
func (c *chooser) isAsLeft(path string, change burstundo.Change) bool {
	states := c.past.of(path)
	i := states.at(change.At)
	if i == len(states)-1 {
		return false
	}
	now := c.past.state(c.past.present(ref{path, i}))
	if change.Deleted {
		return !now.live()
	}
	return now.live() && now.kind != merkle.Dir && now.content == change.Left
}
