package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"resonate/control"
	"resonate/durable"
	"resonate/folder"
	"resonate/merkle"
)

// What is pinned is always on the disk of a lazy node, with all that lies below: it comes at once, and never goes. That
// is the user's word, and so it outlives the process.

// pinsFile has a line for each path that is pinned, quoted as in Go, in the node's state directory.
const pinsFile = "pinned"

// loadPins takes over what an earlier run was told.
func (r *Replica) loadPins() error {
	r.pins = make(map[string]bool)
	text, err := os.ReadFile(filepath.Join(r.folder.State, pinsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read what is pinned: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		if path, err := strconv.Unquote(strings.TrimSuffix(line, "\n")); err == nil {
			r.pins[path] = true
		}
	}
	return nil
}

func savePins(state string, pins map[string]bool) error {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(pins)) {
		text.WriteString(strconv.Quote(path) + "\n")
	}
	if err := durable.ReplaceFile(filepath.Join(state, pinsFile), []byte(text.String())); err != nil {
		return fmt.Errorf("save the pins: %w", err)
	}
	return nil
}

// movePins has the pins at and below from follow a rename. A file's old name stays pinned, too: editors save by renaming
// the file away, and writing a new one.
func (r *Replica) movePins(from, to string) {
	moved := slices.DeleteFunc(slices.Collect(maps.Keys(r.pins)), func(pin string) bool { return !folder.Below(from)(pin) })
	if len(moved) == 0 {
		return
	}
	for _, pin := range moved {
		if r.pins[to+pin[len(from):]] = true; r.tree.Get(to).IsDir() {
			delete(r.pins, pin)
		}
	}
	if err := savePins(r.folder.State, r.pins); err != nil {
		r.log.Warn("a pin follows a rename only until the next start", "path", to, "cause", err)
	}
}

// isPinned tells whether a path is pinned, or a directory above it.
func (r *Replica) isPinned(path string) bool {
	if len(r.pins) == 0 {
		return false
	}
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		if r.pins[path] {
			return true
		}
	}
	return r.pins[""]
}

// Pinned implements control.Pinner.
func (r *Replica) Pinned(ctx context.Context) (paths []string, err error) {
	err = r.loop.Do(ctx, func() { paths = slices.Sorted(maps.Keys(r.pins)) })
	return paths, err
}

// Pin implements control.Pinner.
func (r *Replica) Pin(ctx context.Context, paths []string) (int, error) {
	return r.changePins(ctx, paths, func(pins map[string]bool, path string) error {
		if path != "" && !r.tree.Get(path).Live() && !r.tree.HasLive(path) && !r.at(path).is(unpublished) {
			return fmt.Errorf("%s: %w", path, control.ErrNotFound)
		}
		pins[path] = true
		return nil
	})
}

// Unpin implements control.Pinner.
func (r *Replica) Unpin(ctx context.Context, paths []string) (int, error) {
	return r.changePins(ctx, paths, func(pins map[string]bool, path string) error {
		if !pins[path] && r.isPinned(path) {
			return fmt.Errorf("%s is pinned with a directory above it: unpin that: %w", path, control.ErrBadArgument)
		}
		delete(pins, path)
		return nil
	})
}

// changePins changes what is pinned, all of it or nothing, and tells by how many paths.
func (r *Replica) changePins(ctx context.Context, paths []string, change func(pins map[string]bool, path string) error) (n int, err error) {
	doErr := r.loop.Do(ctx, func() {
		if !r.o.Lazy {
			err = fmt.Errorf("everything is on this disk, as the daemon runs without -lazy: %w", control.ErrBadArgument)
			return
		}
		pins := maps.Clone(r.pins)
		for _, path := range paths {
			if err = change(pins, path); err != nil {
				return
			}
		}
		if err = savePins(r.folder.State, pins); err != nil {
			return
		}
		n = max(len(pins)-len(r.pins), len(r.pins)-len(pins))
		r.pins, r.still = pins, false
		for _, path := range paths {
			r.fetchPinned(path)
		}
	})
	return n, errors.Join(doErr, err)
}

// Whereabouts tells in a word where the content of a path is.
func (r *Replica) Whereabouts(path string) string {
	where := "here"
	_ = r.loop.Do(r.ctx, func() {
		switch {
		case r.isElsewhere(path): // also what is pinned, until it has come
			where = "elsewhere"
		case r.isPinned(path):
			where = "pinned"
		}
	})
	return where
}

// fetchPinned has all that is pinned at and below a path come, as far as it is elsewhere.
func (r *Replica) fetchPinned(path string) {
	if !r.isPinned(path) {
		return
	}
	if r.isElsewhere(path) {
		r.fetchAbsent(path)
	}
	for at := range r.tree.All(path) {
		if r.isElsewhere(at) {
			r.fetchAbsent(at)
		}
	}
}

// onDemand tells of what is here, for the status; nil: everything is.
func (r *Replica) onDemand() *control.OnDemand {
	if !r.o.Lazy {
		return nil
	}
	out := &control.OnDemand{CacheSize: r.o.CacheSize, Pinned: len(r.pins)}
	out.PartialBytes, out.HistoryBytes = r.parts.Bytes(), r.keeper.CachedBytes()
	for _, p := range r.paths.with(demanded) {
		if in := p.first(); in != nil && in.job.IsLong() {
			there, _ := in.job.There()
			out.PartialBytes += there
		}
	}
	for _, rec := range r.catalog.AllRecords() {
		if rec.Kind == merkle.File && !rec.Ignored {
			out.Here++
			out.HereBytes += rec.Size
		}
	}
	return out
}
