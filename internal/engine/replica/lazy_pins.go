package replica

import (
	"context"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
)

// This file has the commands for pins. A lazy node downloads the files at and below a pinned path without waiting for a
// read, and never evicts them. lazyfiles.go explains files on demand.

// Pinned implements control.Daemon.
func (lz *lazyFiles) Pinned(ctx context.Context) (paths []string, err error) {
	err = lz.loop.Do(ctx, func() { paths = lz.pins.List() })
	return paths, err
}

// Pin implements control.Daemon.
func (lz *lazyFiles) Pin(ctx context.Context, paths []string) (int, error) {
	return lz.changePins(ctx, paths, true, func(path string) error {
		if path != "" && !lz.tree.Get(path).Live() && !lz.tree.HasLive(path) && !lz.at(path).is(unpublished) {
			return fmt.Errorf("%s: %w", path, control.ErrNotFound)
		}
		return nil
	})
}

// Unpin implements control.Daemon.
func (lz *lazyFiles) Unpin(ctx context.Context, paths []string) (int, error) {
	return lz.changePins(ctx, paths, false, func(path string) error {
		if !lz.pins.Has(path) && lz.pins.Covers(path) {
			return fmt.Errorf("%s is pinned through a parent directory: unpin that: %w", path, control.ErrBadArgument)
		}
		return nil
	})
}

// changePins pins or unpins paths, and returns how many have changed. It changes nothing if check fails for any of
// them.
func (lz *lazyFiles) changePins(ctx context.Context, paths []string, pinned bool, check func(string) error) (int, error) {
	return loop.Call(ctx, lz.loop, func() (int, error) {
		if !lz.o.Lazy {
			return 0, fmt.Errorf("all files are already on this disk, because the daemon runs without -lazy: %w", control.ErrBadArgument)
		}
		for _, path := range paths {
			if err := check(path); err != nil {
				return 0, err
			}
		}
		n, err := lz.pins.Change(paths, pinned)
		lz.cache.Recount()
		for _, path := range paths {
			lz.fetchPinned(path)
		}
		return n, err
	})
}

// ContentLocation returns where the content of a path is: "here", "elsewhere" or "pinned".
func (lz *lazyFiles) ContentLocation(path string) string {
	where := "here"
	_ = lz.loop.Do(lz.ctx, func() {
		switch {
		case lz.isNotDownloaded(path): // also a pinned file, until it has arrived
			where = "elsewhere"
		case lz.pins.Covers(path):
			where = "pinned"
		}
	})
	return where
}

// fetchPinned starts the download of the missing pinned files at and below a path.
func (lz *lazyFiles) fetchPinned(path string) {
	if !lz.pins.Covers(path) {
		return
	}
	if lz.isNotDownloaded(path) {
		lz.backlog.fetchAbsent(path)
	}
	for at := range lz.tree.All(path) {
		if lz.isNotDownloaded(at) {
			lz.backlog.fetchAbsent(at)
		}
	}
}

// onDemand returns the cache's usage for the status, or nil without -lazy.
func (lz *lazyFiles) onDemand() *control.OnDemand {
	if !lz.o.Lazy {
		return nil
	}
	out := lz.cache.Usage()
	for _, p := range lz.paths.with(demanded) {
		if in := p.first(); in != nil && in.want.Job().IsLong() {
			there, _ := in.want.Job().There()
			out.PartialBytes += there
		}
	}
	return out
}
