package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
)

const (
	lastChangesTime = 2 * time.Second // how long LastCopies lets changes arrive that are under way
	maxUnsentPaths  = 100
)

// LastCopies reports what the other members would lack without a node, which may be this one.
func (r *Replica) LastCopies(ctx context.Context, node merkle.NodeID) (last control.LastCopies, err error) {
	if err := r.await(ctx, folder.Below(""), stageFound); err != nil {
		return last, err
	}
	arriving, cancel := context.WithTimeout(ctx, lastChangesTime)
	defer cancel()
	_ = r.WaitConnected(arriving, "") // what has not arrived is listed

	var silent, hasFolder bool
	// These come first: a change that is published meanwhile is then found in the tree.
	err = r.loop.Do(ctx, func() {
		hasFolder = !r.sessions.IsWitness(node) && !r.sessions.IsStore(node)
		if node == r.self {
			paths := r.unsentPaths()
			last.Unsent, last.UnsentPaths = len(paths), paths[:min(len(paths), maxUnsentPaths)]
		} else if p := r.peers[node]; p != nil {
			last.Unsent = r.copies.UnsentAt(p) + r.toReceive(p).Files
			silent = p.Silence.Absent(time.Now())
		}
	})
	sole, askErr := r.copies.OnlyAt(ctx, node)
	last.Files, last.Bytes, last.Places = sole.Files, sole.Bytes, sole.Places
	last.Presumed, last.Unasked = hasFolder && (sole.Presumed || silent), sole.Unasked
	return last, errors.Join(err, askErr)
}

// unsentPaths lists the paths whose content on this disk may be in no tree, sorted.
func (r *Replica) unsentPaths() (paths []string) {
	for p := range r.pending(unsent, nil) {
		paths = append(paths, p.path)
	}
	for path, h := range r.paths.holds() {
		if h.attrs != nil {
			paths = append(paths, path)
		}
	}
	for path := range r.paths.with(troubled) {
		if (r.unreadable(path) || r.inUse(path)) && r.blocksSync(path, "") {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
