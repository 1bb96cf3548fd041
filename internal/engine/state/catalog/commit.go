package catalog

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// commitState is the state of the group commit.
type commitState struct {
	due      time.Time // when the next group is written; zero: none is scheduled
	gathered int64     // when the last group was gathered, in nanoseconds since 1970
	wrote    time.Time // when the last group with changes was gathered
	yield    yield
	running  bool
	took     time.Duration              // by the last group
	failed   error                      // why the last group could not be written
	writing  []index.Change             // the group that is being written
	paths    int                        // in writing
	written  bool                       // that has succeeded; its worker sets this
	unsaved  map[string][]*index.Bundle // by directory: the bundles that the index lacks, oldest first
	log      writeAheadLog
}

// A yield lets the next group wait for the scan of a directory. The zero value is none.
type yield struct {
	dir   string
	until time.Time // at the latest
}

// MarkChanged schedules a path for the write-ahead log, before the next message, and for the next group commit.
func (cat *Catalog) MarkChanged(path string) {
	cat.dirty.Add(path)
	cat.commit.log.add(path)
	cat.CommitSoon()
}

// MarkNamesChanged is MarkChanged for the paths of sorted names in a directory. It keeps names, which must not change.
// If the paths have equal tombstones, they take hardly any memory on their way to the index.
func (cat *Catalog) MarkNamesChanged(dir string, names []string) {
	cat.dirty.addNames(dir, names)
	cat.commit.log.addNames(dir, names)
	cat.CommitSoon()
}

// markDirtyAgain is for a change that was not written.
func (cat *Catalog) markDirtyAgain(c index.Change) {
	if len(c.Names) > 0 {
		cat.dirty.addNames(c.Path, c.Names)
	} else {
		cat.dirty.Add(c.Path)
	}
}

// RecordChanged is MarkChanged, and also notifies the replica, which compares the record with its entry.
func (cat *Catalog) RecordChanged(path string) {
	cat.MarkChanged(path)
	if cat.o.Changed != nil {
		cat.o.Changed(path)
	}
}

// MarkDirty adds a path to the next group. It neither schedules that group nor logs the path.
func (cat *Catalog) MarkDirty(path string) { cat.dirty.Add(path) }

// IsDirty reports whether a path waits for the next group.
func (cat *Catalog) IsDirty(path string) bool { return cat.dirty.has(path) }

// IsSaved reports whether the index has the state of all paths that covers matches.
func (cat *Catalog) IsSaved(covers func(path string) bool) bool {
	for path := range cat.dirty.All() {
		if covers(path) {
			return false
		}
	}
	return !cat.commit.running // it may fail, which makes its paths dirty again
}

// DirtyCount returns how many paths wait for the next group.
func (cat *Catalog) DirtyCount() int { return cat.dirty.Len() }

// Committing reports whether a group is being written.
func (cat *Catalog) Committing() bool { return cat.commit.running }

// HoldCommits keeps further groups from being written, or allows them again. It is for tests.
func (cat *Catalog) HoldCommits(hold bool) { cat.commit.running = hold }

// CommitScheduled reports whether a time is set for the next group.
func (cat *Catalog) CommitScheduled() bool { return !cat.commit.due.IsZero() }

// Gathered returns when the last group was gathered, in nanoseconds since 1970.
func (cat *Catalog) Gathered() int64 { return cat.commit.gathered }

// CommitAt schedules the next group for the given time.
func (cat *Catalog) CommitAt(due time.Time) { cat.commit.due, cat.commit.yield = due, yield{} }

// maxYield is how long a group waits for a scan.
const maxYield = 10 * time.Second

// CommitAfterScan lets the next group wait for the scan of a large tree that was just moved. The folder is not in sync
// before that ends, and the group would take as much processor time. CommitAt overrides this.
func (cat *Catalog) CommitAfterScan(dir string) {
	if cat.commit.yield.until.IsZero() { // further moves do not prolong it
		cat.commit.yield = yield{dir, time.Now().Add(maxYield)}
	}
}

