package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/members"
	"resonate/merkle"
	"resonate/replica/internal/crash"
)

// Agreed changes gather before they are written down as a group. They gather for commitRest times as long as the last
// group took, but at least for commitDelay and at most for commitMost. So a busy node spends most of its time on its
// work.
const (
	commitDelay = 100 * time.Millisecond
	commitRest  = 20
	commitMost  = 500 * time.Millisecond
)

// committing is the state of writing down in groups.
type committing struct {
	due      time.Time
	gathered int64 // when the last group was taken, in nanoseconds since 1970
	running  bool
	took     time.Duration            // by the last group
	failed   error                    // why it could not be written
	writing  []index.Change           // the group that is being written
	unsaved  map[string]*index.Bundle // by directory: the bundles that the index lacks
	log      logging
	doubting
}

// gathers schedules a group to be written down, unless one is due sooner.
func (c *committing) gathers() {
	if due := time.Now().Add(max(commitDelay, min(commitRest*c.took, commitMost))); c.due.IsZero() || due.Before(c.due) {
		c.due = due
	}
}

// later has what does not press written down within a second, or with the next group.
func (c *committing) later() {
	if c.due.IsZero() {
		c.due = time.Now().Add(time.Second)
	}
}

// load opens the index and the intents, and takes over what they tell.
func (r *Replica) load() error {
	if err := r.openIndex(); err != nil {
		return err
	}
	meta := r.index.Meta()
	r.stamps = stamps{last: meta.Reserved, reserved: meta.Reserved, reserve: r.reserve, clock: time.Now}
	given := filepath.Join(r.folder.State, "stamp")
	r.stamps.note = func(reserved, last merkle.Stamp) { noteStamp(given, reserved, last) }
	if meta.Boot == r.o.BootID { // else the disk may have lost the last ones
		r.stamps.last = lastStamp(given, meta.Reserved)
	}
	r.stamps.floor = max(meta.Reserved, merkle.Stamp(time.Now().UnixMicro()))
	r.seen, r.horizon = meta.Seen, meta.Horizon
	for _, k := range meta.Members {
		if !r.cluster.Forgotten(members.ID(k.Node)) { // since it was written
			r.members[k.Node] = k.Seen
		}
		r.noteStamps(k.Seen)
	}
	r.noteStamps(nil) // the records may know higher ones of this node's own
	r.othersKnow, r.interrupted = r.stamps.last, !meta.Clean
	r.unclean = !meta.Clean && !meta.Node.IsZero() && meta.Boot != r.o.BootID
	r.before, r.commit.gathered = meta.Boot, meta.Written
	if r.unclean {
		r.stamps.abovePowerLoss()
	}
	r.reread.begin(meta, r.unclean)
	r.backups.begin(r, meta)
	r.crash = crash.New(r.self, r.root, r.log, meta.Crash)
	if meta.Crash != nil { // the last run may have issued no stamp, and new versions must not fall into their own gap
		r.stamps.above(meta.Crash.Floor)
	}
	// Earlier releases stored all that they found after a crash as suspect, and it is judged again.
	if (r.unclean || meta.Written == 0 && r.paths.count(inDoubt) > 0) && r.folder.Marker.Folder.Shared {
		r.stamps.above(r.stamps.floor)
		r.crash.Begin(meta, r.stamps.last)
	}
	r.commit.due = time.Now() // from now on the end is unclean, until it comes
	dir := filepath.Join(r.folder.State, "intents")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	intents, left, err := index.OpenIntents(dir)
	if err != nil {
		return err
	}
	r.intents = intents
	r.flusher = newFlusher(r)
	if err := r.index.Commit(nil, r.meta(false)); err != nil { // from now on the run has not ended cleanly
		return err
	}
	r.openAudit()
	if err := r.recover(r.undoPuts(left)); err != nil {
		return err
	}
	r.loadPuts()
	r.reread.load(r)
	if err := r.backups.detect(meta); err != nil {
		return err
	}
	r.dropTombstones(r.horizon)
	r.findLeft()
	if len(left) > 0 || len(r.linked) > 0 { // readIndex knows neither what was recovered nor which names are one file
		r.compareAgreed(r.tree.Paths(), time.Now())
	}
	r.noteUnfit(time.Now())
	for path := range r.paths.with(leftBehind) {
		r.paths.mark(path, lingering)
	}
	r.tree.Root() // the first hello needs it, and would share the processors with the first scan
	return nil
}

// openIndex opens the index and loads the records. It mends a damaged index: the scan finds again what cannot be read,
// and the peers' versions are merged in. It sets an index aside if nothing of it can be read.
func (r *Replica) openIndex() (err error) {
	path := filepath.Join(r.folder.State, "index.db")
	for range 2 {
		if r.index, err = index.Open(path); err == nil {
			err = r.loadRecords()
		}
		if !errors.Is(err, index.ErrDamaged) {
			break
		}
		if r.index != nil {
			r.index.Close()
		}
		if failed := setAside(path, err, r.log); failed != nil {
			return failed
		}
	}
	if errors.Is(err, index.ErrInUse) {
		return fmt.Errorf("folder %s is in use by another resonate: %w", r.root.Name(), err)
	}
	return err
}

