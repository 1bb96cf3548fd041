package dryscan

import (
	"context"
	"fmt"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// FromOldDaemon asks a daemon of an earlier release for its state. It has locked the index, and shows only its tree.
func (s *Scan) FromOldDaemon(ctx context.Context, d control.Daemon) error {
	s.inexact = true
	s.Note("the folder's daemon is of an earlier release; until it is restarted, merges and holds are not known for sure")
	for q, more := (control.TreeQuery{Deleted: true, Versions: true}), true; more; {
		page, err := d.Tree(ctx, q)
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			if err := s.loadDescribed(e); err != nil {
				return fmt.Errorf("the daemon's version of %q: %w", e.Path, err)
			}
			q.After = e.Path
		}
		more = page.More && len(page.Entries) > 0
	}
	held, err := d.Held(ctx)
	for _, h := range held {
		s.held[h.Path] = hold.New(index.HeldBurst, h.Since)
	}
	return err
}

// loadDescribed adds an entry, with the record that its file would have.
func (s *Scan) loadDescribed(described control.TreeEntry) error {
	var v dryrun.Vector
	if err := v.UnmarshalText([]byte(described.Version)); err != nil {
		return err
	}
	var rec index.Record
	a := dryrun.Describe(described.Kind, described.Mode, described.Size, described.Hash+described.Target)
	if a != nil && described.MTime != nil {
		a.MTime = described.MTime.UnixNano()
	}
	if a != nil {
		rec.Disk = index.Disk{Kind: a.Kind, Mode: a.Mode, Size: a.Size, MTime: a.MTime}
	}
	if s.Lazy && rec.Disk.Kind == merkle.File {
		if _, err := s.Folder.Root.Lstat(described.Path); err != nil {
			rec.Disk = index.Disk{} // it may never have been downloaded
		}
	}
	if rec.Entry = dryrun.EntryOf(a, merkle.Vector(v)); rec.Entry != nil && described.Path != "" {
		s.Load(described.Path, rec)
	}
	return nil
}