// ScanEnded notes that the scan of a directory has ended. The usual delay of a group follows, in which the loop can
// answer those that wait for the folder.
func (cat *Catalog) ScanEnded(dir string) {
	y, due := &cat.commit.yield, time.Now().Add(commitMost)
	if folder.Below(dir)(y.dir) && due.Before(y.until) {
		y.until = due
	}
}

// CommitSoon schedules the next group after the usual delay, unless it is due sooner.
func (cat *Catalog) CommitSoon() {
	c := &cat.commit
	now := time.Now()
	untilTurn := commitMost - now.Sub(c.wrote)
	if due := now.Add(min(max(commitDelay, commitRest*c.took, untilTurn), commitMost)); c.due.IsZero() || due.Before(c.due) {
		c.due = due
	}
}

// CommitLater schedules the next group in a second, unless one is scheduled. It is for changes that are not urgent.
func (cat *Catalog) CommitLater() {
	if cat.commit.due.IsZero() {
		cat.commit.due = time.Now().Add(time.Second)
	}
}

// FinalCommit writes what is left when the loop and its workers have ended. clean is passed to Host.Meta.
func (cat *Catalog) FinalCommit(clean bool) error {
	for _, c := range cat.commit.writing { // the loop has ended before it got the result
		if !cat.commit.written {
			cat.markDirtyAgain(c)
		} else if c.Bundle != nil {
			cat.commit.saved(c.Path, c.Bundle)
		}
	}
	changes := cat.gather()
	done, err := cat.rotate()
	if err != nil {
		return err
	}
	if err = cat.writeGroup(changes, cat.o.Host.Meta(clean), done); err != nil {
		cat.o.Host.Committed(err, changes)
		return err
	}
	return cat.intents.SyncRemovals()
}

// Changes are committed in groups. A group waits commitRest times as long as the last one took, but at least
// commitDelay and at most commitMost. So a busy node spends most of its time on its work. Groups are also commitMost
// apart: each makes the disk write some 70 KiB, which a series of saves should share.
const (
	commitDelay = 100 * time.Millisecond
	commitRest  = 20
	commitMost  = 500 * time.Millisecond
)

// CommitWhenDue starts to write a group if one is due and none is being written.
func (cat *Catalog) CommitWhenDue(now time.Time) {
	if cat.commit.running || cat.commit.due.IsZero() {
		return
	}
	if wait := cat.commit.wait(now); wait > 0 {
		cat.o.Loop.WakeIn(wait)
		return
	}
	cat.commit.yield = yield{}
	changes := cat.gather()
	meta := cat.o.Host.Meta(false)
	done, err := cat.rotate()
	if err != nil {
		cat.commitEnded(err, changes)
		return
	}
	cat.commit.running, cat.commit.writing, cat.commit.written = true, changes, false
	cat.commit.paths = countPaths(changes)
	cat.o.Loop.Go(func() {
		err := cat.writeGroup(changes, meta, done)
		took := time.Since(now)
		cat.commit.written = err == nil
		cat.o.Loop.Post(func() {
			cat.commit.took = took
			cat.commitEnded(err, changes)
		})
	})
}

// wait returns the time until the scheduled group is due.
func (c *commitState) wait(now time.Time) time.Duration {
	return max(c.due.Sub(now), c.yield.until.Sub(now))
}

// rotate starts a new generation of the log before a group is written, and returns the function that cuts the log. The
// node may be killed between the commit and the cut, so the log must not be older than the group.
func (cat *Catalog) rotate() (done func() error, err error) {
	if cat.commit.log.begun {
		err = cat.WriteAhead()
	}
	if err == nil {
		done, err = cat.intents.Rotate(cat.o.Host.OldestIntent())
	}
	if err != nil {
		return nil, fmt.Errorf("rotate intents: %w", err)
	}
	return done, nil
}

