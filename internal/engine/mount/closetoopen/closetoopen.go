// Package closetoopen tracks expected versions: peers' versions that this node has heard of, and that are not in the
// folder yet. A user who saves a file on one machine expects to read it on the next, however large it is. So a mount
// shows these versions at once, and makes a program that opens one wait for it. That gives close-to-open consistency,
// as in NFS.
//
// A node hears of a version by its announcement, or earlier by a notice (notices.go). The version is expected only
// while it will arrive without help: not if its peers are absent, if fetching it has failed, or if the path was changed
// here. A program then reads the old version, and a save that follows counts as concurrent with the new one
// (missed.go).
//
// The loop marks paths with Touch, and Update recomputes them into a table that the mount reads from any goroutine.
package closetoopen

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Version describes what a path is about to become.
type Version = syncproto.Notice

// A Host is what a Table needs of its replica. The loop calls it.
type Host interface {
	// Incoming returns the last version of a path that peers have announced, or nil, and whether it arrives by itself.
	Incoming(path string) (e *merkle.Entry, arrives bool)
	// Lacks reports whether the synced version of a path is a file that has yet to arrive. Incoming returns that too.
	Lacks(path string) bool
	// Accepts reports whether a peer's version of a path is shown before it is in place. It is not if the path is
	// changed here, ignored, or data of a git repository.
	Accepts(path string, isDir bool) bool
	// Prioritize fetches the version of a path first. It reports whether any version is being fetched or applied.
	Prioritize(path string) (working bool)
}

// Config has the dependencies of a Table.
type Config struct {
	Tree     *merkle.Tree
	Loop     *loop.Loop
	Barriers *barriers.Set
	Host     Host
}

// A Table has the expected versions of one replica. It belongs to the replica's loop, except where a method says
// otherwise. It is empty until Show is called.
type Table struct {
	Config
	changed func(paths []string) // nil: there is no mount
	notices map[*session.Peer]*notices
	dirty   map[string]bool // the paths to be examined again
	// dormant has the paths with a known version that cannot be fetched now, and may become available again.
	dormant map[string]bool

	any    atomic.Bool // dirs or misses has something
	mu     sync.RWMutex
	dirs   map[string]map[string]*Version // by directory and name
	misses misses
	news   chan struct{} // closed and replaced when dirs has changed
}

// New returns an empty Table.
func New(c Config) *Table {
	return &Table{
		Config: c, notices: make(map[*session.Peer]*notices), dirty: make(map[string]bool), dormant: make(map[string]bool),
		dirs: make(map[string]map[string]*Version), misses: make(misses), news: make(chan struct{}),
	}
}

// Show registers a mount. The loop calls changed with the paths whose expected version is new, has changed, or will not
// arrive.
func (t *Table) Show(changed func(paths []string)) { t.changed = changed }

// Touch marks a path for the next Update, because its incoming versions, or whether they can arrive, may have changed.
func (t *Table) Touch(path string) {
	if t.changed != nil {
		t.dirty[path] = true
	}
}

// Update recomputes the expected versions of the paths that Touch has marked. The results become visible together, so
// that none is seen before an earlier one.
func (t *Table) Update() {
	if len(t.dirty) == 0 {
		return
	}
	now := time.Now()
	news := make(map[string]*Version)
	var changed []string
	for path := range t.dirty {
		v, missed := t.examine(path, now)
		if old := t.At(path); (old == nil) != (v == nil) || v != nil && *v != *old {
			if news[path] = v; v != nil || !t.has(old) || old.Kind == merkle.File && !t.Tree.Get(path).Live() {
				changed = append(changed, path)
			}
		}
		t.noteMissed(path, missed)
	}
	t.dirty = make(map[string]bool)
	t.mu.Lock()
	for path, v := range news {
		t.set(path, v)
	}
	t.any.Store(len(t.dirs)+len(t.misses) > 0)
	if len(news) > 0 {
		close(t.news)
		t.news = make(chan struct{})
	}
	t.mu.Unlock()
	if len(changed) > 0 {
		slices.Sort(changed)
		t.changed(changed)
	}
}

// has reports whether v, or a later version, has arrived.
func (t *Table) has(v *Version) bool { return v.In(t.Tree.Get(v.Path)) && !t.Host.Lacks(v.Path) }

