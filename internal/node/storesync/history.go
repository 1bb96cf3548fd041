package storesync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// This file keeps earlier versions of files in the store. The segment that replaces a version in a head's tree also has
// a record of the old version. So the history costs no request, and no collection can see the change without the record
// that keeps its blocks. Each machine applies its own limits to its own packs and records. Package storehistory has the
// rules, and historyreader.go reads the versions for a restore.

// history is this machine's state of the history in the store.
type history struct {
	// trimmed has the records of earlier versions whose block lists this machine's next head leaves out. If the value
	// is true, the record has expired, and is left out too.
	trimmed  map[storehistory.Key]bool
	answered []format.Name // the handled heads that asked for room in a full store: see evict.go

	status   control.StoreHistory
	measured extent      // of the heads that status describes
	outdated atomic.Bool // the heads have changed since status was measured
}

// An extent identifies the heads from which the size of the history was measured, and counts the entries and blocks in
// them. historyStatus compares two extents to decide whether to measure again.
type extent struct {
	heads   []format.Name
	bases   map[*format.Head]bool
	records int
}

func extentOf(views []*view) extent {
	x := extent{bases: basesOf(slices.Values(views))}
	for _, v := range views {
		x.heads, x.records = append(x.heads, v.head.Name), x.records+v.records
	}
	return x
}

// historyViews returns the snapshots whose earlier versions belong to the history: those of the members, and those of
// removed machines that a member has accepted as written before the removal.
func (s *Store) historyViews() (list []*view) {
	for _, node := range merkle.SortedNodes(s.views) {
		list = append(list, s.views[node])
	}
	for _, node := range merkle.SortedNodes(s.formers) {
		if f := s.formers[node]; s.isFinal(f) {
			list = append(list, f.view)
		}
	}
	return list
}

// addEarlier adds records of earlier versions to c: for the versions that c replaces, and from the accepted last heads
// of removed machines. It skips the records that some member's head has already.
func (s *Store) addEarlier(c *change) {
	records := storehistory.Between(&s.own().tree, &s.mirror, c.paths, time.Now())
	records = slices.DeleteFunc(records, func(r format.Earlier) bool { return s.o.Replica.Ignores(r.Path) })
	for _, node := range merkle.SortedNodes(s.formers) {
		if f := s.formers[node]; s.isFinal(f) {
			records = append(records, f.recordsLackedBy(s.views)...)
		}
	}
	for _, r := range unrecorded(records, s.views) {
		c.earlier = append(c.earlier, r)
		if list := s.list(r.Entry.Content); len(list) > 1 && s.own().lists[r.Entry.Content] == nil {
			c.lists[r.Entry.Content] = list
		}
	}
}

// unrecorded returns the records of earlier versions that are in none of views, the machines' decoded snapshots.
func unrecorded(records []format.Earlier, views map[merkle.NodeID]*view) (left []format.Earlier) {
	all := slices.Collect(maps.Values(views))
	for _, r := range records {
		if !slices.ContainsFunc(all, func(v *view) bool { return v.recorded[storehistory.KeyOf(r)] }) {
			left = append(left, r)
		}
	}
	return left
}

// recordsLackedBy returns the records of earlier versions that a removed machine's snapshot has, and no member's has.
func (f *removedWriter) recordsLackedBy(members map[merkle.NodeID]*view) []format.Earlier {
	if bases := basesOf(maps.Values(members)); !maps.Equal(bases, f.comparedWith) {
		f.unrecorded, f.comparedWith = f.view.earlier, bases
	}
	f.unrecorded = unrecorded(f.unrecorded, members)
	return f.unrecorded
}

// historyIsOutdated reports whether this machine has to write a head because of the history alone.
func (s *Store) historyIsOutdated() bool {
	return len(s.history.trimmed) > 0 || !s.own().head.KeepsHistory || s.own().head.HistoryRoom > 0
}

// earlierVersions returns the earlier versions of files that the accepted heads of all machines have recorded.
func (s *Store) earlierVersions() []storehistory.Version {
	var records []format.Earlier
	for _, v := range s.historyViews() {
		records = append(records, v.earlier...)
	}
	if len(records) == 0 {
		return nil
	}
	isLost := func(name format.Name) bool { return s.failed[name] != nil }
	return storehistory.Merge(records, newContents(s.allViews(), slices.Collect(maps.Values(s.local.loose)), isLost).blocksOf)
}

// past returns a function that lists the versions of a path for a joining replica (see joining.Past). A version in a
// head's tree counts as ended if some head has recorded it as an earlier version, or has a later one.
func (s *Store) past() func(path string) (present, ended []*merkle.Entry) {
	views := s.historyViews()
	recorded := sync.OnceValue(func() map[string][]*merkle.Entry {
		byPath := make(map[string][]*merkle.Entry)
		for _, v := range views {
			for _, r := range v.earlier {
				byPath[r.Path] = append(byPath[r.Path], r.Entry)
			}
		}
		return byPath
	})
	return func(path string) (present, ended []*merkle.Entry) {
		records := recorded()[path]
		for _, v := range views {
			e := v.tree.Get(path)
			isRecord := func(r *merkle.Entry) bool { return r.Version.Vector.Covers(e.Version.Vector) }
			isAhead := func(other *view) bool {
				next := other.tree.Get(path)
				return next != nil && next.Version.Vector.Compare(e.Version.Vector) == merkle.After
			}
			switch {
			case !e.Live():
			case slices.ContainsFunc(records, isRecord), slices.ContainsFunc(views, isAhead):
				ended = append(ended, e)
			default:
				present = append(present, e)
			}
		}
		return present, append(ended, records...)
	}
}

