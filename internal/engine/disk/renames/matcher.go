// Package renames answers whether two local changes are the halves of a rename. It is pure: the scan reports which
// files have left their paths and where it has found them, in any order, and a Matcher pairs the names.
//
// A pair is published as one move if it can be. A rename over a file, a swap, or a rename that a new file follows, is
// several changes. One of them removes a content from its path, and another has it under a new name. If peers got only
// the first, a power loss here or another user's change could leave that content in no folder. Groups keeps them
// together.
package renames

import (
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// A Pair is the old and the new name of a file or directory. It lasts until the change of its old name is published.
type Pair struct {
	From, To string
	Inode    uint64
	Kind     merkle.Kind
	Same     samefile.Match // Yes, or Maybe if a new file could have reused the inode
	Edited   bool           // it has another size or mtime than its record
	Route    Route          // see Matcher.SetRoute

	// The caller keeps these for a move.
	Trigger changecheck.Trigger
	Asked   bool      // its locks were requested, and not granted
	Since   time.Time // since when it waits for other changes; zero: it does not
}

// A Matcher pairs the paths that inodes have left with those at which they were found. The zero value is empty.
type Matcher struct {
	Volume samefile.Volume

	left    map[uint64]*origin
	found   map[string]*arrival
	byInode map[uint64][]*arrival // more than one for hard links
	sorted  []*Pair               // nil: it has to be built
	dirs    int                   // see MayHaveMovedDir

	last      Sequence // of the latest inode
	explained Sequence // the inodes up to this one are explained

	leaving, reaching map[string]*Pair // the moves, by their names
	reported          names
}

// An origin is a recorded path that its inode has left.
type origin struct {
	path     string
	was      index.Disk
	missed   Sequence // 0: it is explained
	replaced bool     // the path has another inode now
	givenUp  bool     // see GiveUp
}

// mayFillDir reports whether a new directory has to be searched for the inode before it is published.
func (o *origin) mayFillDir() bool { return !o.replaced || o.was.Kind == merkle.Dir }

// An arrival is a path at which an inode was found that is not recorded there.
type arrival struct {
	path string
	now  samefile.Observation
	pair *Pair // nil: no path has lost this file
}

// Left notes that the file which is recorded at a path is not there. replaced says that another one is.
func (m *Matcher) Left(path string, was index.Disk, replaced bool) {
	o := m.left[was.Inode]
	if o != nil && o.mayFillDir() {
		m.dirs--
	}
	if o == nil || o.path != path {
		m.last++
		o = &origin{path: path, was: was, missed: m.last}
		put(&m.left, was.Inode, o)
		m.pairAll(was.Inode)
	}
	o.replaced = replaced
	if o.mayFillDir() {
		m.dirs++
	}
}

// Found notes what is at a path, and returns its pair or nil.
func (m *Matcher) Found(path string, now samefile.Observation) *Pair {
	a, inode := m.found[path], now.Disk.Inode
	if a == nil || a.now.Disk.Inode != inode || a.now.Born != now.Born {
		m.Gone(path)
		a = &arrival{path: path}
		put(&m.found, path, a)
		put(&m.byInode, inode, append(m.byInode[inode], a))
	}
	a.now = now
	m.pair(a)
	return a.pair
}

// Knows reports whether Found was last called for a path with this state of a file.
func (m *Matcher) Knows(path string, now index.Disk) bool {
	a := m.found[path]
	return a != nil && samefile.KeyOf(a.now.Disk) == samefile.KeyOf(now)
}

// Gone notes that what was found at a path is no longer there.
func (m *Matcher) Gone(path string) {
	a := m.found[path]
	if a == nil {
		return
	}
	m.unpair(a)
	delete(m.found, path)
	inode := a.now.Disk.Inode
	m.byInode[inode] = slices.DeleteFunc(m.byInode[inode], func(other *arrival) bool { return other == a })
	if len(m.byInode[inode]) == 0 {
		delete(m.byInode, inode)
	}
}

func (m *Matcher) pairAll(inode uint64) {
	for _, a := range m.byInode[inode] {
		m.pair(a)
	}
}

// pair updates the pair of an arrival. One that keeps its names keeps its route.
func (m *Matcher) pair(a *arrival) {
	now, same := a.now.Disk, samefile.No
	o := m.left[now.Inode]
	if o != nil && o.path != a.path {
		same = m.Volume.Same(samefile.Observation{Disk: o.was}, a.now)
	}
	if same == samefile.No {
		m.unpair(a)
		return
	}
	if a.pair == nil || a.pair.From != o.path {
		m.unpair(a)
		a.pair, m.sorted = &Pair{From: o.path, To: a.path, Inode: now.Inode, Kind: now.Kind}, nil
	}
	a.pair.Same, a.pair.Edited = same, now.Kind != merkle.Dir && !samefile.Alike(o.was, now)
}

func (m *Matcher) unpair(a *arrival) {
	if a.pair.MayMove() {
		m.SetRoute(a.pair, Apart)
	}
	if a.pair != nil {
		a.pair, m.sorted = nil, nil
	}
}

// Pairs returns all pairs in the order of their new names, so a directory comes before its contents. The list is
// read-only, and later calls do not change it.
func (m *Matcher) Pairs() []*Pair {
	if m.sorted == nil {
		for _, a := range m.found {
			if a.pair != nil {
				m.sorted = append(m.sorted, a.pair)
			}
		}
		slices.SortFunc(m.sorted, func(a, b *Pair) int { return strings.Compare(a.To, b.To) })
	}
	return m.sorted
}

// PairTo returns the pair that has a new name, or nil.
func (m *Matcher) PairTo(path string) *Pair {
	if a := m.found[path]; a != nil {
		return a.pair
	}
	return nil
}

// Keep forgets the inodes for whose old paths pending returns false, and what was found of inodes that have not left.
func (m *Matcher) Keep(pending func(path string, inode uint64) bool) {
	maps.DeleteFunc(m.left, func(inode uint64, o *origin) bool {
		drop := !pending(o.path, inode)
		if drop && o.mayFillDir() {
			m.dirs--
		}
		return drop
	})
	for path, a := range m.found {
		if !m.HasLeft(a.now.Disk.Inode) {
			m.Gone(path)
		}
	}
	if len(m.left) == 0 { // a map never shrinks by itself
		m.left, m.found, m.byInode, m.leaving, m.reaching = nil, nil, nil, nil, nil
	}
}

// IsEmpty reports whether no file is known to have left its path.
func (m *Matcher) IsEmpty() bool { return len(m.left)+len(m.reported.now) == 0 }

// HasLeft reports whether an inode has left a path.
func (m *Matcher) HasLeft(inode uint64) bool { return m.left[inode] != nil }

// MayHaveMovedDir reports whether a new directory may be a renamed one, or hold a file whose old name is gone.
func (m *Matcher) MayHaveMovedDir() bool { return m.dirs > 0 }

// GiveUp notes that an inode which has left its path will not be published as a move.
func (m *Matcher) GiveUp(inode uint64) {
	if o := m.left[inode]; o != nil {
		o.givenUp = true
	}
}

// IsSought reports whether an inode has left its path, and was not given up.
func (m *Matcher) IsSought(inode uint64) bool { return m.HasLeft(inode) && !m.left[inode].givenUp }

// put adds to a map that may be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}