// loadRecords takes over all records.
func (r *Replica) loadRecords() error {
	err := r.readIndex()
	if !errors.Is(err, index.ErrDamaged) {
		return err
	}
	cause := err
	flaws, err := r.index.Mend()
	if err != nil {
		return err
	}
	r.log.Error("the index is damaged: what cannot be read of it is dropped and found again by a scan; nothing is deleted",
		"values", len(flaws), "first", cause)
	r.tree, r.records = merkle.Tree{}, recordTable{}
	return r.readIndex()
}

// readIndex takes over the records as they are read. It marks those that differ from their entries.
func (r *Replica) readIndex() error {
	return r.index.Load(func(path string, rec index.Record) error {
		r.loadPath(path, rec)
		if rec.Entry.Live() && rec.Disk.Kind == rec.Entry.Kind && !r.asAgreed(rec.Disk, rec.Entry) {
			r.paths.mark(path, recordedAnew)
		}
		return nil
	})
}

// setAside moves a damaged index away.
func setAside(path string, cause error, log *slog.Logger) error {
	aside := fmt.Sprintf("%s.damaged-%s", path, time.Now().UTC().Format("20060102T150405"))
	log.Error("the index is damaged: it is set aside and built anew; nothing is deleted", "cause", cause, "aside", aside)
	return os.Rename(path, aside)
}

// noteStamps remembers the highest stamp of every node.
func (r *Replica) noteStamps(v merkle.Vector) {
	for _, c := range v {
		if c.Stamp > r.highest[c.Node] {
			r.highest[c.Node] = c.Stamp
		}
	}
	if s := r.highest[r.self]; s > r.stamps.last {
		r.stamps.above(s)
	}
}

// meta returns what is to be kept about the replica as a whole.
func (r *Replica) meta(clean bool) *index.Meta {
	boot := r.o.BootID
	if r.unclean { // until the folder is scanned, a kill must not hide the crash
		boot, clean = r.before, false
	}
	m := &index.Meta{
		Node: r.self, Boot: boot, Clean: clean, Reserved: r.stamps.reserved,
		Seen: r.seen, Horizon: r.horizon, Written: r.commit.gathered, Crash: r.crash.Saved(),
	}
	r.reread.save(m)
	r.backups.save(m)
	if clean { // no other is given: the next run need not go on a minute ahead of the clock
		m.Reserved = r.stamps.last
	}
	for _, n := range sortedNodes(r.members) {
		m.Members = append(m.Members, index.Known{Node: n, Seen: r.members[n]})
	}
	return m
}

func sortedNodes[V any](m map[merkle.NodeID]V) []merkle.NodeID {
	return slices.SortedFunc(maps.Keys(m), func(a, b merkle.NodeID) int { return slices.Compare(a[:], b[:]) })
}

// reserve puts a new high-water mark of stamps on disk.
func (r *Replica) reserve(mark merkle.Stamp) error {
	return r.index.Reserve(r.self, mark)
}

// setDisk notes what a path looks like on disk: from now on, finding it so is no change.
func (r *Replica) setDisk(path string, d index.Disk, blocks merkle.BlockList) {
	rec := r.record(path)
	if blocks != nil {
		r.rememberList(path)
	}
	rec.setDisk(d)
	rec.setBlocks(blocks)
	rec.acquit()
	rec.ignored, rec.behind = false, false
	r.tellRefused(path, d)
	r.touch(path)
}

// touch has the record of path written down with the next group.
func (r *Replica) touch(path string) {
	r.paths.mark(path, dirty)
	r.paths.mark(path, recordedAnew)
	r.commit.log.isNews(path)
	r.noteForMark(path)
	r.worked++
	r.commit.gathers()
}

// commitWhenDue starts writing down a group, when there is one and none is under way.
func (r *Replica) commitWhenDue(now time.Time) {
	if r.commit.running || r.commit.due.IsZero() {
		return
	}
	if wait := r.commit.due.Sub(now); wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	changes := r.gather()
	meta := r.meta(false)
	done, err := r.rotate()
	if err != nil {
		r.commitEnded(err, changes)
		return
	}
	r.commit.running, r.commit.writing = true, changes
	r.loop.Go(func() {
		err := r.writeGroup(changes, meta, done)
		took := time.Since(now)
		r.loop.Post(func() {
			r.commit.took = took
			r.commitEnded(err, changes)
		})
	})
}