// chooseHistory decides which earlier versions to keep, by this machine's limits of age and size. inTrees has the keys
// of the blocks that current files need, which take no extra room.
func (s *Store) chooseHistory(inTrees map[merkle.Hash]bool) *storehistory.Choice {
	all := s.earlierVersions()
	var newest time.Time
	for _, v := range all {
		if v.Until.After(newest) {
			newest = v.Until
		}
	}
	expired, size := s.o.Replica.HistoryLimits(newest)
	choice := storehistory.NewChoice(all, expired, isAmong(inTrees))
	if size > 0 {
		choice.Limit(size, time.Now())
	}
	return choice
}

func isAmong(keys map[merkle.Hash]bool) func(merkle.Block) bool {
	return func(b merkle.Block) bool { return keys[keyOf(b)] }
}

// keysOf returns the keys of the blocks of some versions, without those in except.
func keysOf(versions []storehistory.Version, except map[merkle.Hash]bool) map[merkle.Hash]bool {
	keys := make(map[merkle.Hash]bool)
	for _, v := range versions {
		for _, b := range v.Blocks {
			if key := keyOf(b); !except[key] {
				keys[key] = true
			}
		}
	}
	return keys
}

// trimRecords marks what this machine's next head is to leave out of the history: the records of expired versions, and
// the block lists of versions whose contents are no longer kept.
func (s *Store) trimRecords(n needs) {
	stays := make(map[storehistory.Key]bool)
	for _, v := range n.choice.Dropped {
		stays[storehistory.KeyOf(v.Earlier)] = true
	}
	contents := make(map[merkle.Hash]bool)
	for _, v := range n.choice.Kept {
		stays[storehistory.KeyOf(v.Earlier)], contents[v.Entry.Content] = true, true
	}
	s.history.trimmed = make(map[storehistory.Key]bool)
	for _, r := range s.own().earlier {
		key, content := storehistory.KeyOf(r), r.Entry.Content
		hasSpareList := s.own().lists[content] != nil && !contents[content] && !n.trees[content]
		if !stays[key] || hasSpareList {
			s.history.trimmed[key] = !stays[key]
		}
	}
}

// Measuring the size of the history reads all heads. So it is repeated only when a snapshot was decoded anew or has
// lost a pack, when the number of entries and blocks has changed by more than one in measureAfter, or for
// MeasureHistory.
const measureAfter = 100

// measureTimeout is how long MeasureHistory waits for the end of a round.
const measureTimeout = time.Second

// MeasureHistory brings Status.History up to date, unless the Store is busy.
func (s *Store) MeasureHistory(ctx context.Context) {
	if !s.history.outdated.Load() {
		return
	}
	r := request{func(context.Context) error { s.measureHistory(); return nil }, make(chan error, 1)}
	for requests, busy := s.requests, time.After(measureTimeout); ; requests, busy = nil, nil {
		select {
		case requests <- r:
			continue
		case <-r.done:
		case <-busy:
		case <-s.ended:
		case <-ctx.Done():
		}
		return
	}
}

func (s *Store) measureHistory() {
	status := &s.history.status
	s.history.measured, status.Versions, status.Bytes = extentOf(s.historyViews()), 0, 0
	if all := s.earlierVersions(); len(all) > 0 {
		inTrees, _ := s.needed()
		status.Versions, status.Bytes = storehistory.NewChoice(all, time.Time{}, isAmong(inTrees)).Size()
	}
}

// historyStatus describes the history for the status. It logs the warning in it, if that has changed.
func (s *Store) historyStatus() control.StoreHistory {
	views := s.historyViews()
	now, last := extentOf(views), &s.history.measured
	if !maps.Equal(now.bases, last.bases) || measureAfter*max(now.records-last.records, last.records-now.records) > now.records {
		s.measureHistory()
	}
	s.history.outdated.Store(!slices.Equal(now.heads, last.heads))
	var older []string
	for _, v := range views {
		if node := v.head.Name.Node; !v.head.KeepsHistory && node != s.self && !s.isRemoved(node) {
			older = append(older, s.nameOf(node))
		}
	}
	status := &s.history.status
	var warning string
	if len(older) > 0 {
		warning = fmt.Sprintf("an older resonate on %s keeps no history in the store, and its daily collection deletes the "+
			"earlier versions that it has uploaded: upgrade it", strings.Join(older, ", "))
	}
	if warning != "" && warning != status.Warning {
		s.o.Log.Warn("the history in the store is incomplete", "cause", warning)
	}
	status.Warning = warning
	return *status
}
