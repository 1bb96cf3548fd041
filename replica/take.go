package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// An incoming is a version of a path that a peer has announced, on its way in.
type incoming struct {
	path   string
	theirs *merkle.Entry
	hint   int64
	blocks merkle.BlockList // nil: to be asked for
	data   []byte           // of a small file, where it travelled along
	count  uint64           // of blocks, as the peer tells; 0: not told
	differ *syncproto.Difference
	below  uint64  // of a directory: how many entries live below it at the peer
	from   []*peer // who have it, the newest last
	word   *peer   // by whose word it is forgotten
	acks   []ack   // to be answered when it is dealt with

	forgotten bool // theirs is what is agreed here, and is to be deleted: a peer has long done so
	absent    bool // theirs is what is agreed already, and not here: it was ignored
	reinstate bool // theirs is what is agreed already: what was held here is undone
	refit     bool // theirs is what is agreed already: what is here has other metadata
	apart     bool // and shares its inode with other names, which keep it
	ourCopy   bool // it is a conflict copy that this node makes: who else has its content may be nobody
	unmerged  bool // it was looked at under a lock, or there is none: it meets what is here as versions meet

	aside func(temp string, err error) // it is in no queue: called by the loop when it was fetched, or not; nil: it is

	detouring
	fetching bool      // or gathered, to be put in place with its directory
	parcel   *parcel   // what it is to go in with; nil: nothing
	comes    bool      // what it needs for that is on its way already
	alone    bool      // not to be gathered again
	job      *fetchJob // the last one that fetched it
	temp     string    // whole and checked, once fetched
	linked   bool      // temp is another name of a file that is here
	disk     index.Disk
	fetched  merkle.BlockList

	came  time.Time // when it was announced
	tries int
	local int       // how often it met a change made here
	after time.Time // not before
	busy  time.Time // since when somebody has the file here open for writing
}

// missed tells whether peers have announced the version, and were asked for its content in vain.
func (in *incoming) missed() bool { return len(in.from) > 0 && in.tries > 0 && in.temp == "" }

// An ack answers an announcement, or an operation once all that follows from it is dealt with.
type ack struct {
	to   *peer
	seq  uint64
	left *int // how many still have a part in it; nil: it is this one's alone
}

// applying is the loop's state of what comes in.
type applying struct {
	parcels  map[parcelID]*parcel     // on their way in
	atOnce   int64                    // up to what size files are copied there by the loop
	arriving map[merkle.Hash][]string // by content: the paths of files on their way in
	received reception                // since nothing was last under way
}

// A reception counts what comes in, for the progress line.
type reception struct {
	since        time.Time
	files, total int   // dealt with; announced
	bytes, sum   int64 // the same
}

func (a *applying) init() {
	a.parcels = make(map[parcelID]*parcel)
	a.atOnce = copiedAtOnce
	a.arriving = make(map[merkle.Hash][]string)
}

// arrives notes (or no more, when it is over) what in brings.
func (a *applying) arrives(in *incoming, begins bool) {
	e := in.theirs
	if e.Kind != merkle.File || e.Size == 0 {
		return
	}
	paths := a.arriving[e.Content]
	if begins {
		paths = append(paths, in.path)
	} else if i := slices.Index(paths, in.path); i >= 0 {
		paths = slices.Delete(paths, i, i+1)
	}
	if a.arriving[e.Content] = paths; len(paths) == 0 {
		delete(a.arriving, e.Content)
	}
}

// errChangedHere tells that a path is not as recorded: what was found there is published first.
var errChangedHere = errors.New("changed here meanwhile")

// errBusy tells that somebody has the file open for writing.
var errBusy = errors.New("open for writing")

// A waitError tells that something at another path must happen first.
type waitError struct{ for_ string }

func (w waitError) Error() string { return "waits for " + w.for_ }

// maxBusy is how long a peer's version waits for a writer here to close the file.
const maxBusy = 10 * time.Second

// take begins with a version that a peer has announced.
func (r *Replica) take(in *incoming) {
	in.came = time.Now()
	if c := r.at(in.path).change; c != nil && c.implied { // it waits for its lock, and need not be made known any more, perhaps
		r.paths.setChange(in.path, nil)
		r.paths.mark(in.path, lingering)
	}
	noteLink(r.coming, in.path, in.theirs)
	r.meetStamps(in.theirs.Version.Vector)
	queue := r.at(in.path).incoming
	if n := len(queue); n > 0 {
		last := queue[n-1]
		switch order := in.theirs.Version.Vector.Compare(last.theirs.Version.Vector); {
		case last.reinstate:
		case order == merkle.Same && in.theirs.Hash() == last.theirs.Hash(), order == merkle.Before:
			last.acks = append(last.acks, in.acks...)
			if order == merkle.Same {
				last.from = append(last.from, in.from...)
				r.addSources(last)
				last.after = time.Time{}
			}
			r.resume(in.path)
			return
		case order == merkle.After && !last.fetching && last.temp == "":
			in.acks = append(in.acks, last.acks...)
			queue[n-1] = in
			r.arrives(last, false)
			r.arrives(in, true)
			r.resume(in.path)
			return
		}
	}
	r.paths.setIncoming(in.path, append(queue, in))
	r.arrives(in, true)
	if r.received.total == 0 {
		r.received.since = time.Now()
	}
	r.received.total++
	r.received.sum += in.theirs.Size
	r.resume(in.path)
}

