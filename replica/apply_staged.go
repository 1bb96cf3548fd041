package replica

import (
	"errors"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// This node gathers a peer's new directory until all that is announced below it has arrived. A worker writes it as a
// temporary directory, and the loop renames that into place (apply_staged_commit.go). So no program sees a part of it, and the
// work for each file (an intent, a rename, an event) is done once. A directory with more than maxStaged entries is made
// at once, and its subdirectories are gathered in turn.
const (
	maxStaged      = 1000                   // entries
	maxStagedBytes = 4 << 20                // bytes of the files in it: half of what a near peer sends before it waits
	maxStagedFile  = 1 << 20                // bytes of one file; a longer one comes in by itself, after the directory
	gatherPause    = 700 * time.Millisecond // a build is written when nothing has arrived for this long
	gatherTime     = 10 * time.Second       // or when it is this old
	maxStagers     = 2                      // directories that are written at a time
)

// A build is a new directory with what is known to lie in it and below.
type stagedDir struct {
	top         string
	temp        string // where it is written
	expected    int    // how many paths it will be, as the peer tells
	begun       time.Time
	lastArrival time.Time       // when something last came for it
	paths       []*stagedPath   // a directory before what lies in it; the top one first
	bytes       int64           // of the files in built
	bundled     int             // how many of them are in bundles
	arrived     map[string]bool // paths of built, and of what comes in by itself
	fetch       map[string]bool // paths of files that are being fetched for it

	closed  bool // nothing joins it any more
	spoiled bool // the ignore rules have changed
	damaged bool // its flush has failed
	err     error
}

// A built is one path of a build.
type stagedPath struct {
	in    *incoming
	mine  *merkle.Entry // what was agreed before
	entry *merkle.Entry // what is to be
	temp  string

	disk     index.Disk
	blocks   merkle.BlockList
	fromData bool // it was written from the bytes that came along, which have its hash
	late     bool // a directory whose mode and attributes are set when it is in place
	err      error

	bundle    *inBundle // of a directory: the files that came with it
	written   *bundled  // those of them that were written
	unwritten []string  // the paths of the others
}

// openStaged returns the build that gathers a directory's contents, or nil if there is none or it is closed.
func (r *Replica) openStaged(dir string) *stagedDir {
	if b := r.at(dir).staged; b != nil && !b.closed {
		return b
	}
	return nil
}

// stagedParent returns the build of the directory that in lies in.
func (r *Replica) stagedParent(in *incoming) *stagedDir {
	dir, _ := merkle.SplitPath(in.path)
	return r.at(dir).staged
}

// bypassStaged tells a build that a version in it comes in by itself. After a rule file, all others do.
func (r *Replica) bypassStaged(in *incoming) {
	b := r.stagedParent(in)
	if isRuleFile(in.path) {
		r.dissolveStaged(b)
		return
	}
	b.arrived[in.path] = true
	delete(b.fetch, in.path) // an earlier version may have failed there
	r.noteArrival(b)
}

// fetchForStaged starts to fetch a file that goes in with its directory. It returns false if the file must come in by
// itself: the same content is on its way to another path, which may wait for this build.
func (r *Replica) fetchForStaged(in *incoming) (joins bool, err error) {
	if err = r.fetch(in); errors.As(err, new(waitError)) {
		r.bypassStaged(in)
		return false, nil
	}
	r.stagedParent(in).fetch[in.path] = true
	return true, err
}

// gatherInStaged adds a version to the build of its directory.
func (r *Replica) gatherInStaged(in *incoming, plan reconcile.Plan) {
	b := r.stagedParent(in)
	delete(b.fetch, in.path)
	r.joinStaged(b, in, plan)
	r.noteArrival(b)
}

// vacant tells whether e can be part of a build at a path: nothing is or was there, and e is small.
func (r *Replica) vacant(path string, e *merkle.Entry) bool {
	rec := r.catalog.Record(path)
	switch {
	case e == nil || rec != nil && (rec.Kind != 0 || rec.Ignored || rec.Behind):
		return false
	case r.shelf.Folds() || r.isShelved(path): // two names in it may be one here
		return false
	case r.at(path).is(deletePending|leftBehind|troubled) || r.carrier(path) != nil:
		return false
	}
	return e.Kind != merkle.File || e.Size <= maxStagedFile && e.Link.IsZero()
}

// mayGather tells whether in is a directory that the peer reports as neither empty nor too large.
func (r *Replica) mayGather(in *incoming) bool {
	return !r.o.Lazy && in.theirs.IsDir() && in.below > 0 && in.below < maxStaged && !r.tree.HasLive(in.path)
}

// beginStaged begins to gather what lies in a new directory.
func (r *Replica) beginStaged(in *incoming, plan reconcile.Plan) {
	b := &stagedDir{
		top: in.path, expected: int(in.below) + 1, begun: time.Now(), lastArrival: time.Now(), arrived: make(map[string]bool), fetch: make(map[string]bool),
	}
	r.joinStaged(b, in, plan)
	r.noteArrival(b)
	r.loop.WakeIn(gatherPause)
}

// joinStaged makes a version part of a build.
func (r *Replica) joinStaged(b *stagedDir, in *incoming, plan reconcile.Plan) {
	in.fetching, in.job = true, nil // peers that announce it later are not asked for it
	b.arrived[in.path] = true
	b.bytes += plan.Entry.Size
	b.paths = append(b.paths, &stagedPath{in: in, mine: r.tree.Get(in.path), entry: plan.Entry, bundle: in.bundle})
	if in.bundle != nil {
		b.bundled += len(in.bundle.files)
		b.bytes += in.bundle.files.Bytes()
	}
	if plan.Entry.IsDir() {
		r.paths.setStaged(in.path, b)
		r.resume(in.path) // for those that waited for a directory to come
	}
}

// noteBypassed notes that a version below a build was dealt with by itself, perhaps in an ignored directory.
func (r *Replica) noteBypassed(in *incoming) {
	if r.paths.count(beingStaged) == 0 || !in.theirs.Live() {
		return
	}
	for dir, _ := merkle.SplitPath(in.path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if b := r.openStaged(dir); b != nil {
			b.arrived[in.path] = true
			r.noteArrival(b)
			return
		}
	}
}

// noteArrival notes that something arrived for a build. It closes the build if that is complete, or large enough.
func (r *Replica) noteArrival(b *stagedDir) {
	b.lastArrival = time.Now()
	if (len(b.arrived)+b.bundled >= b.expected && len(b.fetch) == 0) || b.bytes >= maxStagedBytes {
		r.closeStaged(b)
	}
}

// stagedDirs returns the builds that are under way.
func (r *Replica) stagedDirs() (all []*stagedDir) {
	for dir, p := range r.paths.with(beingStaged) {
		if p.staged.top == dir {
			all = append(all, p.staged)
		}
	}
	return all
}

// closeStagedDirs closes the builds that have waited long enough.
func (r *Replica) closeStagedDirs(now time.Time) {
	for _, b := range r.stagedDirs() {
		switch wait := min(gatherPause-now.Sub(b.lastArrival), gatherTime-now.Sub(b.begun)); {
		case b.closed:
		case wait > 0:
			r.loop.WakeIn(wait)
		default:
			r.closeStaged(b)
		}
	}
}

// closeStaged starts a worker that writes the build.
func (r *Replica) closeStaged(b *stagedDir) {
	b.closed = true
	if len(b.paths)+b.bundled == 1 { // the directory alone: no part can be missing
		r.dissolveStaged(b)
		return
	}
	b.temp = r.folder.TempName() + folder.Partial
	r.loop.Go(func() {
		select {
		case r.stagers <- struct{}{}:
			defer func() { <-r.stagers }()
		case <-r.ctx.Done():
			return
		}
		r.writeStaged(b)
		r.loop.Post(func() { r.flushStaged(b) })
	})
}

// spoilStaged stops the builds that the changed rules of dir affect from being put in place whole.
func (r *Replica) spoilStaged(dir string) {
	for _, b := range r.stagedDirs() {
		if folder.Below(dir)(b.top) || folder.Below(b.top)(dir) {
			b.spoiled = true
		}
	}
}
