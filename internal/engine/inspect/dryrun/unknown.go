package dryrun

import (
	"cmp"
	"slices"

	"resonate/internal/folder/ignore"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file finds the paths whose fate depends on that of others. The pass decides those in several steps, so a dry run
// calls them unknown. Do not repeat such steps here: a copy falls behind the pass.

// Why a path is unknown.
const (
	byOrder      = "the result depends on the order in which the two sides act"
	afterRestore = "the state of one side was restored from a backup"
	inDeletedDir = "one side has deleted or replaced a directory in which the other keeps something"
	belowHeld    = "a change of a directory above it is held"
	byNewRules   = "the ignore rules for it change in the same sync"
	inRepository = "both sides have changed this git repository"
	mayGetCopies = "both sides have changed this git repository, so its refs may get conflict copies"
	byContent    = "it is outdated or damaged, and is restored only if another path has its synced content"
	byRename     = "it is part of a rename that meets other changes"
	byHeldTarget = "it may have been renamed over a file whose change is held, and is then deleted later"
	byRecovery   = "one side exited before it had saved a change here, which the sync first recovers"
)

// markUnknown makes a path unknown. The first reason stays.
func (r *row) markUnknown(why string) { r.unknown = cmp.Or(r.unknown, why) }

// markUnfinished marks the paths at and below those for which the state of a side may be outdated.
func (p *pass) markUnfinished() {
	unfinished := make(map[string]bool)
	for _, path := range slices.Concat(p.sides[0].Node.Unfinished, p.sides[1].Node.Unfinished) {
		unfinished[string(path)] = true
	}
	for _, r := range p.rows {
		if unfinished[r.path] || r.parent != nil && r.parent.unknown == byRecovery {
			r.markUnknown(byRecovery)
		}
	}
}

// mayYieldToUnlisted reports whether a held change outlasts the peer's version in the listing, but would yield to
// another that the peer may offer: the one from before its scan, or its own deletion of what was deleted here long ago.
func (me *folderPath) mayYieldToUnlisted(other *folderPath) bool {
	if me.Held.fact() != reconcile.HeldLocal || me.replaced {
		return false
	}
	lags := other.Edited && len(other.Synced) > 0 && !me.Synced.Covers(other.Synced)
	return lags || !me.Entry.Live() && other.Entry.Live() && other.replaced
}

// markNewRules marks the paths that s ignores either before the pass or after it.
func (p *pass) markNewRules(s *side) {
	later := s.matcher(func(r *row) []byte {
		if me := &r.at[s.index]; sameContent(me.Found, me.after) && !r.conflicts() && r.unknown == "" {
			return me.Rules
		}
		return r.at[s.peer.index].Rules
	})
	for _, r := range p.rows {
		me, other := &r.at[s.index], &r.at[s.peer.index]
		for _, a := range []*merkle.Attributes{me.Found, attributesOf(me.Entry), attributesOf(other.Entry)} {
			isSynced := me.Entry.Live() || other.Entry.Live() || me.Held != ""
			if a != nil && isSynced && s.rules.Ignored(r.path, isDir(a)) != later.Ignored(r.path, isDir(a)) {
				r.markUnknown(byNewRules)
			}
		}
	}
}

// markDeletions marks the files that s would delete, if the peer has a new file for a path that needs approval there.
// The two names of a rename are applied together, and a listing does not show which changes belong together.
func (p *pass) markDeletions(s *side) {
	waits := slices.ContainsFunc(p.rows, func(r *row) bool {
		me, theirs := &r.at[s.index], r.at[s.peer.index].Entry
		isNew := isFile(attributesOf(theirs)) && !me.Synced.Covers(theirs.Version.Vector)
		return isNew && me.Held.fact() == reconcile.HeldForApproval
	})
	for _, r := range p.rows {
		if me := &r.at[s.index]; waits && isFile(me.Found) && me.replaced && me.after == nil {
			r.markUnknown(byHeldTarget)
		}
	}
}

// markRepositories marks the files of each git directory in which one side has news, and the other has too, or deletes
// data that they may need.
func (p *pass) markRepositories() {
	var changed, deleted [2]map[string]bool
	for i, s := range p.sides {
		changed[i], deleted[i] = make(map[string]bool), make(map[string]bool)
		id := s.peer.Node.ID
		peer := reconcile.Sender{Peer: id, Seen: s.views.PeerSeen.Join(merkle.Vector(s.Node.GitSeen[id.String()]))}
		for _, r := range p.rows {
			me := &r.at[i]
			f, _ := reconcile.GitFile(r.path)
			if f.Role.NamesObjects() && (peer.Missed(me.Entry) || me.Held != "" && isFile(me.Found)) {
				changed[i][f.Dir] = true
			}
			isGone := me.Found == nil && me.Entry != nil && !me.Lacking
			if isGone && isFile(r.at[1-i].Found) && reconcile.IsGitData(r.path) {
				deleted[i][f.Dir] = true
			}
		}
	}
	for _, r := range p.rows {
		f, ok := reconcile.GitFile(r.path)
		d := f.Dir
		if ok && (changed[0][d] && (changed[1][d] || deleted[1][d]) || changed[1][d] && deleted[0][d]) {
			r.markUnknown(inRepository)
			if top := p.byPath[d]; top != nil { // the pass may add the copy of a ref that neither side has as a file
				top.markUnknown(mayGetCopies)
			}
		}
	}
}

// markDirectories marks what would be left without its directory, and that directory, children first. The pass may
// keep the directory, delete the rest, or make a conflict copy.
func (p *pass) markDirectories() {
	for _, r := range slices.Backward(p.rows) {
		for i := range r.at {
			me := &r.at[i]
			if r.keeps && isDir(me.Found) && !isDir(me.after) {
				r.markUnknown(inDeletedDir)
			}
			isHeld, arrives := me.Held != "" && me.Found != nil, me.Found == nil && me.after != nil
			if top := r.replacedAbove(i); top != nil && (isHeld || arrives) { // it may become one copy, or wait
				r.markUnknown(inDeletedDir)
				top.markUnknown(inDeletedDir)
			}
			dir := r.parent
			if dir == nil || isDir(dir.at[i].after) {
				continue
			}
			mayStay := (r.unknown != "" || me.blocked != "") && isDir(dir.at[i].Found)
			staysSynced := me.Entry.Live() && r.at[1-i].Entry.Live() // perhaps on neither disk
			isBelowFile := staysSynced && isFile(dir.at[i].after) && dir.at[i].Held == ""
			if me.after != nil || me.Aside || me.Held == HeldUndo || mayStay || isBelowFile {
				dir.markUnknown(inDeletedDir)
				if rules := p.byPath[merkle.Join(dir.path, ignore.Name)]; rules != nil {
					rules.markUnknown(inDeletedDir) // it may stay for what it ignores
				}
			}
			if me.after != nil && !me.Ignored {
				r.markUnknown(inDeletedDir)
			}
		}
	}
}

// replacedAbove returns the directory above r in whose place the pass may put something else on one side, or nil.
func (r *row) replacedAbove(side int) *row {
	for dir := r.parent; dir != nil; dir = dir.parent {
		me, theirs := &dir.at[side], dir.at[1-side].Entry
		mayChange := dir.unknown != "" || me.Entry.Live() && theirs != nil && !merkle.SameEntry(me.Entry, theirs)
		if isFile(me.after) || mayChange && me.Held != "" && !me.Entry.IsDir() {
			return dir
		}
	}
	return nil
}