// reinstate has what is agreed at path put in again; what stands there goes to the history.
func (r *Replica) reinstate(path string) {
	h := r.at(path).held
	if h == nil || h.reinstated {
		return
	}
	h.reinstated = true
	r.touch(path)
	r.fetchAgain(path)
}

// fetchAgain has what is agreed at path fetched from a peer and put in.
func (r *Replica) fetchAgain(path string) { r.fetchFirst(&incoming{path: path, reinstate: true}) }

// fetchFirst has what is agreed at the path of in fetched from a peer and put in, before whatever waits there.
func (r *Replica) fetchFirst(in *incoming) {
	e := r.tree.Get(in.path)
	blocks, err := r.blockList(in.path)
	if err != nil || blocks.Root() != e.Content { // the list is damaged: the peer's own is asked for
		blocks = nil
	}
	in.theirs, in.blocks, in.came = e, blocks, time.Now()
	r.paths.setIncoming(in.path, append([]*incoming{in}, r.at(in.path).incoming...))
	r.arrives(in, true)
	r.resume(in.path)
}

// withdraw gives up reinstating path.
func (r *Replica) withdraw(path string) {
	for _, in := range slices.Clone(r.at(path).incoming) {
		if in.reinstate {
			r.unfetch(in)
			r.drop(in)
		}
	}
	r.resume(path)
}

// resume has the loop go on, in this turn, with what waits at path, and with what waits elsewhere for path to change.
func (r *Replica) resume(path string) {
	if len(r.at(path).incoming) > 0 {
		r.paths.mark(path, runnable)
	}
	waiting := r.at(path).awaitedBy
	r.paths.setAwaitedBy(path, nil)
	for _, w := range waiting {
		r.paths.mark(w, runnable)
	}
}

// goOn works on all that is ready: parents before children, and what is to be deleted the other way round, so that they
// need not wait for each other.
func (r *Replica) goOn(now time.Time) {
	var next time.Time
	for path, p := range r.paths.with(retrying) {
		switch at := p.retryAt; {
		case !at.After(now):
			r.paths.setRetryAt(path, time.Time{})
			r.resume(path)
		case next.IsZero() || at.Before(next):
			next = at
		}
	}
	if !next.IsZero() {
		r.wakeIn(next.Sub(now))
	}
	r.advanceReady(now)
	for r.landParcel(now) {
		r.advanceReady(now)
	}
	if r.paths.count(inbound) == 0 && r.received.total > 0 {
		r.received = reception{}
	}
}

// advanceReady works on what is ready, and on what becomes so by that.
func (r *Replica) advanceReady(now time.Time) {
	for r.paths.count(runnable) > 0 {
		paths := r.paths.sorted(runnable)
		r.paths.unmarkAll(runnable)
		var deleted []string
		for _, path := range paths {
			if queue := r.at(path).incoming; len(queue) > 0 && !queue[0].theirs.Live() {
				deleted = append(deleted, path)
			} else {
				r.advance(path, now)
			}
		}
		for _, path := range slices.Backward(deleted) {
			r.advance(path, now)
		}
	}
}

// advance works on the versions that wait for a path, until one of them has to wait.
func (r *Replica) advance(path string, now time.Time) {
	for len(r.at(path).incoming) > 0 {
		in := r.at(path).incoming[0]
		if in.fetching {
			return
		}
		if r.outdated(in) {
			r.dealtWith(in)
			continue
		}
		if in.ready() || r.unclean && !r.scanned && !in.reinstate { // what a crash has left is not to pass for somebody's change
			return
		}
		if r.unpublished(path) && !in.reinstate && !r.yields(path) || r.readsUndone(path) {
			return
		}
		if wait := r.awaitRules(in, now); wait > 0 {
			in.after = now.Add(wait)
		}
		if in.after.After(now) {
			r.paths.setRetryAt(path, in.after)
			r.wakeIn(in.after.Sub(now))
			return
		}
		if err := r.step(in); err != nil {
			r.blocked(in, err, now)
			return
		}
		if in.fetching || in.ready() {
			return
		}
		r.dealtWith(in)
	}
}

