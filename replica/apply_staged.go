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
// work for each file (an intent, a rename, an event) is done once. A directory with more than maxBuild entries is made
// at once, and its subdirectories are gathered in turn.
const (
	maxBuild     = 1000                   // entries
	maxBytes     = 4 << 20                // bytes of the files in it: half of what a near peer sends before it waits
	maxBuilt     = 1 << 20                // bytes of one file; a longer one comes in by itself, after the directory
	gatherPause  = 700 * time.Millisecond // a build is written when nothing has arrived for this long
	gatherTime   = 10 * time.Second       // or when it is this old
	buildersMost = 2                      // directories that are written at a time
)

// A build is a new directory with what is known to lie in it and below.
type build struct {
	top     string
	temp    string // where it is written
	most    int    // how many paths it will be, as the peer tells
	begun   time.Time
	fresh   time.Time       // when something last came for it
	built   []*built        // a directory before what lies in it; the top one first
	bytes   int64           // of the files in built
	bundled int             // how many of them are in bundles
	arrived map[string]bool // paths of built, and of what comes in by itself
	fetch   map[string]bool // paths of files that are being fetched for it

	closed  bool // nothing joins it any more
	spoiled bool // the ignore rules have changed
	damaged bool // its flush has failed
	err     error
}

// A built is one path of a build.
type built struct {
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

// openBuild returns the build that gathers a directory's contents, or nil if there is none or it is closed.
func (r *Replica) openBuild(dir string) *build {
	if b := r.at(dir).build; b != nil && !b.closed {
		return b
	}
	return nil
}

// buildOf returns the build of the directory that in lies in.
func (r *Replica) buildOf(in *incoming) *build {
	dir, _ := merkle.SplitPath(in.path)
	return r.at(dir).build
}

// bypassBuild tells a build that a version in it comes in by itself. After a rule file, all others do.
func (r *Replica) bypassBuild(in *incoming) {
	b := r.buildOf(in)
	if isRuleFile(in.path) {
		r.dissolveBuild(b)
		return
	}
	b.arrived[in.path] = true
	delete(b.fetch, in.path) // an earlier version may have failed there
	r.noteArrival(b)
}

// fetchForBuild starts to fetch a file that goes in with its directory. It returns false if the file must come in by
// itself: the same content is on its way to another path, which may wait for this build.
func (r *Replica) fetchForBuild(in *incoming) (joins bool, err error) {
	if err = r.fetch(in); errors.As(err, new(waitError)) {
		r.bypassBuild(in)
		return false, nil
	}
	r.buildOf(in).fetch[in.path] = true
	return true, err
}

// gatherInBuild adds a version to the build of its directory.
func (r *Replica) gatherInBuild(in *incoming, plan reconcile.Plan) {
	b := r.buildOf(in)
	delete(b.fetch, in.path)
	r.joinBuild(b, in, plan)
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
	case r.at(path).is(lingering|leftBehind|troubled) || r.carrier(path) != nil:
		return false
	}
	return e.Kind != merkle.File || e.Size <= maxBuilt && e.Link.IsZero()
}

// mayGather tells whether in is a directory that the peer reports as neither empty nor too large.
func (r *Replica) mayGather(in *incoming) bool {
	return !r.o.Lazy && in.theirs.IsDir() && in.below > 0 && in.below < maxBuild && !r.tree.HasLive(in.path)
}

// beginBuild begins to gather what lies in a new directory.
func (r *Replica) beginBuild(in *incoming, plan reconcile.Plan) {
	b := &build{
		top: in.path, most: int(in.below) + 1, begun: time.Now(), fresh: time.Now(), arrived: make(map[string]bool), fetch: make(map[string]bool),
	}
	r.joinBuild(b, in, plan)
	r.noteArrival(b)
	r.loop.WakeIn(gatherPause)
}

// joinBuild makes a version part of a build.
func (r *Replica) joinBuild(b *build, in *incoming, plan reconcile.Plan) {
	in.fetching, in.job = true, nil // peers that announce it later are not asked for it
	b.arrived[in.path] = true
	b.bytes += plan.Entry.Size
	b.built = append(b.built, &built{in: in, mine: r.tree.Get(in.path), entry: plan.Entry, bundle: in.bundle})
	if in.bundle != nil {
		b.bundled += len(in.bundle.files)
		b.bytes += in.bundle.files.Bytes()
	}
	if plan.Entry.IsDir() {
		r.paths.setBuild(in.path, b)
		r.resume(in.path) // for those that waited for a directory to come
	}
}

// notePassedBuild notes that a version below a build was dealt with by itself, perhaps in an ignored directory.
func (r *Replica) notePassedBuild(in *incoming) {
	if r.paths.count(inBuild) == 0 || !in.theirs.Live() {
		return
	}
	for dir, _ := merkle.SplitPath(in.path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if b := r.openBuild(dir); b != nil {
			b.arrived[in.path] = true
			r.noteArrival(b)
			return
		}
	}
}

// noteArrival notes that something arrived for a build. It closes the build if that is complete, or large enough.
func (r *Replica) noteArrival(b *build) {
	b.fresh = time.Now()
	if (len(b.arrived)+b.bundled >= b.most && len(b.fetch) == 0) || b.bytes >= maxBytes {
		r.closeBuild(b)
	}
}

// builds returns the builds that are under way.
func (r *Replica) builds() (all []*build) {
	for dir, p := range r.paths.with(inBuild) {
		if p.build.top == dir {
			all = append(all, p.build)
		}
	}
	return all
}

// closeBuilds closes the builds that have waited long enough.
func (r *Replica) closeBuilds(now time.Time) {
	for _, b := range r.builds() {
		switch wait := min(gatherPause-now.Sub(b.fresh), gatherTime-now.Sub(b.begun)); {
		case b.closed:
		case wait > 0:
			r.loop.WakeIn(wait)
		default:
			r.closeBuild(b)
		}
	}
}

// closeBuild starts a worker that writes the build.
func (r *Replica) closeBuild(b *build) {
	b.closed = true
	if len(b.built)+b.bundled == 1 { // the directory alone: no part can be missing
		r.dissolveBuild(b)
		return
	}
	b.temp = r.folder.TempName() + folder.Partial
	r.loop.Go(func() {
		select {
		case r.builders <- struct{}{}:
			defer func() { <-r.builders }()
		case <-r.ctx.Done():
			return
		}
		r.writeBuild(b)
		r.loop.Post(func() { r.flushBuild(b) })
	})
}

// spoilBuilds stops the builds that the changed rules of dir affect from being put in place whole.
func (r *Replica) spoilBuilds(dir string) {
	for _, b := range r.builds() {
		if folder.Below(dir)(b.top) || folder.Below(b.top)(dir) {
			b.spoiled = true
		}
	}
}
