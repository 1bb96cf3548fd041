package node

import (
	"context"
	"errors"
	"path/filepath"
	"syscall"

	"resonate/fusefs"
	"resonate/replica"
)

var (
	_ fusefs.Far      = (*MountedFolder)(nil)
	_ fusefs.Setter   = (*MountedFolder)(nil)
	_ fusefs.Replacer = (*MountedFolder)(nil)
)

// InodesFile returns the path for fusefs.Options.Inodes.
func (f *MountedFolder) InodesFile() string { return filepath.Join(f.n.replica.State(), "inodes") }

// FarAt implements fusefs.Far.
func (f *MountedFolder) FarAt(path string) *fusefs.FarFile {
	e := f.n.replica.Elsewhere(path)
	if e == nil {
		return nil
	}
	far := &fusefs.FarFile{Mode: e.Mode, UID: e.UID, GID: e.GID, Size: e.Size, MTime: e.MTime, Xattrs: make(map[string][]byte, len(e.Xattrs))}
	for _, x := range e.Xattrs {
		far.Xattrs[x.Name] = x.Value
	}
	return far
}

// FarIn implements fusefs.Far.
func (f *MountedFolder) FarIn(dir string) []string {
	if dir == "." {
		dir = ""
	}
	return f.n.replica.ElsewhereIn(dir)
}

// FarBelow implements fusefs.Far.
func (f *MountedFolder) FarBelow(dir string) bool { return f.n.replica.ElsewhereBelow(dir) }

// State implements fusefs.Far.
func (f *MountedFolder) State(path string) string {
	if path == "." {
		path = ""
	}
	return f.n.replica.Whereabouts(path)
}

// Used implements fusefs.Far.
func (f *MountedFolder) Used(path string) { f.n.replica.Used(path) }

// Fetch implements fusefs.Far.
func (f *MountedFolder) Fetch(ctx context.Context, path string) error {
	return f.n.replica.Fetch(ctx, path)
}

// FetchAhead implements fusefs.Far.
func (f *MountedFolder) FetchAhead(ctx context.Context, path string) (fusefs.Coming, error) {
	c, err := f.n.replica.FetchAhead(ctx, path)
	if c == nil {
		return nil, err
	}
	return c, nil
}

// EmptyFar implements fusefs.Far.
func (f *MountedFolder) EmptyFar(path string) error {
	_, err := f.n.replica.EmptyElsewhere(path)
	return err
}

// RemoveFar implements fusefs.Far.
func (f *MountedFolder) RemoveFar(path string) error {
	was, err := f.n.replica.RemoveElsewhere(path)
	if err == nil && !was {
		return syscall.ENOENT
	}
	return err
}

// WouldIgnore implements fusefs.Ignorer.
func (f *MountedFolder) WouldIgnore(from, to string) bool { return f.n.replica.WouldIgnore(from, to) }

// Move implements fusefs.Far.
func (f *MountedFolder) Move(ctx context.Context, from, to string) error {
	return renameError(f.n.replica.RenameOver(ctx, from, to))
}

// MoveOver implements fusefs.Replacer.
func (f *MountedFolder) MoveOver(ctx context.Context, from, to string) error {
	return f.Move(ctx, from, to)
}

// Exchange implements fusefs.Replacer.
func (f *MountedFolder) Exchange(ctx context.Context, a, b, via string) error {
	return renameError(f.n.replica.Exchange(ctx, a, b, via))
}

// SetFar implements fusefs.Setter.
func (f *MountedFolder) SetFar(path string, mode *uint32, mtime *int64) bool {
	return f.n.replica.SetElsewhere(path, mode, mtime)
}

func renameError(err error) error {
	if errors.Is(err, replica.ErrHeld) {
		return fusefs.ErrHeld
	}
	return err
}