// examine returns the expected version of a path as v. If this node knows of a version that it cannot get now, it
// returns that as missed instead.
func (t *Table) examine(path string, now time.Time) (v, missed *Version) {
	synced := t.Tree.Get(path)
	incoming, arrives := t.Host.Incoming(path)
	v, present := t.noticeOf(path, synced, incoming, now)
	if v == nil && incoming != nil && (synced == nil || incoming.Version.Vector.Compare(synced.Version.Vector) == merkle.After) {
		v, present = new(syncproto.NoticeOf(path, incoming)), arrives
		v.Replaces = synced != nil && synced.Version.Vector.Of(incoming.Version.Replaced.Node) < incoming.Version.Replaced.Stamp
	}
	if incoming != nil && t.Host.Lacks(path) {
		if v == nil {
			v, present = new(syncproto.NoticeOf(path, synced)), arrives
		}
		v.Replaces = true // whatever is in the folder
	}
	delete(t.dormant, path)
	switch {
	case v == nil, !changesName(synced, v), !t.Host.Accepts(path, v.Kind == merkle.Dir):
		return nil, nil
	case !present:
		t.dormant[path] = true
		return nil, v
	}
	return v, nil
}

// changesName reports whether v changes what a lookup finds. A directory that stays a directory does not, nor does the
// deletion of a path that is already gone.
func changesName(synced *merkle.Entry, v *Version) bool {
	switch v.Kind {
	case merkle.File, merkle.Symlink:
		return true
	case merkle.Dir:
		return !synced.IsDir()
	}
	return v.Kind == merkle.Tombstone && synced.Live()
}

// set sets the expected version of a path. The caller holds the mutex.
func (t *Table) set(path string, v *Version) {
	dir, name := merkle.SplitPath(path)
	switch {
	case v == nil:
		if delete(t.dirs[dir], name); len(t.dirs[dir]) == 0 {
			delete(t.dirs, dir)
		}
	case t.dirs[dir] == nil:
		t.dirs[dir] = map[string]*Version{name: v}
	default:
		t.dirs[dir][name] = v
	}
}

// Reconsider examines the versions again that are not expected because their peers were absent.
func (t *Table) Reconsider() { maps.Copy(t.dirty, t.dormant) }

// Idle reports that no version is expected, and none is recorded as having been unavailable. Any goroutine may call it.
func (t *Table) Idle() bool { return !t.any.Load() }

// At returns the expected version of a path, or nil. Any goroutine may call it.
func (t *Table) At(path string) *Version {
	dir, name := merkle.SplitPath(path)
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.dirs[dir][name]
}

// In returns the expected versions in a directory, by name. Any goroutine may call it.
func (t *Table) In(dir string) map[string]*Version {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return maps.Clone(t.dirs[dir])
}

// Any reports whether a version is expected at a path for which covers returns true. It marks the path that it finds
// for the next Update, so that a caller who polls notices when the version's peers become absent.
func (t *Table) Any(covers func(string) bool) bool {
	for _, names := range t.dirs {
		for _, v := range names {
			if covers(v.Path) {
				t.Touch(v.Path)
				return true
			}
		}
	}
	return false
}

const (
	// stallTime is how long Await waits for an announced version while this node works on none.
	stallTime = 10 * time.Second
	// maxOvertaken is how many newer versions may supersede the awaited one before Await gives up. A file may change on
	// its peer faster than it can be fetched.
	maxOvertaken = 5
)

// Await returns when the version of a path that is expected now, or a later one, is in the folder, or is no longer
// expected. It waits as long as bytes flow. Any goroutine but the loop may call it.
func (t *Table) Await(ctx context.Context, path string) error {
	return t.AwaitOr(ctx, path, func() bool { return false })
}

// AwaitOr is like Await, but also returns when enough returns true. The loop calls enough.
func (t *Table) AwaitOr(ctx context.Context, path string, enough func() bool) error {
	first := t.At(path)
	if first == nil || first.Size <= syncproto.MaxInline && t.endsAtOnce(path) {
		return nil
	}
	last, overtaken, worked := first, 0, time.Now()
	var probes barriers.Prober
	return t.Loop.Await(ctx, func() bool {
		now := time.Now()
		t.Touch(path) // its peers may have become absent
		t.Update()
		v := t.At(path)
		if v == nil || t.has(first) {
			return true
		}
		incoming, _ := t.Host.Incoming(path)
		if v.In(incoming) && v.Change != last.Change {
			last, overtaken = v, overtaken+1
		}
		if t.Host.Prioritize(path) || !v.In(incoming) {
			worked = now
		}
		probes.Probe(t.Barriers, now)
		if overtaken <= maxOvertaken && now.Sub(worked) < stallTime {
			return enough()
		}
		t.noteMissed(path, first)
		return true
	})
}

// endsAtOnce waits briefly without the loop, and reports whether no version of path is expected any more. A small file
// usually comes with its announcement and is being applied already, and asking the loop would cost another turn.
func (t *Table) endsAtOnce(path string) bool {
	limit := time.NewTimer(2 * time.Millisecond)
	defer limit.Stop()
	for {
		t.mu.RLock()
		news := t.news
		t.mu.RUnlock()
		if t.At(path) == nil {
			return true
		}
		select {
		case <-news:
		case <-limit.C:
			return false
		}
	}
}
