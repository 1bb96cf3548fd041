package mergebase

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/merkle"
)

const (
	listStep    = 4096 // paths that are listed in one turn of the loop
	keptListing = 2 * basestore.DefaultMaxTexts
)

// A listing collects the most recently changed files that may be bases.
type listing []candidate

type candidate struct {
	file
	stamp merkle.Stamp
}

func (l *listing) add(path string, e *merkle.Entry) {
	if !mayBeBase(e) {
		return
	}
	if *l = append(*l, candidate{file{path, e.Content, e.Size}, e.Version.Origin().Stamp}); len(*l) > keptListing {
		l.keepNewest()
	}
}

func (l *listing) keepNewest() {
	slices.SortFunc(*l, func(a, b candidate) int { return cmp.Or(cmp.Compare(b.stamp, a.stamp), cmp.Compare(a.path, b.path)) })
	*l = (*l)[:min(len(*l), basestore.DefaultMaxTexts)]
}

// sameAge is how far apart stamps may be that count as one piece of work, such as a first scan, in microseconds.
const sameAge = merkle.Stamp(time.Minute / time.Microsecond)

// preferStored puts the stored files ahead of the others of the same age. l has the newest first.
func (l listing) preferStored(store *basestore.Store) {
	for len(l) > 0 {
		var missing listing
		newest, stored, n := l[0].stamp, 0, 0
		for ; n < len(l) && newest-l[n].stamp < sameAge; n++ {
			if store.Has(l[n].content) {
				l[stored] = l[n]
				stored++
			} else {
				missing = append(missing, l[n])
			}
		}
		copy(l[stored:], missing)
		l = l[n:]
	}
}

// missingIn returns those of the newest files that a store has room for and lacks, the most recently changed last. The
// stored ones count against the room. Otherwise each start would replace them with older ones.
func (l *listing) missingIn(store *basestore.Store) (paths []string) {
	l.keepNewest()
	l.preferStored(store)
	size := int64(0)
	for _, c := range *l {
		if size += c.size; size > basestore.DefaultMaxSize {
			break
		}
		if !store.Has(c.content) {
			paths = append(paths, c.path)
		}
	}
	slices.Reverse(paths)
	return paths
}

// list finds the files whose contents are to be kept. It runs on a worker.
func (k *Manager) list() {
	var found listing
	part := merkle.Listing{}
	add := func(path string, e *merkle.Entry) {
		if k.wants(path) {
			found.add(path, e)
		}
	}
	for more := true; more; {
		var err error
		if more, err = k.catalog.ListPage(k.loop.Context(), &part, listStep, add); err != nil {
			return
		}
	}
	listed := found.missingIn(k.Store)
	k.loop.Post(func() {
		k.listed, k.working = listed, false
		k.loop.WakeIn(0)
	})
}
