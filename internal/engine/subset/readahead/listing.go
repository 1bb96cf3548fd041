package readahead

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"resonate/fusefs/listorder"
)

// rankOf is a variable so that tests can have the same order in each run.
var rankOf = listorder.Rank

// An order is one in which programs go through a directory.
type order int

const (
	asListed order = iota // grep -r, tar, find
	byName                // a shell's *, rsync, git
	orders
)

func (o order) compare(a, b *item) int {
	if o == byName {
		return strings.Compare(a.name, b.name)
	}
	return cmp.Compare(a.rank, b.rank)
}

// An orderScore tells which order the last reads have followed: byName if it is positive.
type orderScore int

// maxLean is how many reads in another order change the lean.
const maxLean = 4

// after returns the lean when a program has gone from one name in a directory to another.
func (l orderScore) after(from, to string) orderScore {
	if from < to {
		l++
	}
	if rankOf(from) < rankOf(to) {
		l--
	}
	return min(max(l, -maxLean), maxLean)
}

func (l orderScore) order() order {
	if l > 0 {
		return byName
	}
	return asListed
}

// An item is a file or a subdirectory that may be read ahead.
type item struct {
	name string
	rank uint64
	done bool
}

func newItem(name string) *item { return &item{name: name, rank: rankOf(name)} }

// A listing has the items of one directory. It sorts them once for each order that is asked for.
type listing struct {
	items  []*item
	sorted [orders][]*item
	left   int // items that are not done
}

func (l *listing) add(name string) {
	l.items = append(l.items, newItem(name))
	l.left++
}

// finish marks an item as done.
func (l *listing) finish(it *item) {
	it.done = true
	if l.left--; l.left == 0 {
		*l = listing{}
	}
}

// following yields the items that are not done: first those that follow a name, then the others. The name "" stands
// for the start.
func (l *listing) following(name string, o order) iter.Seq[*item] {
	return func(yield func(*item) bool) {
		if l.sorted[o] == nil {
			l.sorted[o] = slices.SortedFunc(slices.Values(l.items), o.compare)
		}
		all, start := l.sorted[o], 0
		if name != "" {
			start, _ = slices.BinarySearchFunc(all, newItem(name), o.compare)
		}
		for i := range all {
			if it := all[(start+i)%len(all)]; !it.done && !yield(it) {
				return
			}
		}
	}
}
