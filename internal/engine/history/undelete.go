package history

import (
	"context"
	"time"
)

// Undelete brings back the last version of each covered path that is deleted, and returns the number of files. It puts
// them in place through host.
func (r *Restorer) Undelete(ctx context.Context, host Host, covers func(path string) bool) (files int, err error) {
	r = &Restorer{Folder: r.Folder, History: r.History, Host: host, Modes: r.Modes, Log: r.Log}
	choose := func(c *chooser) (wishes []restoreTarget) {
		for _, path := range c.paths() {
			if covers(path) && c.onDisk(path) == 0 && c.isDeleted(path) {
				wishes = append(wishes, c.previous(path))
			}
		}
		return consistent(wishes, time.Time.After)
	}
	err = r.plan(ctx, request{choose: choose}, func(j *restoring, wishes []restoreTarget) (err error) {
		if len(wishes) > 0 {
			_, err = j.run(ctx, wishes)
		}
		files = len(j.done)
		return err
	})
	return files, err
}
