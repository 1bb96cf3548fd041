package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"resonate/bases"
	"resonate/control"
	"resonate/merkle"
	"resonate/replica/internal/conflicts"
	"resonate/replica/internal/fresh"
)

// This file connects package mergebase to the replica.

// ConflictBase implements control.Resolver.
func (r *Replica) ConflictBase(ctx context.Context, path string, w io.Writer) error {
	c, err := r.conflicts.Find(ctx, path)
	if err == nil {
		err = conflicts.OneCopy(c)
	}
	if err != nil {
		return err
	}
	var base *merkle.Entry
	var inMemory []byte
	if err := r.loop.Do(ctx, func() {
		if rec := r.catalog.Record(c.Copies[0].Path); rec != nil && len(rec.Before()) > 0 {
			base = rec.Before()[0]
			inMemory = r.bases.InMemory(base.Content)
		}
	}); err != nil {
		return err
	}
	if base == nil {
		return fmt.Errorf("the merge base of %s is unknown: %w", path, control.ErrNotFound)
	}
	text, err := r.bases.Text(c.Path, base, inMemory)
	if errors.Is(err, bases.ErrAbsent) {
		return fmt.Errorf("%s: %w: %w", path, err, control.ErrNotFound)
	}
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// A basesHost is a replica as package mergebase needs it.
type basesHost struct{ r *Replica }

func (h basesHost) HasMembers() bool          { return len(h.r.members) > 0 }
func (h basesHost) HasPeers() bool            { return len(h.r.peers) > 0 }
func (h basesHost) Scanned() bool             { return h.r.scanned }
func (h basesHost) Changed(path string) bool  { return h.r.at(path).is(changedHere | onHold) }
func (h basesHost) RecordChanged(path string) { h.r.markChanged(path) }

func (h basesHost) Receiving(path string, content merkle.Hash) bool {
	return slices.ContainsFunc(h.r.at(path).incoming, func(in *incoming) bool { return in.theirs.Content == content })
}

// Serving reports whether a peer is working through announcements, and may be fetching. A stuck peer does not count.
func (h basesHost) Serving(now time.Time) bool {
	for _, p := range h.r.peers {
		if !p.Idle() && (now.Sub(p.LastAck()) < 4*fresh.Delay || now.Sub(p.Since) < 4*fresh.Delay) {
			return true
		}
	}
	return false
}
