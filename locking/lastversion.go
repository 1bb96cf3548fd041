package locking

import (
	"container/list"
	"slices"
	"strings"
)

// A lastVersion records the version that a holder left in a scope. An empty version means that it was lost: nobody
// knows it.
//
// Invariant: a record for part of a left's scope, outside except, is newer than the left. The oldest records are
// evicted first, so eviction never makes an old version look like the newest.
type lastVersion struct {
	LastVersion
	except []Scope // parts of the scope that the record does not apply to
	place  *lockNode
	item   *list.Element
	index  uint64 // log index at which it was recorded
	marked uint64 // the last grant that included it
}

// lastVersions is the bounded set of left records.
type lastVersions struct {
	places *lockTree
	order  *list.List // of *left, oldest first
	bytes  int        // total size of scopes and versions
	grants uint64     // number of calls of fillGrant
}

func (l *LastVersion) size() int { return len(l.Scope.Path) + len(l.Version) }

func slot(k ScopeKind) int {
	if k == Tree {
		return 1
	}
	return 0
}

// lostSince reports whether the version of a scope that covers s was lost after the given log index.
func (ls *lastVersions) lostSince(s Scope, index uint64) (lost bool) {
	ls.above(s, func(l *lastVersion) {
		lost = lost || l != nil && l.Version == "" && l.index > index && l.covers(s)
	})
	return lost
}

// note records l at a log index, replacing the records within its scope. It keeps those that overlap except, and the
// losses after the index seen, which l cannot account for.
func (ls *lastVersions) note(l LastVersion, except []Scope, index, seen uint64) {
	var kept []*lastVersion
	if at := ls.places.find(l.Scope); at != nil {
		if l.Scope.Kind == Tree {
			kept = ls.forgetBelow(at, except, seen)
		}
		if old := at.left[slot(l.Scope.Kind)]; old != nil {
			ls.forget(old)
		}
	}
	at := ls.places.make(l.Scope) // only now, because forget drops places
	// Copy the strings, so that they do not keep the whole command in memory.
	l.Scope.Path, l.Version = strings.Clone(l.Scope.Path), strings.Clone(l.Version)
	n := &lastVersion{LastVersion: l, except: except, place: at, index: index}
	n.item = ls.order.PushBack(n)
	at.left[slot(l.Scope.Kind)] = n
	at.count(0, 0, 1)
	for _, k := range kept {
		ls.order.MoveToBack(k.item)
	}
	for ls.bytes += n.size(); ls.order.Len() > maxLefts || ls.bytes > maxLeftBytes; {
		ls.forget(ls.order.Front().Value.(*lastVersion))
	}
}

// covers reports whether l applies to s, apart from exclusions inside s.
func (l *lastVersion) covers(s Scope) bool { return l.Scope.Covers(s) && !anyCovers(l.except, s) }

func (ls *lastVersions) forget(l *lastVersion) {
	ls.order.Remove(l.item)
	ls.bytes -= l.size()
	l.place.left[slot(l.Scope.Kind)] = nil
	l.place.count(0, 0, -1)
	ls.places.drop(l.place)
}

// forgetBelow drops the records at and below at, unless they overlap except. It also keeps the losses after the index
// seen, and returns those.
func (ls *lastVersions) forgetBelow(at *lockNode, except []Scope, seen uint64) (lost []*lastVersion) {
	var all []*lastVersion
	at.lefts(func(l *lastVersion) { all = append(all, l) })
	for _, l := range all {
		switch {
		case slices.ContainsFunc(except, l.Scope.Overlaps):
		case l.Version == "" && l.index > seen:
			lost = append(lost, l)
		default:
			ls.forget(l)
		}
	}
	return lost
}

// lefts calls each for the records at and below this place, which may be nil, wider scopes first.
func (at *lockNode) lefts(each func(*lastVersion)) {
	if at == nil || at.leftBelow == 0 {
		return
	}
	for k := len(at.left) - 1; k >= 0; k-- {
		if l := at.left[k]; l != nil {
			each(l)
		}
	}
	for _, c := range at.children {
		c.lefts(each)
	}
}

// fillGrant adds to g the versions that earlier holders left in scopes.
func (ls *lastVersions) fillGrant(g *Grant, scopes, except []Scope) {
	ls.grants++
	t := &grantBuilder{Grant: g, mark: ls.grants}
	for _, s := range scopes {
		ls.addCover(t, s)
		if s.Kind != Tree {
			continue
		}
		ls.places.find(s).lefts(func(l *lastVersion) {
			if !anyCovers(except, l.Scope) {
				t.add(l)
			}
		})
	}
}

// addCover adds the newest record that covers s, and the records for the parts of s that it excludes.
func (ls *lastVersions) addCover(t *grantBuilder, s Scope) {
	l := ls.cover(s)
	if l == nil {
		t.Unknown = true
		return
	}
	t.add(l)
	for _, e := range l.except {
		if s.Covers(e) {
			ls.addCover(t, e)
		}
	}
}

// cover returns the newest record that covers s, or nil.
func (ls *lastVersions) cover(s Scope) (found *lastVersion) {
	ls.above(s, func(l *lastVersion) {
		if l != nil && l.covers(s) {
			found = l // deeper records are newer
		}
	})
	return found
}

// above calls each for the records of s and its enclosing trees, outermost first. It passes nil for a missing record.
func (ls *lastVersions) above(s Scope, each func(*lastVersion)) {
	if s.Kind == Name {
		if at := ls.places.find(s); at != nil {
			each(at.left[0])
		}
		return
	}
	at := &ls.places.root
	each(at.left[1])
	for name, rest := cutName(s.Path); name != ""; name, rest = cutName(rest) {
		if at = at.child(name); at == nil || at.leftBelow == 0 {
			return
		}
		each(at.left[1])
		each(at.left[0])
	}
}

// A grantBuilder is a grant that is being filled in.
type grantBuilder struct {
	*Grant
	mark uint64
	size int
}

func (t *grantBuilder) add(l *lastVersion) {
	if l.marked == t.mark {
		return
	}
	l.marked = t.mark
	if l.Version == "" {
		t.Unknown = true
		return
	}
	if t.size += l.size() + 32; t.size > maxGrantLeft {
		t.Unknown = true
		return
	}
	t.Left = append(t.Left, l.LastVersion)
}
