package history

import (
	"context"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// lock takes the locks of the paths that wishes would change.
func (r *Restorer) lock(ctx context.Context, wishes []restoreTarget) (unlock func(), err error) {
	if r.Lock == nil {
		return func() {}, nil
	}
	var paths []string
	for _, w := range wishes {
		if isDir := w.kind == merkle.Dir; isDir && r.onDisk(w.path) == 0 || !isDir && len(w.candidates) > 0 {
			paths = append(paths, w.path)
		}
		if w.isDatabase {
			paths = append(paths, appfiles.Journals(w.path)...)
		}
	}
	return r.Lock(ctx, paths, false)
}
