package replica

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/fence"
	"resonate/replica/internal/permits"
	"resonate/syncproto"
)

// This file resolves the sections of package fence whose lock was lost. Until then, nothing at their paths is published,
// announced or put in place.
//
// A section is overtaken as soon as a peer announces a later version of one of its paths. Each path then gets what the
// peers have, and what no peer has got becomes a conflict copy. Otherwise this node takes the lock again, and asks the
// peers for their versions. If none is later, the changes are sent like any others.

// fencesFile is in the state directory.
const fencesFile = "fences"

// askAgainTime is the pause after a round of questions that has decided nothing.
const askAgainTime = 200 * time.Millisecond

// A fencer resolves the lost sections. The loop owns it, but for table.
type fencer struct {
	r        *Replica
	table    *fence.Table
	open     map[*fence.Section]*resolution
	yielding map[string]*fence.Section // the paths that are to get a peer's version, whatever is agreed here
}

// A resolution is the state of one lost section.
type resolution struct {
	locking bool              // the lock is being asked for
	hold    *Hold             // nil: it is not held
	asking  bool              // the peers were asked for their versions
	asked   *barriers.Barrier // behind these; nil: there is no peer
	after   time.Time
}

func (o *resolution) unlock() {
	if o.hold != nil && o.hold.grant != nil {
		o.hold.drop()
	}
	o.hold = nil
}

// load takes over the sections of the last run.
func (f *fencer) load(r *Replica) (err error) {
	*f = fencer{r: r, open: make(map[*fence.Section]*resolution), yielding: make(map[string]*fence.Section)}
	f.table, err = fence.Open(filepath.Join(r.folder.State, fencesFile))
	return err
}

func (f *fencer) close() {
	if f.table != nil {
		_ = f.table.Close() // else the next run resolves more sections than it has to
	}
}

// withholds reports whether a path belongs to a lost section.
func (f *fencer) withholds(path string) bool { return f.table.StateOf(path) >= fence.Lost }

// defers reports whether peers' versions of a path have to wait.
func (f *fencer) defers(path string) bool { return f.withholds(path) && f.yielding[path] == nil }

// blocks reports whether a hold has to wait for a resolution.
func (f *fencer) blocks(h *Hold) bool {
	return slices.ContainsFunc(h.scopes, func(s locking.Scope) bool {
		state := f.table.StateOf(s.Path)
		return state == fence.Overtaken || state == fence.Lost && h.sure && h.Sure()
	})
}

// tend goes on with all lost sections, and tidies the table.
func (f *fencer) tend(now time.Time) {
	r := f.r
	for _, s := range f.table.Unresolved() {
		if f.open[s.Section] == nil {
			f.open[s.Section] = new(resolution)
		}
		if r.loop.WakeIn(askAgainTime); r.scanned {
			f.advance(s, f.open[s.Section], now)
		}
	}
	more, err := f.table.Tidy(now, func(path string) bool {
		if r.at(path).is(changedHere | beingRead) {
			return false
		}
		return r.delivery.Stored(path) || len(r.peers) == 0 && r.locks.Status().Leading
	})
	if f.failed(err); more {
		r.loop.WakeIn(time.Second)
	}
}

func (f *fencer) failed(err error) bool {
	if err != nil {
		f.r.problem(folder.StateDir, "state cannot be written: "+err.Error(), "free space on the disk of "+f.r.folder.State)
	}
	return err != nil
}

func (f *fencer) advance(s fence.Snapshot, o *resolution, now time.Time) {
	if s.State == fence.Lost && f.isOvertaken(s) {
		if f.failed(f.table.Overtake(s.Section, now)) {
			return
		}
		s.State, o.asking, o.after = fence.Overtaken, false, now
	}
	if s.State == fence.Overtaken { // the peers go on meanwhile
		o.unlock()
	}
	switch {
	case o.asking && !o.asked.Passed(), now.Before(o.after):
	case o.asking:
		o.asking, o.after = false, now.Add(askAgainTime)
		f.answered(s, o)
	case s.State == fence.Overtaken && f.isYielding(s):
	case s.State == fence.Overtaken, o.hold != nil:
		f.ask(s, o)
	case !o.locking:
		f.lock(s, o)
	}
	for _, path := range s.Paths {
		if c := f.r.at(path).change; c != nil && c.attrs == nil && f.yielding[path] != nil { // it was moved aside
			f.r.paths.setChange(path, nil)
			f.r.resume(path)
		}
	}
}

// isOvertaken reports whether a peer has announced a version that was made after the lock was lost, or without a lock.
func (f *fencer) isOvertaken(s fence.Snapshot) bool {
	return slices.ContainsFunc(s.Paths, func(path string) bool {
		agreed := f.r.tree.Get(path)
		return slices.ContainsFunc(f.r.at(path).incoming, func(in *incoming) bool {
			v := in.theirs.Version
			isNew := agreed == nil || agreed.Version.Vector.Of(v.Author) < v.Stamp
			return isNew && v.Author != f.r.self && (v.Token == merkle.Token{} || v.Token.Compare(s.Token) > 0)
		})
	})
}

