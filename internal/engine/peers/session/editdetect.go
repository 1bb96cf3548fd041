package session

import (
	"maps"
	"slices"
	"time"

	"resonate/merkle"
)

// This file distinguishes a user's edit from bulk work, such as a copied folder, a checkout or an unpacked archive, so
// that flowcontrol.go can send edits first. An edit is a change with few others near it, in place and in time.
//
// Changes are counted in groups. A new directory is one group with all that is created below it. Any other directory
// has two: one for the files that are added to it, and one for those that it had. So a document stays an edit while
// photos are copied beside it.

// A change is an edit unless fewChanges other paths of its group have changed within editWindow before it.
const (
	fewChanges = 8
	editWindow = time.Second
)

// groupLife is how long the recent changes of a directory are remembered after the last of them. Bulk work pauses while
// it waits for a peer.
const groupLife = 5 * time.Second

// A ChangeKind says what has happened at a path.
type ChangeKind uint8

// The kinds of change.
const (
	Changed ChangeKind = iota // an existing path was changed, deleted or moved
	NewFile                   // a file or a symbolic link was created
	NewDir
)

// ChangeKindOf returns the kind of change that replaces the entry old, which may be nil, by e.
func ChangeKindOf(old, e *merkle.Entry) ChangeKind {
	switch {
	case old.Live() || !e.Live():
		return Changed
	case e.IsDir():
		return NewDir
	}
	return NewFile
}

// RecentChanges remembers the recent changes of a folder, to tell a user's single edit from bulk work. The zero value
// is ready for use. It is not safe for concurrent use.
type RecentChanges struct {
	groups map[groupKey]*group
	swept  time.Time
}

// A groupKey identifies the changes that are counted together to detect bulk work: those of one kind in the directory
// dir. With NewDir, it covers all that is created in the subtree at dir.
type groupKey struct {
	dir  string
	kind ChangeKind
}

// A group has the latest changes that count as near each other.
type group struct {
	last []change // at most fewChanges+1, of different paths, the newest last
}

type change struct {
	path string
	at   time.Time
}

// Note counts a change, and reports whether it looks like a user's single edit, because few other paths near it have
// just changed.
func (c *RecentChanges) Note(path string, kind ChangeKind, now time.Time) (edit bool) {
	c.sweep(now)
	k := c.keyOf(path, kind)
	g := c.groups[k]
	if g == nil {
		g = new(group)
		c.groups[k] = g
	}
	g.last = slices.DeleteFunc(g.last, func(o change) bool { return o.path == path || now.Sub(o.at) > editWindow })
	edit = len(g.last) < fewChanges
	g.last = append(slices.Delete(g.last, 0, max(0, len(g.last)-fewChanges)), change{path, now})
	if kind == NewDir && k.kind != NewDir { // the new directory inherits the count, so bulk work stays bulk work
		c.groups[groupKey{path, NewDir}] = &group{slices.Clone(g.last)}
	}
	return edit
}

// keyOf returns the key under which a change is counted together with its neighbours.
func (c *RecentChanges) keyOf(path string, kind ChangeKind) groupKey {
	dir, _ := merkle.SplitPath(path)
	if kind == Changed {
		return groupKey{dir, Changed}
	}
	for above := dir; above != ""; above, _ = merkle.SplitPath(above) {
		if k := (groupKey{above, NewDir}); c.groups[k] != nil {
			return k
		}
	}
	return groupKey{dir, NewFile}
}

// sweep forgets the changes of the directories in which nothing has changed for groupLife.
func (c *RecentChanges) sweep(now time.Time) {
	if now.Sub(c.swept) < editWindow {
		return
	}
	c.swept = now
	maps.DeleteFunc(c.groups, func(_ groupKey, g *group) bool { return now.Sub(g.last[len(g.last)-1].at) > groupLife })
	if len(c.groups) == 0 { // an emptied map does not release its memory
		c.groups = make(map[groupKey]*group)
	}
}
