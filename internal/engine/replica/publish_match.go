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

// A user's rename should stay a rename on the peers: they then transfer nothing, and their concurrent edits follow the
// file. But the scanner sees only that one name is gone and another is new. Package renames pairs the two names by
// inode, and this file gives each pair a route:
//
//	Undecided  The pair is new, or is inside a directory whose move still waits.
//	AsMove     The pair waits to be published as one operation (publish_movewait.go). It ends with one of
//	           the routes below.
//	Published  The move is in the tree (publish_movecommit.go).
//	Apart      The two names are published as a deletion and a creation. Those of a file form a set
//	           (publish_set.go). Pairs inside a directory get their own routes.
//	InParts    The same as Apart, but the pairs inside a directory are not published as moves either.
//
// A pair becomes a move only if peers may show the synced content under the new name, and if the conditions in
// publish_move.go hold. Until then, a name may have a provisional change: a placeholder for which no file is read.

// matchRenames decides for each newly detected rename whether it is published as one move, or as a deletion and a
// creation. It then scans the paths that have waited for those decisions, and repeats, because that scan may find
// further renames.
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

// route decides whether the rename p is published as one move, or as a deletion and a creation. A rename inside a
// directory whose move still waits stays undecided.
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
	// The rename has changed the ctime. Recording the new one saves reading the file after the move.
	if proven {
		pb.catalog.Record(p.From).CTime = pb.at(p.To).change.ctime
	}
	// Another move may still free the new name, or bring the directory that it is in.
	awaitsName := pb.backlog.provisionalDirAt(p.To) != ""
	if keeps && !pb.leftWithSelection(p.From) && (awaitsName || pb.isMovable(p)) {
		pb.renames.SetRoute(p, renames.AsMove)
		return
	}
	pb.renames.SetRoute(p, renames.Apart)
	if p.Kind == merkle.Dir && pb.scanner.ignoresPart(p.From, p.To, false) && pb.scanner.hasChildOf(p.From, p.To, merkle.Dir) {
		pb.noteMoveInParts(p.From, p.To)
	}
}

// mayHideWrite reports whether the file of the rename p may have been written too, although its size and mtime are
// unchanged. That is so if it is unread and has a new ctime, and no event of its own shows that the rename alone caused
// the new ctime.
func (pb *publisher) mayHideWrite(p *renames.Pair) bool {
	gone, at := pb.at(p.From).change, pb.at(p.To)
	unread := p.Kind == merkle.File && !p.Edited && at.is(provisional)
	return unread && (gone.early || gone.withTree) && pb.catalog.Record(p.From).CTime != at.change.ctime
}

// keepsContent reports whether peers may show the synced content of the renamed path under its new name. proven is true
// if the file is known to have that content, so that it need not be hashed after the move.
func (pb *publisher) keepsContent(p *renames.Pair) (keeps, proven bool) {
	e, at := pb.tree.Get(p.From), pb.at(p.To)
	switch {
	case p.Kind == merkle.Dir:
		return true, false
	case p.Kind == merkle.Symlink:
		target, err := pb.root.Readlink(p.To)
		return err == nil && target == e.Target && !p.Edited, false
	case p.Edited:
		// Only the first scan publishes an edited file as a move, followed by the edit. For edits that are found later,
		// see publish_editedmove.go.
		return p.Trigger == changecheck.ByScan && pb.review.Open() && p.Same == samefile.Yes, false
	case !at.is(provisional):
		// The new name was found before the old one was missed, so the file is hashed anyway.
		if at.is(beingRead) {
			return p.Same == samefile.Yes, false
		}
		return at.change != nil && at.change.sameContentAs(&change{attrs: &e.Attributes}), false
	case p.Same == samefile.Yes && pb.catalog.Record(p.From).CTime > 0:
		// The file is certainly the same, and its size and mtime are unchanged.
		return true, true
	case e.Size > readBytes:
		return p.Same.Or(cmp.Or(at.change.provisional.most, watcher.Content) < watcher.Content), false
	}
	same := pb.hasContentOf(p.To, e)
	return same, same
}

// leftWithSelection reports whether path has disappeared with a directory that is only partly selected, and therefore
// cannot move as a whole. The path must then not become a move of its own. It is published together with the new
// directory, which is how the peers' selections recognise the rename.
func (pb *publisher) leftWithSelection(path string) bool {
	for dir := dirOf(path); pb.paths.foundGone(dir) && pb.renames.Leaving(dir) == nil; dir = dirOf(dir) {
		if pb.rules.Selection().Names(dir) {
			return true
		}
	}
	return false
}

// explainOrigins finds out whether missing files were deleted or renamed. The event of a new name may come later than
// that of the old one. So it has the watcher deliver all pending events, in the background, and then tells package
// renames that the files which were missing before that call need not wait for a new name any longer.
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