// writeGroup makes a group durable: first what the host has to write, then the index. Then it cuts the log, and
// shrinks the index if that is mostly free.
func (cat *Catalog) writeGroup(changes []index.Change, meta *index.Meta, done func() error) error {
	if err := cat.o.Host.BeforeIndex(meta, changes); err != nil {
		return err
	}
	if err := cat.o.Root.At("commit.index"); err != nil {
		return err
	}
	if err := cat.index.Commit(changes, meta); err != nil {
		return fmt.Errorf("write index: %w", err)
	}
	if countPaths(changes) >= largeGroup || slices.ContainsFunc(changes, func(c index.Change) bool { return c.Bundle != nil }) {
		cat.index.Unmap() // in a first sync, the whole index would otherwise become resident
	}
	if err := cat.o.Root.At("commit.intents"); err != nil {
		return err
	}
	if err := done(); err != nil {
		return err
	}
	if err := cat.index.Shrink(); err != nil {
		cat.o.Log.Warn("cannot give the free space in the index back to the disk; the next start tries again", "cause", err)
	}
	return nil
}

// gather takes all dirty paths for a group.
func (cat *Catalog) gather() []index.Change {
	changes := make([]index.Change, 0, cat.dirty.single.Len()+len(cat.dirty.lists))
	for path := range cat.dirty.single.All() {
		cat.dropEmpty(path)
		changes = cat.withBundles(changes, cat.o.Host.Save(path))
	}
	for dir, names := range cat.dirty.allLists() {
		changes = cat.gatherNames(changes, dir, names)
	}
	cat.dirty.clear()
	cat.commit.due, cat.commit.gathered = time.Time{}, time.Now().UnixNano()
	if len(changes) > 0 {
		cat.commit.wrote = time.Now()
	}
	return changes
}

// gatherNames appends the changes of a list of dirty names. Neighbours with the same tombstone, or with nothing, share
// one.
func (cat *Catalog) gatherNames(changes []index.Change, dir string, names []string) []index.Change {
	start := 0 // of the names that the last change has, if it can take the next one
	for i, name := range names {
		path := merkle.Join(dir, name)
		if cat.dirty.single.Has(path) {
			start = i + 1
			continue
		}
		cat.dropEmpty(path)
		c := cat.o.Host.Save(path)
		switch last := len(changes) - 1; {
		case c.Record != nil && c.Record != cat.tombstone || cat.commit.unsaved[path] != nil:
			changes, start = cat.withBundles(changes, c), i+1
		case start < i && i-start < merkle.MaxBundle && changes[last].Record == c.Record:
			changes[last].Names = names[start : i+1]
		default:
			changes, start = append(changes, index.Change{Path: dir, Names: names[i : i+1], Record: c.Record}), i
		}
	}
	return changes
}

// withBundles appends c: once for each unsaved bundle of its path, if there are any.
func (cat *Catalog) withBundles(changes []index.Change, c index.Change) []index.Change {
	for _, c.Bundle = range cat.commit.unsaved[c.Path] {
		changes = append(changes, c)
	}
	if c.Bundle == nil {
		changes = append(changes, c)
	}
	return changes
}

// commitEnded handles the result of a commit. After a failure the paths become dirty again, and are retried.
func (cat *Catalog) commitEnded(err error, changes []index.Change) {
	cat.commit.running, cat.commit.writing, cat.commit.paths = false, nil, 0
	cat.o.Host.Committed(err, changes)
	if err == nil {
		for _, c := range changes {
			if c.Bundle != nil {
				cat.commit.saved(c.Path, c.Bundle)
			}
		}
		if len(cat.commit.unsaved)+len(cat.commit.log.bundles) == 0 {
			cat.index.DropParked()
		}
		if cat.commit.failed != nil {
			cat.o.Host.Failed(nil)
		}
		cat.commit.failed = nil
		cat.dropLists(changes)
		if cat.dirty.Len() > 0 {
			cat.CommitSoon()
		}
		return
	}
	for _, c := range changes {
		cat.markDirtyAgain(c)
		if rec := cat.Record(c.Path); rec != nil && len(c.Names) == 0 && rec.Blocks() == nil {
			rec.SetBlocks(c.Blocks)
		}
	}
	if errors.Is(err, ErrChanged) {
		cat.CommitSoon()
		return
	}
	cat.commit.failed = err
	cat.o.Host.Failed(err)
	cat.commit.due = time.Now().Add(2 * time.Second)
}

