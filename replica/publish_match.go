package replica

import (
	"cmp"
	"context"

	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/renames"
	"resonate/watcher"
)

// This file decides how each pair of the matcher is published: as a move (publish_movewait.go), or as the changes of
// its two names (publish_set.go).

// renaming is the loop's state of the renames that are not published yet.
type renaming struct {
	renames  renames.Matcher
	goneDirs goneDirs
	syncing  bool // the watcher is being asked for the events that explain them

	unflushed unflushedRenames

	renamedDirs map[string]string // by old name, those that have shelved entries: see moveShelved
}

// matchRenames gives the new pairs their routes. What has waited for that is scanned, which may give further pairs.
func (r *Replica) matchRenames() {
	for more := true; more; {
		r.triageFound()
		r.forgetPublishedOrigins()
		if !r.renames.IsEmpty() {
			r.noteEarlierNames()
			r.triageFound()
		}
		for _, p := range r.renames.Pairs() {
			if p.Route == renames.Undecided {
				r.route(p)
			}
		}
		more = r.expandDecided() || r.scanProvisional()
		if more && r.review.Open() && r.catalog.Scanned() {
			r.reviewUnread()
		}
	}
}

// route decides how a pair is published, unless it is a part of a move that waits.
func (r *Replica) route(p *renames.Pair) {
	outer := r.renames.Enclosing(p)
	if outer.MayMove() {
		return
	}
	if !r.hasLeftName(p) || r.catalog.Clash(p.To) != "" {
		r.renames.SetRoute(p, renames.Apart)
		return
	}
	gone := r.at(p.From).change
	p.Scan = gone.scan || gone.early
	if p.Kind == merkle.Dir {
		r.noteRenamedDir(p.From, p.To)
		if r.o.Mode == Both {
			r.selection.RenamedHere(p.From, p.To)
		}
	}
	awaitsName := r.provisionalDirAt(p.To) != "" // a move may yet free its new name, or bring its directory
	switch {
	case outer != nil:
		r.renames.SetRoute(p, renames.InParts)
	case r.keepsContent(p) && !r.leftWithSelection(p.From) && (awaitsName || r.isMovable(p)):
		r.renames.SetRoute(p, renames.AsMove)
	default:
		r.renames.SetRoute(p, renames.Apart)
		if p.Kind == merkle.Dir && r.ignoresPart(p.From, p.To, false) && r.hasChildOf(p.From, p.To, merkle.Dir) {
			r.noteMoveInParts(p.From, p.To)
		}
	}
}

// keepsContent reports whether peers may show the synced content of a pair under its new name. It also notes in the
// record whether the file has to be read after the move.
func (r *Replica) keepsContent(p *renames.Pair) bool {
	e, rec, gone, at := r.tree.Get(p.From), r.catalog.Record(p.From), r.at(p.From).change, r.at(p.To)
	switch {
	case p.Kind == merkle.Dir:
		return true
	case p.Kind == merkle.Symlink:
		target, err := r.root.Readlink(p.To)
		return err == nil && target == e.Target && !p.Edited
	case p.Edited: // while the daemon runs, see publish_editedmove.go
		return p.Scan && r.review.Open() && p.Same == samefile.Yes
	case !at.is(provisional): // it was found before its old name was missed, and is read anyway
		if at.is(beingRead) {
			return p.Same == samefile.Yes
		}
		return at.change != nil && at.change.sameContentAs(&change{attrs: &e.Attributes})
	}
	c := at.change
	if eventless := gone.early || gone.withTree; eventless && rec.CTime != c.ctime {
		r.doubtContent(p.From) // nothing tells whether it was only renamed
	}
	switch unwritten := p.Same == samefile.Yes && rec.CTime > 0; {
	case unwritten:
	case e.Size > readBytes:
		return p.Same.Or(cmp.Or(c.provisional.most, watcher.Content) < watcher.Content)
	case !r.hasContentOf(p.To, e):
		return false
	}
	r.catalog.Record(p.From).CTime = c.ctime // to which the rename has set it
	return true
}

// leftWithSelection reports whether a path has gone with a directory that is only partly selected, and so cannot move
// as a whole. It is published together with the new directory, by which the peers' selections recognise the rename.
func (r *Replica) leftWithSelection(path string) bool {
	for dir := dirOf(path); r.foundGone(dir) && r.renames.Leaving(dir) == nil; dir = dirOf(dir) {
		if r.rules.Selection().Names(dir) {
			return true
		}
	}
	return false
}

// explainOrigins asks the watcher for the events that may show where inodes have gone.
func (r *Replica) explainOrigins() {
	if r.syncing {
		return
	}
	upTo, ok := r.renames.LastUnexplained()
	if !ok {
		return
	}
	r.syncing = true
	r.loop.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, maxSetWait)
		defer cancel()
		if err := r.watcher.Sync(ctx); err != nil {
			r.log.Debug("looking for renames before all events have arrived", "cause", err)
		}
		r.loop.Post(func() {
			r.syncing = false
			r.renames.ExplainUpTo(upTo)
		})
	})
}
