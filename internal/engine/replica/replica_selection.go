package replica

import (
	"context"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/subset/selection"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// A user can select which directories this machine stores. Package selection downloads and frees them. This file has
// the commands, and does that package's work in the replica.

var _ control.Selector = (*Replica)(nil)

// Selection implements control.Selector.
func (r *Replica) Selection(ctx context.Context, dir string) (control.Selection, error) {
	return loop.Call(ctx, r.loop, func() (control.Selection, error) {
		if err := catalog.CheckPath(dir); err != nil {
			return control.Selection{}, err
		}
		return r.selection.Describe(dir), nil
	})
}

// selectTimeout is how long Select waits for the user's last changes to be published.
const selectTimeout = 2 * time.Second

// Select implements control.Selector.
func (r *Replica) Select(ctx context.Context, change control.SelectionChange) error {
	// Publish the user's last changes first. Once a directory is unselected, a deletion in it would need approval.
	soon, cancel := context.WithTimeout(ctx, selectTimeout)
	defer cancel()
	_ = r.await(soon, folder.Below(change.Remove...), stagePublished)
	return r.loop.Try(ctx, func() error { return r.selection.Select(change) })
}

func (r *Replica) newSelection() *selection.Manager {
	return selection.New(selection.Config{
		SendOnly: r.o.Mode == Send, Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions, Replication: r.replication,
		Temps: r.temps, Placer: func() *placer.Placer { return r.placer }, Host: selectionHost{r}, Log: r.log,
	})
}

// A selectionHost implements selection.Host.
type selectionHost struct{ r *Replica }

func (h selectionHost) RulesChanged(dir string) { h.r.scanner.rulesChanged(dir) }
func (h selectionHost) Flush() error            { return h.r.flusher.Now() }
func (h selectionHost) Busy(path string) bool {
	return h.r.at(path).is(unpublished|inbound) || h.r.reread.Has(path, reread.FailedSync)
}
func (h selectionHost) Reading(dirs []string) bool {
	return h.r.backlog.busyAt(reconcile.Hashing|reconcile.AwaitingReread, folder.Below(dirs...))
}

func (h selectionHost) Evict(paths []string, may func(string) bool) { h.r.cache.Evict(paths, may) }

func (h selectionHost) AwaitFound(ctx context.Context) error {
	return h.r.await(ctx, folder.Below(""), stageFound)
}

func (h selectionHost) Unsent(dir string) bool {
	return h.r.backlog.busyAt(unsent|reconcile.Holding, folder.Below(dir))
}

func (h selectionHost) Removed(path string) {
	h.r.dropDisk(path)
	h.r.rules.Forget(path)
}

// moveLockTime is how long LockMove waits for the locks.
const moveLockTime = 10 * time.Second

func (h selectionHost) LockMove(ctx context.Context, from, to string) (release func(), err error) {
	r := h.r
	ctx, cancel := context.WithTimeout(ctx, moveLockTime)
	defer cancel()
	hold, err := r.Acquire(ctx, []locking.Scope{{Kind: locking.Tree, Path: min(from, to)}, {Kind: locking.Tree, Path: max(from, to)}}, HoldOptions{})
	return func() { r.loop.Post(func() { r.mountLocks.Drop(hold) }) }, err
}

// MoveUnstored publishes the move of a directory that is not on this disk, and reports whether it could.
func (h selectionHost) MoveUnstored(from, to string) bool {
	r := h.r
	return r.o.Mode == Both && !r.paths.any(inbound, folder.Below(from, to)) && r.publisher.publishMove(from, to) && !r.tree.Get(from).Live()
}

// DeleteUnstored deletes a directory that is not on this disk. It records the directory as being here, so that the
// scanner finds its absence as an ordinary deletion.
func (h selectionHost) DeleteUnstored(dir string) {
	h.r.setDisk(dir, index.Disk{Kind: merkle.Dir, Mode: h.r.tree.Get(dir).Mode}, nil)
	h.r.markForScan(dir)
}