// isYielding reports whether a peer's version is on its way to each path.
func (f *fencer) isYielding(s fence.Snapshot) bool {
	return !slices.ContainsFunc(s.Paths, func(path string) bool {
		p := f.r.at(path)
		return f.yielding[path] == nil || len(p.incoming) == 0 || p.change != nil && p.change.attrs != nil
	})
}

// lock asks for the lock of a section, beside the loop.
func (f *fencer) lock(s fence.Snapshot, o *resolution) {
	r := f.r
	o.locking = true
	r.loop.Go(func() {
		h, err := r.HoldWith(r.ctx, []locking.Scope{onePath(s.Lock)}, HoldOptions{Sure: true, Wait: time.Second, resolves: true})
		r.loop.Post(func() {
			switch o.locking = false; {
			case err != nil:
				o.after = time.Now().Add(askAgainTime)
			case f.open[s.Section] == o:
				o.hold = h
			default:
				(&resolution{hold: h}).unlock()
			}
		})
	})
}

// ask asks the peers for their versions of the paths.
func (f *fencer) ask(s fence.Snapshot, o *resolution) {
	r := f.r
	peers := slices.DeleteFunc(slices.Collect(maps.Values(r.peers)), func(p *peer) bool { return p.SendOnly })
	for _, p := range peers {
		for _, m := range syncproto.Ask(s.Paths, nil) {
			r.sessions.Send(p, m)
		}
	}
	o.asking, o.asked = true, r.barriers.AskLost(onePath(s.Lock), s.Token, lockPeers(r, slices.Values(peers))...)
	r.loop.WakeIn(0)
}

// hasLostLater reports whether this node withholds changes that it has made under a later lock than a peer's lost one.
func (f *fencer) hasLostLater(m *syncproto.Barrier) bool {
	if m.Lost == (merkle.Token{}) {
		return false
	}
	s := f.table.Of(m.Path)
	return s.State >= fence.Lost && s.Token.Compare(m.Lost) > 0
}

// answered goes on when the peers have announced their versions.
func (f *fencer) answered(s fence.Snapshot, o *resolution) {
	b, hold := o.asked, o.hold
	defer o.unlock()
	switch {
	case b != nil && (b.LostLater() || len(b.Answered()) == 0):
	case s.State == fence.Overtaken && b != nil:
		for _, path := range s.Paths {
			f.yield(s.Section, path)
		}
	case s.State == fence.Lost && hold != nil && hold.Valid():
		f.resolve(s.Section, s.Paths...)
	}
}

// resolve lets paths be synced again.
func (f *fencer) resolve(s *fence.Section, paths ...string) {
	r := f.r
	f.failed(f.table.Resolve(s, paths...))
	if o := f.open[s]; o != nil && f.table.Of(s.Lock).Section != s {
		o.unlock()
		delete(f.open, s)
	}
	for _, path := range paths {
		delete(f.yielding, path)
		for _, p := range r.peers {
			p.Announce(path, false)
		}
		r.resume(path)
	}
	r.loop.WakeIn(0)
}

// yield has a path of an overtaken section get what the peers have announced.
func (f *fencer) yield(s *fence.Section, path string) {
	r := f.r
	p, agreed := r.at(path), r.tree.Get(path)
	known := func(in *incoming) bool { return in.theirs.Version.Vector.Covers(agreed.Version.Vector) }
	delivered := agreed == nil || agreed.Version.Author != r.self || slices.ContainsFunc(p.incoming, known)
	now := r.diskNow(path)
	switch {
	case p.is(beingRead): // at the next round
		return
	case now.Kind == merkle.Dir, delivered && p.change == nil && f.isRecorded(path, now) && (now.Kind != 0 || !agreed.Live()):
		f.resolve(s, path)
		return
	case now.Kind != 0 && !f.moveAside(path):
		return
	}
	r.paths.setChange(path, nil)
	r.dropDisk(path)
	if !delivered && len(p.incoming) == 0 { // no peer has heard of the path
		r.catalog.PutEntry(path, nil)
		r.touch(path)
	}
	if r.fetchAbsent(path); len(r.at(path).incoming) == 0 {
		f.resolve(s, path)
		return
	}
	f.yielding[path] = s
	r.resume(path)
}

// isRecorded reports whether the file at a path is the one that was last read there. The watcher may not have reported
// the last write before the machine slept.
func (f *fencer) isRecorded(path string, now index.Disk) bool {
	d := f.r.catalog.CurrentDisk(path)
	return now.Inode == d.Inode && now.Size == d.Size && now.MTime == d.MTime
}

