package locking

import (
	"container/list"
	"slices"
	"strings"
)

// A lock alone does not prevent a conflict: the next holder must also start from the newest version, which may still be
// on its way. So a holder that releases a scope reports the version that it left there, and the next grant carries that
// version. This file stores these records.
//
// If an exclusive claim ends without a report, as when its session expires, the table records an empty version, which
// means that the version is lost. A grant is marked Unknown if a version in its scopes is lost, was evicted, or was
// never recorded. The new holder then asks all members that it can reach.
//
// Invariant: a record for part of a tree is newer than the record for the whole tree, except in the parts that the
// latter excludes. The oldest records are evicted first, so eviction never makes an old version look like the newest.

// A lastVersion records the version that a holder left in a scope. An empty version means that it is unknown, as when
// the holder's lock expired before it could report one.
type lastVersion struct {
	LastVersion
	except    []Scope // parts of the scope that the record does not apply to
	treeNode  *lockNode
	item      *list.Element
	index     uint64 // log index at which it was recorded
	lastGrant uint64 // the number of the last grant that included it, so that none does so twice
}

// lastVersions stores the versions that holders left when they released their locks, up to a limit. The records are in
// the nodes of the lockTree.
type lastVersions struct {
	tree   *lockTree
	order  *list.List // of *lastVersion, oldest first
	bytes  int        // total size of scopes and versions
	grants uint64     // numbers the grants that fillGrant has filled
}

func (l *LastVersion) size() int { return len(l.Scope.Path) + len(l.Version) }

// slot returns the index in lockNode.versions for a scope of kind k.
func slot(k ScopeKind) int {
	if k == Tree {
		return 1
	}
	return 0
}

// lostSince reports whether a lock that covered s has ended after the given log index without a report of the version
// that its holder left.
func (ls *lastVersions) lostSince(s Scope, index uint64) (lost bool) {
	ls.above(s, func(l *lastVersion) {
		lost = lost || l != nil && l.Version == "" && l.index > index && l.covers(s)
	})
	return lost
}

// record stores l at a log index, and drops the older records within its scope. It keeps those that overlap except. It
// also keeps the records below l that mark a version as unknown and are later than the log index seen, because l was
// computed without those versions.
func (ls *lastVersions) record(l LastVersion, except []Scope, index, seen uint64) {
	var kept []*lastVersion
	if at := ls.tree.find(l.Scope); at != nil {
		if l.Scope.Kind == Tree {
			kept = ls.forgetBelow(at, except, seen)
		}
		if old := at.versions[slot(l.Scope.Kind)]; old != nil {
			ls.forget(old)
		}
	}
	at := ls.tree.make(l.Scope) // only now, because forget drops empty nodes
	// Copy the strings, so that they do not keep the whole command in memory.
	l.Scope.Path, l.Version = strings.Clone(l.Scope.Path), strings.Clone(l.Version)
	n := &lastVersion{LastVersion: l, except: except, treeNode: at, index: index}
	n.item = ls.order.PushBack(n)
	at.versions[slot(l.Scope.Kind)] = n
	at.count(0, 0, 1)
	for _, k := range kept {
		ls.order.MoveToBack(k.item)
	}
	for ls.bytes += n.size(); ls.order.Len() > maxLastVersions || ls.bytes > maxLastVersionBytes; {
		ls.forget(ls.order.Front().Value.(*lastVersion))
	}
}

// covers reports whether l applies to s, apart from exclusions inside s.
func (l *lastVersion) covers(s Scope) bool { return l.Scope.Covers(s) && !anyCovers(l.except, s) }

func (ls *lastVersions) forget(l *lastVersion) {
	ls.order.Remove(l.item)
	ls.bytes -= l.size()
	l.treeNode.versions[slot(l.Scope.Kind)] = nil
	l.treeNode.count(0, 0, -1)
	ls.tree.drop(l.treeNode)
}

// forgetBelow drops the recorded versions at and below at, unless they overlap except. It also keeps, and returns, the
// records that mark a version as unknown and are later than the log index seen.
func (ls *lastVersions) forgetBelow(at *lockNode, except []Scope, seen uint64) (lost []*lastVersion) {
	var all []*lastVersion
	at.eachVersion(func(l *lastVersion) { all = append(all, l) })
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

// eachVersion calls each for the recorded versions at and below this node, wider scopes first. The node may be nil.
func (at *lockNode) eachVersion(each func(*lastVersion)) {
	if at == nil || at.versionsBelow == 0 {
		return
	}
	for k := len(at.versions) - 1; k >= 0; k-- {
		if l := at.versions[k]; l != nil {
			each(l)
		}
	}
	for _, c := range at.children {
		c.eachVersion(each)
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
		ls.tree.find(s).eachVersion(func(l *lastVersion) {
			if !anyCovers(except, l.Scope) {
				t.add(l)
			}
		})
	}
}

// addCover adds to the grant the newest recorded version that covers s, and those for the parts of s that this record
// excludes. If there is none, it marks the grant as Unknown.
func (ls *lastVersions) addCover(t *grantBuilder, s Scope) {
	l := ls.newestCovering(s)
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

// newestCovering returns the newest recorded version that covers s, or nil.
func (ls *lastVersions) newestCovering(s Scope) (found *lastVersion) {
	ls.above(s, func(l *lastVersion) {
		if l != nil && l.covers(s) {
			found = l // deeper records are newer
		}
	})
	return found
}

// above calls each for the recorded versions of s and its enclosing trees, outermost first. It passes nil for a missing
// record.
func (ls *lastVersions) above(s Scope, each func(*lastVersion)) {
	if s.Kind == Name {
		if at := ls.tree.find(s); at != nil {
			each(at.versions[0])
		}
		return
	}
	at := &ls.tree.root
	each(at.versions[1])
	for name, rest := cutName(s.Path); name != ""; name, rest = cutName(rest) {
		if at = at.child(name); at == nil || at.versionsBelow == 0 {
			return
		}
		each(at.versions[1])
		each(at.versions[0])
	}
}

// A grantBuilder adds the versions that earlier holders left to a Grant, and limits their size.
type grantBuilder struct {
	*Grant
	mark uint64
	size int
}

// add adds l to the grant, once. It sets Unknown instead if the record has no version, or the grant is full.
func (t *grantBuilder) add(l *lastVersion) {
	if l.lastGrant == t.mark {
		return
	}
	l.lastGrant = t.mark
	if l.Version == "" {
		t.Unknown = true
		return
	}
	if t.size += l.size() + 32; t.size > maxGrantVersionBytes {
		t.Unknown = true
		return
	}
	t.Left = append(t.Left, l.LastVersion)
}
