package historydir

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
)

// Totals knows how much each mirror of the history holds, and how old that is. So a question about the history
// reads only the mirrors that it concerns, and those that have changed.
//
// Resonate reports its own changes. Those by hand, by another release or before a crash show in the times of the
// mirrors. A file that is overwritten by hand does not, nor does a change inside a directory that was archived whole.
// So the totals only say where to look: no version is removed because of one that was not just measured.
//
// It is safe for concurrent use.
type Totals struct {
	h       *History
	reading chan struct{} // has an element while the disk is read; guards loaded and unchecked
	signal  chan struct{}

	loaded    bool
	unchecked []*mirror // in this round of Use

	mu      sync.Mutex
	top     *mirror
	due     map[*mirror]bool // those with changes that are not counted yet
	sum     *Usage           // nil: it has to be added up
	known   bool             // all mirrors have been read
	unsaved bool
}

// A mirror is a directory of the history: see keptDir.
type mirror struct {
	mirrorTotals
	subs map[string]*mirror

	stale      bool     // it has to be read again
	added      []string // else: the names that are not counted yet
	sinceStale int64    // how many were added since it was read
}

const (
	// A mirror is read again after each change while it has at most fewInodes. A larger one counts only what is added,
	// until that is 1/trimStep of it.
	fewInodes = 256
	// checkedPerUse is how many mirrors Use compares with the disk, besides the top.
	checkedPerUse = 32
)

func (t *Totals) init(h *History) {
	t.h, t.reading, t.signal = h, make(chan struct{}, 1), make(chan struct{}, 1)
	t.top, t.due = new(mirror), make(map[*mirror]bool)
}

// Changes returns a channel that receives a value when Use has something new to count.
func (t *Totals) Changes() <-chan struct{} { return t.signal }

// Last returns the totals as they were last counted, without any access to the disk. known is false if they never were.
func (t *Totals) Last() (use Usage, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sum == nil {
		t.sum = t.top.addUp()
	}
	return *t.sum, t.known
}

// Use returns the totals with all changes that resonate has made. Each call also looks for others in a few mirrors.
func (t *Totals) Use(ctx context.Context) (Usage, error) {
	return t.update(ctx, func() {
		if len(t.unchecked) == 0 {
			t.unchecked = t.all()[1:]
		}
		n := min(checkedPerUse, len(t.unchecked))
		t.compare(append([]*mirror{t.top}, t.unchecked[:n]...))
		t.unchecked = t.unchecked[n:]
	})
}

// check is Use, and looks for changes in all mirrors. That takes one stat of each.
func (t *Totals) check(ctx context.Context) (Usage, error) {
	return t.update(ctx, func() { t.compare(t.all()) })
}

// Measure is Use, and reads the whole history.
func (t *Totals) Measure(ctx context.Context) (Usage, error) {
	return t.update(ctx, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.top.each(t.markStale)
	})
}

// Added notes that a file may have come to the history. It does not access the disk.
func (t *Totals) Added(file string) {
	dir, name := mirrorOf(file)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.add(t.mirrorAt(dir), name)
	t.notify()
}

// changed notes any other change of a file in the history.
func (t *Totals) changed(file string) {
	dir, _ := mirrorOf(file)
	t.forget(dir)
}

// forget has the mirror dir read again.
func (t *Totals) forget(dir string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.markStale(t.mirrorAt(dir))
	t.notify()
}

// mirrors returns the totals for which wanted is true, by directory.
func (t *Totals) mirrors(wanted func(*mirrorTotals) bool) (found []mirrorTotals) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.top.each(func(m *mirror) {
		if wanted(&m.mirrorTotals) {
			found = append(found, m.mirrorTotals)
		}
	})
	slices.SortFunc(found, func(a, b mirrorTotals) int { return strings.Compare(a.dir, b.dir) })
	return found
}

// linkedNames returns how many names each file with several has in the history, by its inode.
func (t *Totals) linkedNames() map[uint64]int64 {
	names := make(map[uint64]int64)
	for _, m := range t.mirrors(func(m *mirrorTotals) bool { return len(m.linked) > 0 }) {
		for _, f := range m.linked {
			names[f.inode]++
		}
	}
	return names
}

func (t *Totals) notify() {
	select {
	case t.signal <- struct{}{}:
	default:
	}
}

// mirrorAt returns the mirror dir, and adds it if need be. The caller holds the mutex, as for add and markStale.
func (t *Totals) mirrorAt(dir string) *mirror {
	if dir == "" {
		return t.top
	}
	above, name := merkle.SplitPath(dir)
	parent := t.mirrorAt(above)
	if parent.subs[name] == nil {
		t.markStale(parent.addSub(name))
		t.add(parent, name)
	}
	return parent.subs[name]
}

func (t *Totals) add(m *mirror, name string) {
	if m.sinceStale++; m.stale || m.size() <= fewInodes || m.sinceStale*trimStep > m.size() {
		t.markStale(m)
		return
	}
	m.added, t.due[m] = append(m.added, name), true
}

func (t *Totals) markStale(m *mirror) { m.stale, m.added, t.due[m] = true, nil, true }

