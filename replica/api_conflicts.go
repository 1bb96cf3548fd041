package replica

import (
	"cmp"
	"context"
	"io"

	"resonate/beneath"
	"resonate/control"
	"resonate/merkle"
)

// Conflicts implements control.Resolver.
func (r *Replica) Conflicts(ctx context.Context, path string) ([]control.Conflict, error) {
	return r.conflicts.List(ctx, path)
}

// CountConflicts implements control.Resolver.
func (r *Replica) CountConflicts(ctx context.Context) (n int, err error) {
	return r.conflicts.Count(ctx)
}

// Conflict implements control.Resolver.
func (r *Replica) Conflict(ctx context.Context, path string) (control.Conflict, error) {
	return r.conflicts.Show(ctx, path)
}

// ConflictDiff implements control.Resolver.
func (r *Replica) ConflictDiff(ctx context.Context, path string, w io.Writer) error {
	return r.conflicts.Diff(ctx, path, w)
}

// ConflictText implements control.Resolver.
func (r *Replica) ConflictText(ctx context.Context, path string, w io.Writer) error {
	return r.conflicts.Text(ctx, path, w)
}

// Resolve implements control.Resolver.
func (r *Replica) Resolve(ctx context.Context, path string, keep control.Keep) (control.Resolved, error) {
	return r.conflicts.Resolve(ctx, path, keep)
}

// ResolveMerged implements control.Resolver.
func (r *Replica) ResolveMerged(ctx context.Context, c control.Conflict, merged io.Reader) (control.Resolved, error) {
	return r.conflicts.ResolveMerged(ctx, c, merged)
}

// A conflictsHost is a replica as package conflicts needs it.
type conflictsHost struct{ r *Replica }

func (h conflictsHost) Unpublished(path string) bool            { return h.r.at(path).is(unpublished) }
func (h conflictsHost) Archive(from, path string) error         { return h.r.temps.Archive(from, path) }
func (h conflictsHost) Replace(temp, path string) error         { return h.r.putBack(temp, path) }
func (h conflictsHost) RemoveTemp(l beneath.Label, temp string) { h.r.temps.RemoveOrRetry(l, temp) }

func (h conflictsHost) NodeName(short string) string {
	for _, m := range h.r.Members().List() {
		if n := merkle.NodeID(m.ID); n.Short() == short {
			return cmp.Or(m.Name, h.r.sessions.NameOf(n))
		}
	}
	return ""
}

func (h conflictsHost) Decided(path string) {
	r := h.r
	r.scanPath(path, false)
	if c := r.at(path).change; c != nil {
		c.judged = true
	}
	if r.at(path).hashing != nil {
		r.paths.mark(path, approved)
	}
}
