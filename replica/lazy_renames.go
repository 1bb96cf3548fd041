package replica

import (
	"context"
	"time"

	"resonate/locking"
)

// A lazy node has renamed a file that it does not have (see package renamelog).
// The content may be gone, because the peer's own user has edited or deleted the file meanwhile. The peer then deletes
// the new name, and this node repeats the rename with the edited file.

// noteRename remembers a rename that is about to happen, if some content at or below from is only on other nodes.
func (r *Replica) noteRename(from, to string) error {
	if !r.o.Lazy || !r.isElsewhere(from) && !r.elsewhereBelow(from) {
		return nil
	}
	return r.renames.Add(from, to)
}

// repeatRename is called when a peer has given up a file. If this node has renamed the file, and a peer's edit has
// brought the old name back, it renames the edited file.
func (r *Replica) repeatRename(to string) {
	for _, from := range r.renames.FormerNames(to)[1:] {
		if e := r.tree.Get(from); r.isElsewhere(from) && e.Version.Author != r.self {
			r.loop.Go(func() {
				ctx, cancel := context.WithTimeout(r.ctx, repeatTime)
				defer cancel()
				if err := r.renameLocked(ctx, from, to); err != nil && r.ctx.Err() == nil {
					r.log.Warn("a file keeps its old name, because a peer has edited it during its rename",
						"path", from, "to", to, "cause", err)
				}
			})
			return
		}
	}
}

// renameLocked renames a file under the locks of both names.
func (r *Replica) renameLocked(ctx context.Context, from, to string) error {
	scopes := []locking.Scope{{Kind: locking.OnePath, Path: min(from, to)}, {Kind: locking.OnePath, Path: max(from, to)}}
	h, err := r.Hold(ctx, scopes, false)
	if err != nil {
		return err
	}
	defer r.loop.Post(func() { r.mountLocks.Drop(h) }) // the rename is published when it returns
	return r.RenameOver(ctx, from, to)
}

// repeatTime is how long a repeated rename waits for its locks.
const repeatTime = 10 * time.Second
