package node

import (
	"context"

	"resonate/fusefs"
	"resonate/merkle"
)

// ExpectsNothing implements fusefs.Arrivals.
func (f *MountedFolder) ExpectsNothing() bool { return f.n.replica.Expectations().Idle() }

// ExpectedAt implements fusefs.Arrivals.
func (f *MountedFolder) ExpectedAt(path string) *fusefs.Expected {
	e := f.n.replica.Expectations().At(path)
	if e == nil {
		return nil
	}
	return &fusefs.Expected{Kind: expectedKind(e.Kind), Replaces: e.Replaces, RemoteFile: *remoteFile(&e.Placeholder)}
}

// ExpectedIn implements fusefs.Arrivals.
func (f *MountedFolder) ExpectedIn(dir string) map[string]fusefs.ExpectedKind {
	if dir == "." {
		dir = ""
	}
	kinds := make(map[string]fusefs.ExpectedKind)
	for name, kind := range f.n.replica.Expectations().In(dir) {
		kinds[name] = expectedKind(kind)
	}
	return kinds
}

// AwaitExpected implements fusefs.Arrivals.
func (f *MountedFolder) AwaitExpected(ctx context.Context, path string) error {
	return f.n.replica.Expectations().Await(ctx, path)
}

// ReadArriving implements fusefs.Arrivals.
func (f *MountedFolder) ReadArriving(ctx context.Context, path string, placed func(string)) (fusefs.PartialFile, *fusefs.RemoteFile, error) {
	c, e, err := f.n.replica.Expectations().Read(ctx, path, placed)
	if c == nil {
		return nil, nil, err
	}
	return c, remoteFile(e), nil
}

// InTransfer implements fusefs.Arrivals.
func (f *MountedFolder) InTransfer(ctx context.Context, paths []string) ([]string, error) {
	return f.n.replica.InTransfer(ctx, paths)
}

// Reads implements fusefs.Arrivals.
func (f *MountedFolder) Reads(path string) { f.n.replica.Expectations().Reads(path) }

func expectedKind(k merkle.Kind) fusefs.ExpectedKind {
	switch k {
	case merkle.File:
		return fusefs.ExpectedFile
	case merkle.Tombstone:
		return fusefs.ExpectedDeletion
	}
	return fusefs.ExpectedOther
}