// moveAside makes a conflict copy of the file at a path.
func (f *fencer) moveAside(path string) bool {
	r := f.r
	beside := ownCopyPath(path, r.self, r.catalog.Stamps.Spend())
	if err := r.inWritable(path, func() error { return r.root.Move("fence.aside", path, beside) }); err != nil {
		r.problem(path, "was written under a lost lock, and cannot be saved as a conflict copy: "+err.Error(), remedyFor(err))
		return false
	}
	if editor := r.editor.Load(); editor != nil {
		(*editor).CutOff(beside)
	}
	const cause = "written under a lost lock, and since changed by another machine"
	r.log.Warn(cause+": kept as a conflict copy", "path", path, "copy", beside)
	r.journal.Add(audit.Record{Kind: audit.Conflict, Path: path, Other: beside, Cause: cause})
	r.dropDisk(path)
	r.look(beside, false)
	return true
}

// ended is called when an incoming version is dealt with.
func (f *fencer) ended(in *incoming) {
	if s := f.yielding[in.path]; s != nil && !f.r.lacksAgreed(in) {
		f.resolve(s, in.path)
	}
}

// lacksAgreed reports whether a version has ended without being agreed and in place.
func (r *Replica) lacksAgreed(in *incoming) bool {
	agreed := r.tree.Get(in.path)
	if !in.theirs.Live() {
		return agreed.Live()
	}
	return !merkle.SameEntry(agreed, in.theirs) || r.catalog.CurrentDisk(in.path).Kind == 0 && !r.mayLack(in.path, agreed) && !r.ignoresIncoming(in)
}

// errUndelivered is what a change under a Hold ends with if the lock was lost, or may be before a peer has the change.
var errUndelivered = errors.New("the lock was lost before a peer had the changes")

// Add notes that a program which has locked the file of h is about to change paths.
func (h *Hold) Add(paths []string) error {
	if h.grant == nil {
		return nil
	}
	s, err := h.r.fences.table.Add(validity{h}, h.path, merkle.Token(h.grant.Token), paths, time.Now())
	if s == nil {
		return errUndelivered
	}
	h.section.Store(s)
	return err
}

// validity is a Hold as its section sees it.
type validity struct{ h *Hold }

func (v validity) Valid() bool { return v.h.hasLock() }

// confirmTime is how long a node that has reached no peer waits for the lock table to confirm that it is not cut off.
const confirmTime = 2 * time.Second

// Sync is AwaitReach for paths that were added. Without a peer it succeeds only if no other node can take the lock over.
func (h *Hold) Sync(ctx context.Context, paths []string, reach Reach) error {
	r := h.r
	if h.grant == nil {
		return r.awaitReach(ctx, paths, reach, nil)
	}
	if err := r.fences.table.Sync(); err != nil || reach == ReachLocal {
		return err
	}
	reached := false
	if r.awaitReach(ctx, paths, reach, func(peerHas bool) bool { reached = peerHas; return !h.Valid() }) != nil || !h.Valid() {
		return errUndelivered
	}
	if reached {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	if r.permits.LeaderAbsent() {
		return errUndelivered
	}
	if _, err := r.locks.Claims(ctx, onePath(h.path)); err != nil {
		return errUndelivered
	}
	return nil
}

// deliverMost is how long the end of a program's lock waits for peers that answer, and do not take the changes.
const deliverMost = 10 * time.Second

// mayEnd reports whether the peers have what was changed under a released hold, or waiting for that is of no use.
func (f *fencer) mayEnd(h *Hold, now time.Time) bool {
	r, section := f.r, h.section.Load()
	if section == nil {
		return true
	}
	s := f.table.Of(section.Lock)
	if s.Section != section || s.State != fence.Held || s.Holds > 1 { // a later hold has the same lock
		return true
	}
	if !slices.ContainsFunc(s.Paths, func(path string) bool { return !f.isDelivered(h, path, now) }) {
		return true
	}
	h.delivery.probe(r, now)
	waited := now.Sub(h.delivery.since)
	return (waited > deliverMost || waited > barriers.SilentTime && len(r.delivery.Storing(now)) == 0) && r.locks.Unheard() < permits.ProbeAgain
}

// isDelivered reports whether the next holder of a lock finds a path that was changed under it. It waits by itself only
// for the paths that its hold covers. A peer with -lazy has to know of the version, and fetches it when it is read.
func (f *fencer) isDelivered(h *Hold, path string, now time.Time) bool {
	r := f.r
	if r.at(path).is(changedHere | beingRead) {
		return false
	}
	peers := r.delivery.Present(now)
	_, all := r.delivery.Among(peers, path)
	return all && len(peers) > 0 || h.covers(path) && r.delivery.Stored(path)
}