// outdated tells whether an incoming version need not be waited for any more: the next in the queue has seen it, or nobody
// who announced it is left, or nothing is to come in for now. A peer that has it will announce it again; one that went down before it had written it down may have lost it.
func (r *Replica) outdated(in *incoming) bool {
	for _, next := range r.at(in.path).incoming[1:] {
		switch order := next.theirs.Version.Vector.Compare(in.theirs.Version.Vector); {
		case order == merkle.After:
			return true
		case order == merkle.Same && in.missed():
			// Nodes that join versions in different orders may come to one vector with two contents, and then keep one.
			r.tellAgain(in.path)
			return true
		}
	}
	if in.reinstate || in.absent || in.refit {
		return false
	}
	wanted := in.temp != "" || len(in.from) == 0 || slices.ContainsFunc(in.from, func(p *peer) bool { return r.peers[p.id] == p })
	if wanted && r.paused == nil {
		return false
	}
	r.tellAgain(in.path)
	return true
}

// tellAgain has peers who told an older version of a path asked again, if need be.
func (r *Replica) tellAgain(path string) {
	for _, p := range r.peers {
		p.diffed = [2]merkle.Hash{}
		p.askAgain(path)
	}
}

// yields tells whether what is held at path lets a peer's version replace it: a suspect file that nobody else has ever seen, what is
// being undone, or what was changed where nothing is published.
func (r *Replica) yields(path string) bool {
	h := r.at(path).held
	return h != nil && (h.kind == heldSuspect || h.local() || h.reinstated) && r.at(path).change == nil && r.at(path).hashing == nil
}

// step does the next thing with an incoming version. When it returns nil and is not fetching, it is dealt with.
func (r *Replica) step(in *incoming) error {
	mine := r.tree.Get(in.path)
	if in.theirs.Kind > merkle.Tombstone {
		return fmt.Errorf("%s: a newer resonate made it", in.theirs.Kind)
	}
	if mine == nil && r.bygone(in.theirs) {
		return nil
	}
	if mine == nil && r.longGone(in) {
		return nil
	}
	if in.forgotten {
		return r.forget(in, mine)
	}
	plan := r.at(in.path).withoutCopy(reconcile.Merge(in.path, mine, in.theirs))
	h := r.at(in.path).held
	undone := h != nil && !h.rests()
	if in.absent && (mine.Hash() != in.theirs.Hash() || r.diskAt(in.path).Kind != 0 || !r.wanted(in.path)) {
		return nil // it came another way, or is not to come any more
	}
	if in.refit && (mine == nil || mine.Hash() != in.theirs.Hash() || r.asAgreed(r.diskAt(in.path), mine) && !r.leaves(in.path)) {
		return nil
	}
	switch {
	case in.absent || in.reinstate || in.refit || (undone && mine != nil && mine.Hash() == in.theirs.Hash()):
		plan = reconcile.Plan{Entry: mine}
	case plan.Entry == nil && plan.Copy == nil:
		if in.hint != 0 && mine.IsDir() {
			r.hint(in.path, in.hint)
		}
		return nil
	case plan.Copy == nil && r.staysHeld(in.path, mine, plan):
		r.noteTaken(in, plan.Entry)
		r.agree(in.path, plan.Entry, nil)
		return nil
	}
	if r.ignoresIncoming(in) {
		return r.apply(in, plan)
	}
	if later, err := r.comesLater(in, mine, plan); later || err != nil {
		return err
	}
	r.dropStaleLink(in, plan)
	if shelved, err := r.shelves(in, plan); shelved || err != nil {
		return err
	}
	if r.lacks(in, mine, plan) {
		r.fetchFirst(&incoming{path: in.path, absent: true})
		return waitError{in.path}
	}
	if r.meets(in, mine, plan, time.Now()) {
		return waitError{in.path}
	}
	if waits, err := r.awaitsParcel(in, mine, plan); waits || err != nil {
		return err
	}
	if path, ok := r.awaits(in, mine); ok {
		return waitError{path}
	}
	if gathered, err := r.gathers(in, mine, plan); gathered || err != nil {
		return err
	}
	if err := r.makeWay(in); err != nil {
		return err
	}
	if r.beginBuild(in, mine, plan) {
		return nil
	}
	if r.needsContent(in, mine, plan) && in.temp == "" {
		if err := r.asRecorded(in); err != nil {
			return err
		}
		linked, err := r.linkFor(in, plan)
		if err != nil {
			return err
		}
		if !linked {
			return r.fetch(in)
		}
	}
	return r.apply(in, plan)
}

