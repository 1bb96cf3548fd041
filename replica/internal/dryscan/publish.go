package dryscan

import (
	"context"
	"slices"
	"time"

	"resonate/internal/survey"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/lineage"
	"resonate/replica/internal/triage"
)

// A change is a difference that is published, unless it is part of a burst.
type change struct {
	triage.Change
	item    *survey.Item
	listing turn // as in place
}

// holds maps the verdicts that keep a change from being published to their holds.
var holds = map[triage.Verdict]survey.Hold{
	triage.Local: survey.HeldLocal, triage.LocalCopy: survey.HeldLocal,
	triage.Again: survey.HeldBurst, triage.Unclear: survey.HeldOldCopy, triage.OldState: survey.HeldOldState,
	triage.Damaged: survey.HeldUndo, triage.Debris: survey.HeldUndo, triage.Repair: survey.HeldUndo, triage.Outdated: survey.HeldUndo,
}

// changed judges what was found at a path that differs from its record.
func (s *Scan) changed(it *survey.Item, at place, c triage.Change) {
	c.Path, c.Scan, c.HeldBefore, c.DirUnclear = at.path, true, s.held[at.path], at.dirUnclear
	verdict := s.rules.Judge(c)
	if verdict == triage.Evicted {
		return
	}
	hold := holds[verdict]
	c.Attrs = s.rules.Metadata.Complete(c.Path, c.Attrs, &c.Disk)
	if hold == "" && reconcile.Publish(s.basis(c), c.Attrs, s.by) == nil {
		return
	}
	it.Found, it.Edited, it.Held = c.Attrs, true, hold
	s.changes = append(s.changes, &change{Change: c, item: it, listing: at.listing})
}

// basis returns the synced version on which a change was made, or nil.
func (s *Scan) basis(c triage.Change) *merkle.Entry {
	if synced := s.tree.Get(c.Path); !reconcile.Unseen(synced, s.catalog.CurrentDisk(c.Path).Kind, c.Attrs) {
		return synced
	}
	return nil
}

// publish holds the changes that are a burst, and makes versions of the others.
func (s *Scan) publish(ctx context.Context) {
	verdict := s.judgeBurst()
	for _, c := range s.changes {
		f := reconcile.Facts{
			Path: c.Path, Examined: true, Node: reconcile.Node{Burst: verdict}, Place: reconcile.Place{Agreed: c.item.Entry},
			Change: reconcile.Change{Found: true, Attrs: c.Attrs, Judged: s.isMove(c)},
		}
		if c.item.Held == "" && reconcile.Next(f).Do == reconcile.DoHold {
			c.item.Held = survey.HeldBurst
		}
		s.setEntry(c.item, c.Change)
		if c.Attrs != nil && c.Attrs.Kind == merkle.File && c.Blocks == nil {
			c.item.Read = func(it *survey.Item) { s.readNew(ctx, it, c.Change) }
		}
	}
	s.changes, s.names = nil, nil
}

// judgeBurst returns the verdict on all deletions and rewrites. By then the new files are published.
func (s *Scan) judgeBurst() reconcile.Verdict {
	selection := s.Folder.Rules.Selection()
	w := reconcile.Waiting{Total: triage.FilesHere(s.tree, selection)}
	for _, c := range s.changes {
		_, moved := s.names[triage.FileOf(s.catalog.CurrentDisk(c.Path))]
		switch synced := c.item.Entry; {
		case c.item.Held == survey.HeldBurst && reconcile.Destroys(synced, c.Attrs):
			w.Held++
		case c.item.Held != "":
		case !synced.Live() && c.Attrs != nil && c.Attrs.Kind != merkle.Dir:
			w.Total++
		case !reconcile.Destroys(synced, c.Attrs):
		case c.Attrs != nil:
			w.Rewrites++
		case !moved:
			w.Deletions++
			if selection.LeavesOut(c.Path, false) {
				w.Unselected++
			}
		case s.isMove(c):
			w.Total--
		}
	}
	guard := reconcile.Guard{Burst: s.Burst}
	verdict, _ := guard.Judge(w, time.Now())
	return verdict
}

// isMove reports whether a deletion is published with the file's new name, before any burst is judged. That is so if
// the scan misses the old name first.
func (s *Scan) isMove(c *change) bool {
	listing, found := s.names[triage.FileOf(s.catalog.CurrentDisk(c.Path))]
	return c.Attrs == nil && found && slices.Compare(listing, c.listing) >= 0
}

// setEntry gives an item the version that its change becomes, unless that is held.
func (s *Scan) setEntry(it *survey.Item, c triage.Change) {
	if it.Held != "" {
		return
	}
	old, basis := s.tree.Get(c.Path), s.basis(c)
	from := lineage.Source{Old: old, Disk: c.Disk, Blocks: c.Blocks, Unseen: basis == nil && old != nil}
	it.Entry = s.rules.Backups.Lineage.Mark(reconcile.Publish(basis, c.Attrs, s.by), s.by, from, s.catalog.Horizon())
	if basis.Live() && basis.Kind == merkle.File {
		it.Entry = s.indexes.Mark(c.Path, it.Entry, basis)
		it.Bases = []*merkle.Entry{basis}
	}
}

// readNew completes the item of a new file with the hash of its content.
func (s *Scan) readNew(ctx context.Context, it *survey.Item, c triage.Change) {
	attrs := *c.Attrs
	blocks, err := s.read(ctx, c.Path, true)
	if err != nil {
		*it = s.synced(c.Path)
		it.Problem = cause(err)
		return
	}
	attrs.Content = blocks.Root()
	c.Attrs, it.Found = &attrs, &attrs
	s.setEntry(it, c)
}
