package dryrun

import (
	"iter"
	"slices"
	"strings"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the effects of a version on other paths: a live entry needs its directories, and a directory goes only
// when it is empty.

// impliedDir is a directory that is created for its contents.
var impliedDir = &merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}

// makeWay returns why nothing can be changed in a directory, or "". If create is set, it makes the directory exist.
func (p *pass) makeWay(dir *row, s *side, create bool) (obstacle string) {
	if dir == nil {
		return ""
	}
	if obstacle := p.makeWay(dir.parent, s, create); obstacle != "" {
		return obstacle
	}
	me := &dir.at[s.index]
	switch {
	case me.Problem != "":
		return notListed
	case !create:
	case me.Held.fact() == reconcile.HeldForApproval && !(isDir(me.Found) && me.Entry.IsDir()):
		return heldAbove
	case isDir(me.Found):
		if me.Held == HeldLocal && !me.Entry.IsDir() {
			me.Held = ""
		}
	case me.Ignored && me.Found != nil:
		return inTheWay
	default:
		attrs := impliedDir
		if me.Entry.IsDir() {
			attrs = &me.Entry.Attributes
		}
		p.write(dir, s, attrs, nil) // finishDirs makes the conflict copy of a synced file that was here
		me.Held, me.Lacking = "", false
	}
	return ""
}

// below yields the rows below a directory.
func (p *pass) below(dir *row) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		i, _ := slices.BinarySearchFunc(p.rows, dir.path, func(r *row, path string) int { return ComparePaths(r.path, path) })
		prefix := dir.path + "/"
		for _, r := range p.rows[i+1:] {
			if !strings.HasPrefix(r.path, prefix) || !yield(r) {
				return
			}
		}
	}
}

// dismissBelow removes the new paths that a receive-only node holds below a directory.
func (p *pass) dismissBelow(dir *row, s *side) {
	for r := range p.below(dir) {
		if me := &r.at[s.index]; me.Held == HeldLocal && !me.Entry.Live() {
			p.write(r, s, nil, nil)
			me.Held = ""
		}
	}
}

// contents reports whether a directory has a live entry that is not ignored, such as a conflict copy, and whether
// anything is on disk in it.
func (p *pass) contents(dir *row, s *side) (live, occupied bool) {
	live = dir.keeps
	for r := range p.below(dir) {
		me := &r.at[s.index]
		if live = live || r.keeps || r.conflict || me.Entry.Live() && !s.ignores(r, me.Entry); live {
			break
		}
		occupied = occupied || me.Found != nil
	}
	return live, live || occupied
}

// holdsBelow reports whether the change of a live entry below a directory is held.
func (p *pass) holdsBelow(dir *row, s *side) bool {
	for r := range p.below(dir) {
		if me := &r.at[s.index]; me.Held != "" && me.Entry.Live() {
			return true
		}
	}
	return false
}

// finishDirs handles the directories on disk whose entries are deletions or files, children first.
func (p *pass) finishDirs(s *side) {
	for _, r := range slices.Backward(p.rows) {
		me := &r.at[s.index]
		if !isDir(me.Found) || me.Entry.IsDir() || me.Held != "" || me.Ignored {
			continue
		}
		live, occupied := p.contents(r, s)
		if !live && me.Entry.Live() {
			p.dismissBelow(r, s)
			_, occupied = p.contents(r, s)
		}
		switch {
		case live && me.Entry.Live() && p.holdsBelow(r, s):
			me.blocked = "a change in the directory that it replaces is held"
		case live && me.Entry.Live():
			r.conflict = true
			p.enter(me, reconcile.MakeWay(r.path, me.Entry, me.Found, s.author()).Entry)
		case live:
			p.enter(me, reconcile.Publish(me.Entry, me.Found, s.author()))
		case occupied && me.Entry.Live():
			me.blocked = "a directory with unsynced files is in the way"
		case occupied:
			me.blocked = "the directory is deleted, but stays because it contains ignored or held files"
		default:
			me.blocked = ""
			p.write(r, s, attributesOf(me.Entry), nil)
		}
	}
}