// needsContent tells whether the plan wants bytes that are not at the path already.
func (r *Replica) needsContent(in *incoming, mine *merkle.Entry, plan reconcile.Plan) bool {
	e, path := plan.Entry, in.path
	if plan.Copy == in.theirs {
		path = plan.CopyPath
		mine = r.tree.Get(path)
		e = reconcile.Merge(plan.CopyPath, mine, plan.Copy).Entry
	}
	if e == nil || e.Kind != merkle.File {
		return false
	}
	here := mine != nil && !in.reinstate && !in.absent && !in.apart && r.at(path).held == nil && merkle.SameContent(e, mine) &&
		r.diskAt(path).Kind == merkle.File && !r.partsFrom(path, e)
	return !here && !r.holdsContent(path, e)
}

// forget takes in a deletion whose tombstone was dropped everywhere else: it becomes one of this node's.
func (r *Replica) forget(in *incoming, mine *merkle.Entry) error {
	if !mine.Live() || mine.Hash() != in.theirs.Hash() {
		return nil // it changed meanwhile
	}
	by, err := r.author()
	if err != nil {
		return err
	}
	if err := r.apply(in, reconcile.Plan{Entry: reconcile.Publish(mine, nil, by)}); err != nil {
		return err
	}
	r.stamped(by)
	return nil
}

// waitAgain is after what time a version looks again for what it waits for.
const waitAgain = time.Second

// blocked notes why an incoming version cannot go on, and when it is tried again.
func (r *Replica) blocked(in *incoming, err error, now time.Time) {
	var wait waitError
	switch {
	case errors.Is(err, errDetour):
	case errors.As(err, &wait):
		if awaited := r.at(wait.for_).incoming; len(awaited) > 0 && awaited[0].tries > 0 {
			in.tries = max(in.tries, 1) // as stuck as that
		}
		if !slices.Contains(r.at(wait.for_).awaitedBy, in.path) {
			r.paths.setAwaitedBy(wait.for_, append(r.at(wait.for_).awaitedBy, in.path))
		}
		if r.at(in.path).retryAt.IsZero() { // what it waits for may have been over before it began to wait
			r.paths.setRetryAt(in.path, now.Add(waitAgain))
			r.wakeIn(waitAgain)
		}
		return
	case absent(err): // a directory went from under it, or somebody removed the temporary file
		dir, _ := merkle.SplitPath(in.path)
		r.look(dir, false)
		r.look(in.path, false)
		if _, gone := r.root.Lstat(in.temp); in.temp != "" && absent(gone) {
			in.temp, in.linked = "", false
		}
		in.local++
		in.after = now.Add(min(time.Millisecond<<min(in.local, 12), 2*time.Second))
	case r.bringBeside(in, err):
		return
	case errors.Is(err, errChangedHere): // what was found is published first, if it can be read
		in.local++
		in.after = now.Add(min(time.Millisecond<<min(in.local, 12), 2*time.Second))
	case errors.Is(err, errNoSource): // a new session has it tried again
		in.tries++
		in.after = now.Add(30 * time.Second)
	case nameRefused(err) && r.doubt(in.path): // perhaps the name cannot be had here
		in.after = now
	case errors.Is(err, errBusy):
		if in.busy.IsZero() {
			in.busy = now
		}
		in.after = now.Add(20 * time.Millisecond)
	default:
		in.tries++
		delay := min(200*time.Millisecond<<min(in.tries, 8), 30*time.Second)
		in.after = now.Add(delay)
		r.problem(in.path, "the peers' version cannot be put in place: "+err.Error(), remedyFor(err))
	}
	r.paths.setRetryAt(in.path, in.after)
	r.wakeIn(in.after.Sub(now))
}

// dealtWith ends an incoming version.
func (r *Replica) dealtWith(in *incoming) {
	r.problem(in.path, "", "")
	r.received.files++
	r.received.bytes += in.theirs.Size
	if in.temp != "" && !r.handOver(in) {
		r.unneeded(in)
	}
	r.brought(in)
	for _, a := range in.acks {
		if a.left != nil {
			if *a.left--; *a.left > 0 {
				continue
			}
		}
		a.to.acks = append(a.to.acks, a.seq)
	}
	r.drop(in)
	dir, _ := merkle.SplitPath(in.path)
	r.passedBy(in)
	r.resume(in.path)
	r.resume(dir)
	r.endEmptied(dir)
}

// drop takes an incoming version out of its queue.
func (r *Replica) drop(in *incoming) {
	r.arrives(in, false)
	r.landed(in)
	queue := slices.DeleteFunc(r.at(in.path).incoming, func(o *incoming) bool { return o == in })
	if !slices.ContainsFunc(queue, func(o *incoming) bool { return o.theirs.Link == in.theirs.Link }) {
		dropLink(r.coming, in.path, in.theirs)
	}
	r.paths.setIncoming(in.path, queue)
}
