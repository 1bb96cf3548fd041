package dryscan

import (
	"context"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A change is a difference that is published, unless it is part of a burst.
type change struct {
	triage.Change
	item *dryrun.Item
	hold hold.Hold
}

// changed judges what was found at a path that differs from its record.
func (s *Scan) changed(it *dryrun.Item, at walkedPath, c triage.Change) {
	c.Path, c.Trigger, c.Before, c.DirUnclear = at.path, changecheck.ByScan, s.held[at.path], at.dirUnclear
	verdict := s.rules.Judge(c)
	c.Attrs = s.rules.Metadata.Complete(c.Path, c.Attrs, &c.Disk)
	found := &change{Change: c, item: it}
	switch {
	case verdict.Do == triage.Repair:
		it.Held = dryrun.HeldUndo
	case verdict.Do == triage.Withhold:
		s.withhold(found, verdict.Hold)
	case verdict.Do == triage.Clash:
		it.Found, it.Ignored, it.Lacking = nil, true, it.Entry.Live()
		if s.catalog.Clash(c.Path) == c.Path {
			it.Problem = catalog.ClashCause
		}
		return
	case verdict.Do == triage.SetAside:
		it.Found, it.Ignored, it.Lacking, it.Aside = nil, true, true, true
		return
	case verdict.Do == triage.Evict, verdict.Do == triage.Record, reconcile.Publish(s.basis(c), c.Attrs, s.by) == nil:
		return
	}
	it.Found, it.Edited = c.Attrs, true
	s.changes = append(s.changes, found)
}

// withhold holds a change.
func (s *Scan) withhold(c *change, h hold.Hold) {
	c.hold, s.holds[c.Path] = h, c
	s.rules.Units.Note(c.Path, h)
	switch {
	case h.Reverting:
		c.item.Held = dryrun.HeldUndo
	case h.Reason == index.HeldOldState:
		c.item.Held = dryrun.HeldOldState
	case h.Reason == index.HeldUnsent:
		c.item.Held = dryrun.HeldUnsent
	case h.Is(hold.Yields):
		c.item.Held = dryrun.HeldLocal
	case h.Is(hold.Burst):
		c.item.Held = dryrun.HeldBurst
	default:
		c.item.Held = dryrun.HeldOldCopy
	}
}

// heldAt is hold.Units.At.
func (s *Scan) heldAt(path string) (hold.Hold, *merkle.Attributes) {
	if c := s.holds[path]; c != nil {
		return c.hold, c.Attrs
	}
	return hold.Hold{}, nil
}

// holdGoneBack holds the files that have gone back to earlier versions.
func (s *Scan) holdGoneBack() {
	var files []firstscan.File
	byPath := make(map[string]*change)
	for _, c := range s.changes {
		if f, ok := firstscan.Candidate(s.catalog, c.Path, c.Attrs, c.Disk, s.unclean); ok && c.item.Held == "" {
			files, byPath[c.Path] = append(files, f), c
		}
	}
	for _, f := range firstscan.GoneBack(s.Folder, files) {
		s.withhold(byPath[f.Path], hold.Hold{Reason: index.HeldGoneBack})
	}
}

// holdUnits holds the changes that were found before another file of their unit was held.
func (s *Scan) holdUnits() {
	for before := 0; before != len(s.holds); {
		before = len(s.holds)
		for _, c := range s.changes {
			if h := s.rules.Joins(c.Change); h.Reason != 0 && c.item.Held == "" {
				s.withhold(c, h)
			}
		}
	}
}

// basis returns the synced version on which a change was made, or nil.
func (s *Scan) basis(c triage.Change) *merkle.Entry {
	if synced := s.tree.Get(c.Path); !reconcile.Unseen(synced, s.catalog.CurrentDisk(c.Path).Kind, c.Attrs) {
		return synced
	}
	return nil
}

// publish judges the changes as a whole, and makes versions of those that are not held.
func (s *Scan) publish(ctx context.Context) {
	if s.first && len(s.meta.Members) > 0 {
		s.holdGoneBack()
	}
	s.holdUnits()
	s.holdBurst()
	s.holdUnits()
	for _, c := range s.changes {
		s.setEntry(c.item, c.Change)
		if c.Attrs != nil && c.Attrs.Kind == merkle.File && c.Blocks == nil {
			c.item.Read = func(it *dryrun.Item) { s.readNew(ctx, it, c.Change) }
		}
	}
	s.changes, s.names = nil, nil
}

// holdBurst holds the deletions and rewrites if they are a burst.
func (s *Scan) holdBurst() {
	if s.judgeBurst(nil) != reconcile.Hold {
		return
	}
	var paths []string
	for _, c := range s.changes {
		if c.item.Held == "" && reconcile.Destroys(c.item.Entry, c.Attrs) && !s.catalog.MayMeanFreeing(c.Path) {
			paths = append(paths, c.Path)
		}
	}
	routine, _ := s.indexes.Routine(s.tree, paths)
	verdict := s.judgeBurst(routine)
	for _, c := range s.changes {
		f := reconcile.Facts{
			Path: c.Path, Examined: true, Node: reconcile.Node{Burst: verdict}, LocalState: reconcile.LocalState{Synced: c.item.Entry},
			Change: reconcile.Change{Found: true, Attrs: c.Attrs, BurstChecked: routine[c.Path] || s.isMove(c)},
		}
		if c.item.Held == "" && reconcile.Next(f).Do == reconcile.DoHold {
			s.withhold(c, hold.Hold{Reason: index.HeldBurst})
		}
	}
}

// judgeBurst returns the verdict on all deletions and rewrites, except git's routine ones.
func (s *Scan) judgeBurst(routine map[string]bool) reconcile.Verdict {
	selection, guard, now := s.Folder.Rules.Selection(), reconcile.Guard{Burst: s.Burst}, time.Now()
	w := reconcile.Waiting{Total: triage.FilesHere(s.tree, selection)}
	moves := triage.NewMoves()
	for _, c := range s.changes {
		if c.Attrs != nil {
			moves.Add(c.Disk, c.Attrs.Content, !c.item.Entry.Live())
		}
	}
	for _, c := range s.changes {
		recorded := s.catalog.CurrentDisk(c.Path)
		_, hasName := s.names[samefile.KeyOf(recorded)]
		switch {
		case !reconcile.Destroys(c.item.Entry, c.Attrs), reconcile.Fills(c.item.Entry, c.Attrs), routine[c.Path]:
		case c.item.Held == dryrun.HeldBurst && guard.IsRecentHold(c.hold.Began(), now):
			w.Held++
		case c.item.Held == dryrun.HeldBurst:
			w.HeldEarlier++
		case c.item.Held != "":
		case c.Attrs != nil:
			w.Rewrites++
		case !moves.Claim(recorded, c.item.Entry.Content) && !hasName:
			w.Deletions++
			if s.catalog.MayMeanFreeing(c.Path) {
				w.Unselected++
			}
		}
	}
	verdict, _ := guard.Judge(w, now)
	return verdict
}

// isMove reports whether a deletion is published with the file's new name, before any burst is judged.
func (s *Scan) isMove(c *change) bool {
	return c.Attrs == nil && s.names[samefile.KeyOf(s.catalog.CurrentDisk(c.Path))]
}

// setEntry gives an item the version that its change becomes, unless that is held.
func (s *Scan) setEntry(it *dryrun.Item, c triage.Change) {
	if it.Held != "" {
		return
	}
	old, basis := s.tree.Get(c.Path), s.basis(c)
	from := lostversions.Source{Old: old, Disk: c.Disk, Blocks: c.Blocks, Unseen: basis == nil && old != nil}
	it.Entry = s.withGaps(reconcile.Publish(basis, c.Attrs, s.by), from)
	if basis.Live() && basis.Kind == merkle.File {
		it.Entry = s.indexes.Annotate(c.Path, it.Entry, basis)
		it.Bases = []*merkle.Entry{basis}
	}
}

// withGaps adds to a new version which of this node's own versions it may have been made without.
func (s *Scan) withGaps(e *merkle.Entry, from lostversions.Source) *merkle.Entry {
	return s.rules.Backups.LostVersions.WithGaps(e, s.by, from, s.catalog.Horizon())
}

// readNew completes the item of a new file with the hash of its content.
func (s *Scan) readNew(ctx context.Context, it *dryrun.Item, c triage.Change) {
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