// dropLists drops the block lists of a committed group from memory. Short lists stay until the next Pack, unless the
// group is large: they take two thirds as much memory as all else that is known of a small file. They stay in any case
// while they are to be announced.
func (cat *Catalog) dropLists(group []index.Change) {
	large := countPaths(group) >= largeGroup
	for _, c := range group {
		rec := cat.Record(c.Path)
		if rec == nil || len(c.Names) > 0 || rec.Blocks() == nil || cat.dirty.has(c.Path) {
			continue
		}
		if len(rec.Blocks()) > maxListInMemory || large && !cat.o.Host.Queued(c.Path) {
			rec.SetBlocks(nil)
		}
	}
}

// maxListInMemory is the longest block list kept in memory.
const maxListInMemory = 1

// largeGroup is the number of changes from which a group counts as large.
const largeGroup = 256

// countPaths returns how many records a group sets, without those in its bundles.
func countPaths(group []index.Change) (n int) {
	for i := range group {
		n += group[i].Len()
	}
	return n
}

// Paths returns the paths of a group, including the files of its bundles.
func Paths(group []index.Change) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, c := range group {
			for path := range c.Paths() {
				if !yield(path) {
					return
				}
			}
			if c.Bundle == nil {
				continue
			}
			for _, name := range c.Bundle.Names() {
				if !yield(merkle.Join(c.Path, name)) {
					return
				}
			}
		}
	}
}

// parkFrom is how many names of tombstones wait for the next group before its further bundles leave the memory. Such a
// group has a large move, which cannot be committed in parts.
const parkFrom = 8192

// AddBundle logs and commits a bundle of a directory with that directory, which the caller marks as changed. It returns
// the bundle that it keeps, which may be parked.
func (cat *Catalog) AddBundle(dir string, b *index.Bundle) *index.Bundle {
	if cat.dirty.listed >= parkFrom {
		b = cat.index.Park(b)
	}
	cat.commit.unsaved[dir] = append(cat.commit.unsaved[dir], b)
	cat.commit.log.addBundle(dir, b)
	return b
}

// saved notes that the index has a bundle of a directory.
func (c *commitState) saved(dir string, b *index.Bundle) {
	c.unsaved[dir] = slices.DeleteFunc(c.unsaved[dir], func(o *index.Bundle) bool { return o == b })
	if len(c.unsaved[dir]) == 0 {
		delete(c.unsaved, dir)
	}
}

// UnsavedBundles returns how many directories have bundles that are not in the index yet.
func (cat *Catalog) UnsavedBundles() int { return len(cat.commit.unsaved) }

// UnsavedBundle returns the uncommitted bundle that has the file at path, and the file's position in it. It returns nil
// if there is none. The file may have changed since, and the bundle may be parked.
func (cat *Catalog) UnsavedBundle(path string) (*index.Bundle, int) {
	dir, name := merkle.SplitPath(path)
	for _, b := range slices.Backward(cat.commit.unsaved[dir]) {
		if i, found := b.Find(name); found {
			return b, i
		}
	}
	return nil, 0
}

// UnsavedBlocks returns the block list of the file e at path, if that is in memory. Otherwise the index has it.
func (cat *Catalog) UnsavedBlocks(path string, rec *Record, e *merkle.Entry) merkle.BlockList {
	if rec != nil && rec.Blocks() != nil {
		return rec.Blocks()
	}
	b, i := cat.UnsavedBundle(path)
	if b == nil || !e.Live() {
		return nil
	}
	if b, err := b.Load(); err == nil && e.Content == b.Files[i].Content { // the commit reports an error
		return b.Blocks(i)
	}
	return nil
}

// BlockList returns the blocks of the synced file at path.
func (cat *Catalog) BlockList(path string) (merkle.BlockList, error) {
	if list := cat.UnsavedBlocks(path, cat.Record(path), cat.Tree.Get(path)); list != nil {
		return list, nil
	}
	return cat.index.Blocks(path)
}

// BlocksOf is BlockList for a given content. It returns nil if the list is damaged, or that of another content.
func (cat *Catalog) BlocksOf(path string, content merkle.Hash) merkle.BlockList {
	if list, err := cat.BlockList(path); err == nil && list.Root() == content {
		return list
	}
	return nil
}
