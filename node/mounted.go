package node

import (
	"context"
	"errors"
	"slices"

	"resonate/fusefs"
	"resonate/locking"
	"resonate/replica"
)

// A MountedFolder is the folder as its mount sees it.
type MountedFolder struct {
	n     *Node
	reach replica.Reach // how far fsync waits
}

var _ fusefs.Folder = (*MountedFolder)(nil)

// Mounted returns the folder for a mount.
func (n *Node) Mounted(reach replica.Reach) *MountedFolder { return &MountedFolder{n: n, reach: reach} }

// Run releases the locks that the mount no longer uses, until ctx is done.
func (f *MountedFolder) Run(ctx context.Context) { f.n.replica.EndHolds(ctx) }

// Hold implements fusefs.Folder.
func (f *MountedFolder) Hold(ctx context.Context, c fusefs.Claim) (fusefs.Hold, error) {
	kind := locking.OnePath
	if c.Below {
		kind = locking.Tree
	}
	var scopes []locking.Scope
	for _, p := range c.Paths {
		scopes = append(scopes, locking.Scope{Kind: kind, Path: p})
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	h, err := f.n.replica.HoldWith(ctx, slices.Compact(scopes), replica.HoldOptions{
		Sure: c.Sure, Shared: c.Shared, Linked: c.Linked, Wait: c.Wait,
	})
	switch {
	case errors.Is(err, replica.ErrHeld):
		return nil, fusefs.ErrHeld
	case errors.Is(err, replica.ErrCutOff):
		return nil, fusefs.ErrCutOff
	case err != nil:
		return nil, err
	}
	return mountHold{h, f}, nil
}

// Opens implements fusefs.Folder.
func (f *MountedFolder) Opens(file int) { f.n.replica.Opens(file) }

// Written implements fusefs.Folder.
func (f *MountedFolder) Written(file int, start, end int64) { f.n.replica.Written(file, start, end) }

// Wrote implements fusefs.Folder.
func (f *MountedFolder) Wrote(path string) { f.n.replica.Wrote(path) }

// Sync implements fusefs.Folder.
func (f *MountedFolder) Sync(ctx context.Context, path string) error {
	if f.reach != replica.ReachLocal && f.n.replica.Withheld(ctx, path) { // it must not be sent yet
		return nil
	}
	return f.n.replica.AwaitReach(ctx, path, f.reach)
}

// Shown implements fusefs.Folder.
func (f *MountedFolder) Shown(in fusefs.View) {
	f.n.replica.ShowIn(in.Settle)
	if editor, ok := in.(fusefs.Editor); ok {
		f.n.replica.EditIn(editor)
	}
	if cache, ok := in.(fusefs.Cache); ok {
		f.n.replica.CacheIn(cache)
	}
	if f.n.locks != nil {
		f.n.locks.UseMount(in)
	}
}

// A mountHold is a fusefs.Section.
type mountHold struct {
	*replica.Hold
	folder *MountedFolder
}

var _ fusefs.Section = mountHold{}

func (h mountHold) Release() { h.End() }

func (h mountHold) Sync(ctx context.Context, paths []string) error {
	if f := h.folder; f.reach != replica.ReachLocal && f.n.replica.Withheld(ctx, paths[0]) {
		return nil
	}
	return h.Hold.Sync(ctx, paths, h.folder.reach)
}
