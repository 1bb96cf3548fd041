package replica

import (
	"cmp"
	"context"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/watcher"
)

// This file decides how each pair of the matcher is published: as a move (publish_movewait.go), or as the changes of
// its two names (publish_set.go).

// matchRenames gives the new pairs their routes. What has waited for that is scanned, which may give further pairs.
func (pb *publisher) matchRenames() {
	for more := true; more; {
		pb.approvals.triageFound()
		pb.scanner.forgetPublishedOrigins()
		if !pb.renames.IsEmpty() {
			pb.scanner.noteEarlierNames()
			pb.scanner.lostDirs().scanAbovePairs()
			pb.approvals.triageFound()
		}
		for _, p := range pb.renames.Pairs() {
			if p.Route == renames.Undecided {
				pb.route(p)
			}
		}
		more = pb.scanner.expandDecided() || pb.scanner.scanProvisional()
		if more && pb.review.Open() && pb.catalog.Scanned() {
			pb.scanner.reviewUnread()
		}
	}
}

// route decides how a pair is published, unless it is a part of a move that waits.
func (pb *publisher) route(p *renames.Pair) {
	outer := pb.renames.Enclosing(p)
	if outer.MayMove() {
		return
	}
	if !pb.hasLeftName(p) || pb.catalog.Clash(p.To) != "" {
		pb.renames.SetRoute(p, renames.Apart)
		return
	}
	gone := pb.at(p.From).change
	p.Trigger = gone.trigger
	if gone.early {
		p.Trigger = changecheck.ByScan
	}
	if p.Kind == merkle.Dir {
		pb.noteRenamedDir(p.From, p.To)
		if pb.o.Mode == Both {
			pb.selection.RenamedHere(p.From, p.To)
		}
	}
	if outer != nil {
		pb.renames.SetRoute(p, renames.InParts)
		return
	}
	if pb.mayHideWrite(p) {
		pb.forceRehash(p.From)
	}
	keeps, proven := pb.keepsContent(p)
	if proven { // the file need not be read after the move, although the rename has changed its ctime
		pb.catalog.Record(p.From).CTime = pb.at(p.To).change.ctime
	}
	awaitsName := pb.backlog.provisionalDirAt(p.To) != "" // a move may yet free its new name, or bring its directory
	if keeps && !pb.leftWithSelection(p.From) && (awaitsName || pb.isMovable(p)) {
		pb.renames.SetRoute(p, renames.AsMove)
		return
	}
	pb.renames.SetRoute(p, renames.Apart)
	if p.Kind == merkle.Dir && pb.scanner.ignoresPart(p.From, p.To, false) && pb.scanner.hasChildOf(p.From, p.To, merkle.Dir) {
		pb.noteMoveInParts(p.From, p.To)
	}
}

// mayHideWrite reports whether the unread file of a pair has another ctime, and no event tells that it was only
// renamed.
func (pb *publisher) mayHideWrite(p *renames.Pair) bool {
	gone, at := pb.at(p.From).change, pb.at(p.To)
	unread := p.Kind == merkle.File && !p.Edited && at.is(provisional)
	return unread && (gone.early || gone.withTree) && pb.catalog.Record(p.From).CTime != at.change.ctime
}

// keepsContent reports whether peers may show the synced content of a pair under its new name. proven says that its
// unread file surely has that content.
func (pb *publisher) keepsContent(p *renames.Pair) (keeps, proven bool) {
	e, at := pb.tree.Get(p.From), pb.at(p.To)
	switch {
	case p.Kind == merkle.Dir:
		return true, false
	case p.Kind == merkle.Symlink:
		target, err := pb.root.Readlink(p.To)
		return err == nil && target == e.Target && !p.Edited, false
	case p.Edited: // while the daemon runs, see publish_editedmove.go
		return p.Trigger == changecheck.ByScan && pb.review.Open() && p.Same == samefile.Yes, false
	case !at.is(provisional): // it was found before its old name was missed, and is read anyway
		if at.is(beingRead) {
			return p.Same == samefile.Yes, false
		}
		return at.change != nil && at.change.sameContentAs(&change{attrs: &e.Attributes}), false
	case p.Same == samefile.Yes && pb.catalog.Record(p.From).CTime > 0: // nothing suggests a write
		return true, true
	case e.Size > readBytes:
		return p.Same.Or(cmp.Or(at.change.provisional.most, watcher.Content) < watcher.Content), false
	}
	same := pb.hasContentOf(p.To, e)
	return same, same
}

// leftWithSelection reports whether a path has gone with a directory that is only partly selected, and so cannot move
// as a whole. It is published together with the new directory, by which the peers' selections recognise the rename.
func (pb *publisher) leftWithSelection(path string) bool {
	for dir := dirOf(path); pb.paths.foundGone(dir) && pb.renames.Leaving(dir) == nil; dir = dirOf(dir) {
		if pb.rules.Selection().Names(dir) {
			return true
		}
	}
	return false
}

// explainOrigins asks the watcher for the events that may show where inodes have gone.
func (pb *publisher) explainOrigins() {
	if pb.syncingWatcher {
		return
	}
	upTo, ok := pb.renames.LastUnexplained()
	if !ok {
		return
	}
	pb.syncingWatcher = true
	pb.loop.Go(func() {
		ctx, cancel := context.WithTimeout(pb.ctx, maxSetWait)
		defer cancel()
		if err := pb.watcher.Sync(ctx); err != nil {
			pb.log.Debug("looking for renames before all events have arrived", "cause", err)
		}
		pb.loop.Post(func() {
			pb.syncingWatcher = false
			pb.renames.ExplainUpTo(upTo)
		})
	})
}
