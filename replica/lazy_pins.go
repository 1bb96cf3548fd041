package replica

import (
	"context"
	"fmt"

	"resonate/control"
	"resonate/replica/internal/core/state/loop"
)

// Pinned implements control.Pinner.
func (r *Replica) Pinned(ctx context.Context) (paths []string, err error) {
	err = r.loop.Do(ctx, func() { paths = r.pins.List() })
	return paths, err
}

// Pin implements control.Pinner.
func (r *Replica) Pin(ctx context.Context, paths []string) (int, error) {
	return r.changePins(ctx, paths, true, func(path string) error {
		if path != "" && !r.tree.Get(path).Live() && !r.tree.HasLive(path) && !r.at(path).is(unpublished) {
			return fmt.Errorf("%s: %w", path, control.ErrNotFound)
		}
		return nil
	})
}

// Unpin implements control.Pinner.
func (r *Replica) Unpin(ctx context.Context, paths []string) (int, error) {
	return r.changePins(ctx, paths, false, func(path string) error {
		if !r.pins.Has(path) && r.pins.Covers(path) {
			return fmt.Errorf("%s is pinned through a parent directory: unpin that: %w", path, control.ErrBadArgument)
		}
		return nil
	})
}

// changePins pins or unpins paths if all pass a check, and returns how many have changed.
func (r *Replica) changePins(ctx context.Context, paths []string, pinned bool, check func(string) error) (int, error) {
	return loop.Call(ctx, r.loop, func() (int, error) {
		if !r.o.Lazy {
			return 0, fmt.Errorf("all files are already on this disk, because the daemon runs without -lazy: %w", control.ErrBadArgument)
		}
		for _, path := range paths {
			if err := check(path); err != nil {
				return 0, err
			}
		}
		n, err := r.pins.Change(paths, pinned)
		r.cache.Recount()
		for _, path := range paths {
			r.fetchPinned(path)
		}
		return n, err
	})
}

// Whereabouts returns where the content of a path is: "here", "elsewhere" or "pinned".
func (r *Replica) Whereabouts(path string) string {
	where := "here"
	_ = r.loop.Do(r.ctx, func() {
		switch {
		case r.isNotDownloaded(path): // also a pinned file, until it has arrived
			where = "elsewhere"
		case r.pins.Covers(path):
			where = "pinned"
		}
	})
	return where
}

// fetchPinned starts the download of the missing pinned files at and below a path.
func (r *Replica) fetchPinned(path string) {
	if !r.pins.Covers(path) {
		return
	}
	if r.isNotDownloaded(path) {
		r.fetchAbsent(path)
	}
	for at := range r.tree.All(path) {
		if r.isNotDownloaded(at) {
			r.fetchAbsent(at)
		}
	}
}

// onDemand returns the cache's usage for the status, or nil without -lazy.
func (r *Replica) onDemand() *control.OnDemand {
	if !r.o.Lazy {
		return nil
	}
	out := r.cache.Usage()
	for _, p := range r.paths.with(demanded) {
		if in := p.first(); in != nil && in.want.Job().IsLong() {
			there, _ := in.want.Job().There()
			out.PartialBytes += there
		}
	}
	return out
}