// rotate has the log of intents begin anew, before a group is written. Should the node be killed when the index has the
// group and the log is not cut yet, what the log has must be no older.
func (r *Replica) rotate() (done func() error, err error) {
	if r.commit.log.begun {
		err = r.writeDown()
	}
	if err == nil {
		done, err = r.intents.RotateKeeping(r.flusher.Oldest())
	}
	if err != nil {
		return nil, fmt.Errorf("rotate intents: %w", err)
	}
	return done, nil
}

// writeGroup makes a group durable. It writes the audit, syncs the folder's file system, writes the index, and then
// drops the intents. If the audit fails, it goes on: other code retries and reports that.
func (r *Replica) writeGroup(changes []index.Change, meta *index.Meta, done func() error) error {
	if err := r.writeAudit(); err != nil {
		r.log.Debug("the audit is not written before the index", "cause", err)
	}
	r.backups.advance(meta, len(changes) > 0)
	if err := r.syncFolder(); err != nil {
		return err
	}
	if err := r.root.At("commit.index"); err != nil {
		return err
	}
	if err := r.index.Commit(changes, meta); err != nil {
		return fmt.Errorf("write index: %w", err)
	}
	if err := r.root.At("commit.intents"); err != nil {
		return err
	}
	return done()
}

// gather takes all dirty records for a group.
func (r *Replica) gather() []index.Change {
	changes := make([]index.Change, 0, r.paths.count(dirty))
	for path := range r.paths.with(dirty) {
		c := r.savePath(path)
		c.Bundle = r.commit.unsaved[path]
		changes = append(changes, c)
	}
	r.paths.unmarkAll(dirty)
	r.commit.due, r.commit.gathered = time.Time{}, time.Now().UnixNano()
	return changes
}

// commitEnded goes on after a group. One that failed stays to be written, and is told.
func (r *Replica) commitEnded(err error, changes []index.Change) {
	r.commit.running, r.commit.writing = false, nil
	r.synced(err, changes)
	if err == nil {
		for _, c := range changes {
			if c.Bundle != nil && r.commit.unsaved[c.Path] == c.Bundle {
				delete(r.commit.unsaved, c.Path)
			}
		}
		if r.commit.failed != nil {
			r.problem(folder.StateDir, "", "")
		}
		r.commit.failed = nil
		r.dropLists(changes)
		if r.paths.count(dirty) > 0 {
			r.commit.gathers()
		}
		return
	}
	r.commit.failed = err
	r.problem(folder.StateDir, "state cannot be written: "+err.Error(), "free space, or make the state directory "+r.folder.State+" writable")
	for _, c := range changes {
		r.paths.mark(c.Path, dirty)
		if rec := r.recordAt(c.Path); rec != nil && rec.blocks() == nil {
			rec.setBlocks(c.Blocks)
		}
	}
	r.commit.due = time.Now().Add(2 * time.Second)
}

// dropLists drops the block lists of a group from memory, as they lie in the index now. Short ones stay until the node
// rests, unless the group is large: they take two thirds as much as all else that is known of a small file. They stay
// in any case while they are to be announced.
func (r *Replica) dropLists(group []index.Change) {
	for _, c := range group {
		rec := r.recordAt(c.Path)
		if rec == nil || rec.blocks() == nil || r.at(c.Path).is(dirty) {
			continue
		}
		if len(rec.blocks()) > maxListInMemory || len(group) >= largeGroup && !r.toBeAnnounced(c.Path) {
			rec.setBlocks(nil)
		}
	}
}

// largeGroup is from how many changes on a group is part of much work.
const largeGroup = 256

// toBeAnnounced tells whether a path is queued for a peer.
func (r *Replica) toBeAnnounced(path string) bool {
	for _, p := range r.peers {
		if _, queued := p.queued[path]; queued {
			return true
		}
	}
	return false
}

// finalCommit writes down what is left when Run ends; clean tells that the files are as the records say.
func (r *Replica) finalCommit(clean bool) error {
	if clean {
		r.note(audit.Record{Kind: audit.Ended})
	}
	for _, c := range r.commit.writing { // nobody has heard whether that was written
		r.paths.mark(c.Path, dirty)
	}
	for path := range r.paths.with(changedHere) { // the times may not show a change of attributes to the next scan
		if rec := r.recordAt(path); rec != nil && rec.looked > 0 {
			rec.looked = 1
			r.paths.mark(path, dirty)
		}
	}
	r.flusher = nil // what waits for it does not go in any more
	changes := r.gather()
	done, err := r.rotate()
	if err != nil {
		return err
	}
	if err = r.writeGroup(changes, r.meta(clean), done); err != nil {
		r.synced(err, changes)
	}
	return err
}

// blockList returns the blocks of the file agreed at path.
func (r *Replica) blockList(path string) (merkle.BlockList, error) {
	if list := r.unsavedBlocks(path, r.recordAt(path), r.tree.Get(path)); list != nil {
		return list, nil
	}
	return r.index.Blocks(path)
}