// all returns the mirrors by directory, and so the top first.
func (t *Totals) all() (all []*mirror) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.top.each(func(m *mirror) { all = append(all, m) })
	slices.SortFunc(all, byDir)
	return all
}

func byDir(a, b *mirror) int { return strings.Compare(a.dir, b.dir) }

// compare finds those of some mirrors that have changed without a report.
func (t *Totals) compare(mirrors []*mirror) {
	defer t.h.root.KeepDirs()()
	for _, m := range mirrors {
		info, _ := t.h.root.Lstat(path.Join(folder.HistoryDir, m.dir))
		t.mu.Lock()
		if !t.due[m] && (info.Kind == 0 || m.mtime != info.MTime || m.ctime != info.CTime) {
			t.markStale(m)
		}
		t.mu.Unlock()
	}
}

// update calls findChanges, and counts all changes. If ctx ends, the next call goes on where it has stopped.
func (t *Totals) update(ctx context.Context, findChanges func()) (Usage, error) {
	select {
	case t.reading <- struct{}{}:
		defer func() { <-t.reading }()
	case <-ctx.Done():
		return Usage{}, ctx.Err()
	}
	if !t.loaded {
		t.loaded = true
		t.load()
		t.compare(t.all())
	}
	findChanges()
	t.mu.Lock()
	due := slices.SortedFunc(maps.Keys(t.due), byDir)
	t.mu.Unlock()
	for i := 0; i < len(due); i++ {
		more, err := t.count(ctx, due[i])
		if err != nil {
			return Usage{}, err
		}
		due = append(due, more...)
	}
	t.mu.Lock()
	t.known = true
	t.mu.Unlock()
	use, _ := t.Last()
	return use, nil
}

// count brings the totals of a mirror up to date, and returns the further mirrors that this has shown to be stale.
func (t *Totals) count(ctx context.Context, m *mirror) (more []*mirror, err error) {
	t.mu.Lock()
	isDue, stale, added, totals := t.due[m], m.stale, m.added, m.mirrorTotals
	if m.stale, m.added = false, nil; stale {
		m.sinceStale = 0
	}
	delete(t.due, m)
	t.mu.Unlock()
	if !isDue {
		return nil, nil
	}
	var subs []string
	begun := time.Now()
	if stale {
		totals, subs, err = readMirror(ctx, t.h, m.dir)
	} else {
		err = totals.countAdded(ctx, t.h, added)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		if t.markStale(m); ctx.Err() != nil {
			t.notify()
		}
		return nil, err
	}
	m.mirrorTotals = totals
	t.sum, t.unsaved = nil, true
	if stale {
		more = t.setSubs(m, subs)
	}
	if m.size() <= fewInodes && isWithinTick(m.mtime, begun) {
		t.markStale(m)
		t.notify()
	}
	return more, nil
}

// isWithinTick reports whether a change at a time may have left the mtime of a directory as it was.
func isWithinTick(mtime int64, at time.Time) bool {
	tick := 20 * time.Millisecond
	if mtime%int64(time.Second) == 0 {
		tick = 2 * time.Second // as on FAT
	}
	return at.Sub(time.Unix(0, mtime)).Abs() < tick
}

// setSubs notes the mirrors that were found in m, and returns those that are new.
func (t *Totals) setSubs(m *mirror, names []string) (added []*mirror) {
	maps.DeleteFunc(m.subs, func(name string, sub *mirror) bool {
		_, exists := slices.BinarySearch(names, name)
		if exists || t.due[m] && t.due[sub] { // it may have come since
			return false
		}
		sub.each(func(gone *mirror) { delete(t.due, gone) })
		return true
	})
	for _, name := range names {
		if m.subs[name] == nil {
			added = append(added, m.addSub(name))
			t.markStale(m.subs[name])
		}
	}
	return added
}

func (m *mirror) addSub(name string) *mirror {
	if m.subs == nil {
		m.subs = make(map[string]*mirror)
	}
	dir := strings.Clone(merkle.Join(m.dir, name))
	sub := &mirror{dir: dir}
	m.subs[dir[len(dir)-len(name):]] = sub
	return sub
}

// size returns how many files and directories it takes to read m.
func (m *mirror) size() int64 { return m.space.Inodes + int64(len(m.linked)+len(m.subs)) }

// each visits m and all below it, in no order.
func (m *mirror) each(visit func(*mirror)) {
	visit(m)
	for _, sub := range m.subs {
		sub.each(visit)
	}
}

// addUp returns the totals of m and all below it. A mirror counts only if there are versions below it: no trim would
// remove any other.
func (m *mirror) addUp() *Usage {
	use, counted := new(Usage), make(map[uint64]bool)
	var add func(*mirror) (hasVersions bool)
	add = func(m *mirror) bool {
		hasVersions := m.addTo(use, counted)
		for _, sub := range m.subs {
			hasVersions = add(sub) || hasVersions
		}
		if hasVersions {
			use.Space = use.plus(m.own)
		}
		return hasVersions
	}
	add(m)
	return use
}
