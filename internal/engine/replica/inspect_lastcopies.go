package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file finds the content that exists on only one node, so that a user is warned before that node is removed.

const (
	lastChangesTime = 2 * time.Second // how long LastCopies lets changes arrive that are under way
	maxUnsentPaths  = 100
)

// LastCopies reports the files and unsent changes that would be lost if node left the folder. node may be this one.
func (ip *inspector) LastCopies(ctx context.Context, node merkle.NodeID) (last control.LastCopies, err error) {
	if err := ip.await(ctx, folder.Below(""), stageFound); err != nil {
		return last, err
	}
	arriving, cancel := context.WithTimeout(ctx, lastChangesTime)
	defer cancel()
	_ = ip.WaitFor(arriving, "", ConnectedPeersIfAny) // what has not arrived is listed

	var silent, hasFolder bool
	// The unsent changes are counted before the tree is searched. A change that is published in between is then found
	// twice, and is never missed.
	err = ip.loop.Do(ctx, func() {
		hasFolder = !ip.sessions.IsWitness(node) && !ip.sessions.IsStore(node)
		if node == ip.self {
			paths := ip.unsentPaths()
			last.Unsent, last.UnsentPaths = len(paths), paths[:min(len(paths), maxUnsentPaths)]
		} else if p := ip.peers[node]; p != nil {
			last.Unsent = ip.replication.UnsentAt(p) + ip.toReceive(p).Files
			silent = p.Silence.Absent(time.Now())
		}
	})
	sole, askErr := ip.replication.OnlyAt(ctx, node)
	last.Files, last.Bytes, last.Places = sole.Files, sole.Bytes, sole.Places
	last.Presumed, last.Unasked = hasFolder && (sole.Presumed || silent), sole.Unasked
	return last, errors.Join(err, askErr)
}

// unsentPaths lists the paths whose content on this disk may be in no tree, sorted.
func (ip *inspector) unsentPaths() (paths []string) {
	paths = ip.scanner.unfinished.Waiting()
	for p := range ip.backlog.pending(unsent, nil) {
		paths = append(paths, p.path)
	}
	for path, h := range ip.paths.holds() {
		if h.attrs != nil {
			paths = append(paths, path)
		}
	}
	for path := range ip.paths.with(troubled) {
		if (ip.unreadable(path) || ip.inUse(path)) && ip.blocksSync(path, "") {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
