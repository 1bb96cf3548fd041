package history

import (
	"context"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
)

// maxPreviewed is how many paths of each kind a preview names.
const maxPreviewed = 200

// PreviewRestore implements control.Restorer.
func (r *Restorer) PreviewRestore(ctx context.Context, p string, at time.Time) (control.RestorePreview, error) {
	return r.preview(ctx, restoration(p, at))
}

// PreviewRestoreDeleted implements control.Restorer.
func (r *Restorer) PreviewRestoreDeleted(ctx context.Context, dir string, paths []string) (control.RestorePreview, error) {
	return r.preview(ctx, restorationOfDeleted(dir, paths))
}

func (r *Restorer) preview(ctx context.Context, req request) (p control.RestorePreview, err error) {
	err = r.plan(ctx, req, func(j *restoring, wishes []restoreTarget) error {
		p.Unasked = j.failed.Unasked
		for _, w := range wishes {
			group := &p.Created
			switch {
			case w.kind == merkle.Dir:
				group = &p.Directories
			case len(w.candidates) == 0 && w.movedTo != "":
				group = &p.Moved
			case len(w.candidates) == 0:
				group = &p.Missing
			case r.onDisk(w.path) != 0:
				group = &p.Replaced
			}
			if group.Count++; group.Count <= maxPreviewed {
				group.First = append(group.First, w.path)
			}
		}
		return nil
	})
	return p, err
}
