package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/merkle"
)

// A pathState is all that is known of a path at which something is under way, beside its entry in the tree and its
// record. Only the methods of pathTable change it: they keep the indexes in step.
type pathState struct {
	path     string
	facts    fact        // that it has
	listed   fact        // in whose indexes it stands
	change   *change     // changedHere
	hashing  *hashState  // beingRead
	held     *heldChange // onHold
	incoming []*incoming // inbound: the first one is being worked on
	*pathExtra
}

// pathExtra has the values of facts that few paths have. Paths without any of them share an empty one.
type pathExtra struct {
	problem     *control.Problem // troubled
	refusal     *control.Problem // partlyRefused
	rereadAt    time.Time        // rereadDue
	rebase      *rebase          // beingRebased
	retryAt     time.Time        // retrying
	awaitedBy   []string         // blocking
	timed       *beneath.Info    // mtimeSet: how a build has left the directory
	staged      *stagedDir       // beingStaged
	repairAt    time.Time        // misfit
	attempts    attempts         // refitted
	clashesWith string           // shelvedName: what stands in its way; "": the name is refused
	demand      *demand          // demanded
	misses      int              // missed: how often
	prefetch    *prefetch        // beingPrefetched
	put         *merkle.Entry    // unansweredPut
}

// A fact is something that is known of a path, or a set of such.
type fact uint64

const (
	// What the user is told.
	troubled      fact = 1 << iota // it cannot be synchronised
	partlyRefused                  // some of it cannot be had on this disk
	badRules                       // it is a rule file that cannot be used

	// What readers do.
	beingRead      // the file is being read, or rests until it is read again
	unsteady       // it rests: it changes whenever it is read
	openForWriting // a program had it open for writing when it was read
	rereadDue      // it was read in the tick of the clock in which it had changed

	// What was changed here.
	changedHere  // it is not as recorded, and no peer knows
	beingRebased // that change is being made one with a peer's version
	approved     // the user has decided about the file while it was being read
	onHold       // a change waits for the user's word, or is being undone
	onHoldBefore // the last run held a burst here, and this one has not looked yet
	reverted     // it was held and is as agreed again, while others are still being undone

	// What peers have told.
	inbound  // versions are on their way in
	runnable // something has happened that they may have waited for
	retrying // they are looked at again at a time
	blocking // versions of other paths wait for a change here

	// Directories.
	deletePending // a peer has deleted it, and something lives in it
	deleterAway   // the same, and the node that can tell more is not connected
	leftBehind    // a peer has deleted it, and it stays for what else it holds
	mtimeDue      // its mtime is to be set when all is in
	mtimeSet      // a build has given it an old mtime
	noRenames     // nothing can be renamed into it from elsewhere
	beingStaged   // it is new, and is gathered to go in whole

	// What is recorded and may not be what is agreed.
	justRecorded    // in this turn
	metadataDiffers // it is not
	repairTried     // this node has tried to mend that

	// Names that this disk cannot have.
	shelvedName // it is agreed, and not on disk
	vacated     // something has gone from here that may have been in the way of such a name
	unshelving  // nothing stands against it any more, perhaps

	// Contents that somebody wants.
	demanded        // programs wait for it
	missed          // peers have asked for it, and it is elsewhere
	beingPrefetched // a peer has offered it

	// What is to be written down.
	inDoubt       // it was written before a sync that failed
	unansweredPut // an earlier run has put it for a script that got no answer

	factCount = iota
)

// unpublished is true of a path at which something was found that no peer knows yet.
const unpublished = changedHere | beingRead | onHold

// isIdle reports whether nothing is under way at a path, apart from the facts in except. The fast paths for whole
// directories handle only such paths. Every queue of paths counts, also one that is kept outside the path table.
func (r *Replica) isIdle(path string, except fact) bool {
	return r.at(path).facts&^except == 0 && !r.catalog.IsDirty(path) && !r.marks.IsDue(path) && !r.bases.IsQueued(path)
}

// coveredBy tells whether covers is true of a path, or of a file that has no state of its own because it is read or
// received with that directory.
func (p *pathState) coveredBy(covers func(string) bool) bool {
	if in := p.first(); in != nil && in.bundle != nil && slices.ContainsFunc(in.bundle.paths, covers) {
		return true
	}
	return covers(p.path) || slices.ContainsFunc(p.hashing.unread(), func(s statResult) bool { return covers(s.path) })
}

// Each of these notes the value of a fact. The zero value takes the fact away.

func (t *pathTable) setProblem(path string, v *control.Problem) {
	t.noteExtra(path, troubled, v != nil).problem = v
}

func (t *pathTable) setRefusal(path string, v *control.Problem) {
	t.noteExtra(path, partlyRefused, v != nil).refusal = v
}

func (t *pathTable) setHashing(path string, v *hashState) {
	t.note(path, beingRead, v != nil).hashing = v
}

func (t *pathTable) setRereadAt(path string, v time.Time) {
	t.noteExtra(path, rereadDue, !v.IsZero()).rereadAt = v
}

func (t *pathTable) setChange(path string, v *change) {
	t.note(path, changedHere, v != nil).change = v
}

func (t *pathTable) setHeld(path string, v *heldChange) {
	t.note(path, onHold, v != nil).held = v
}

func (t *pathTable) setRebase(path string, v *rebase) {
	t.noteExtra(path, beingRebased, v != nil).rebase = v
}

func (t *pathTable) setIncoming(path string, v []*incoming) {
	t.note(path, inbound, len(v) > 0).incoming = v
}

func (t *pathTable) setRetryAt(path string, v time.Time) {
	t.noteExtra(path, retrying, !v.IsZero()).retryAt = v
}

func (t *pathTable) setAwaitedBy(path string, v []string) {
	t.noteExtra(path, blocking, len(v) > 0).awaitedBy = v
}

func (t *pathTable) setTimed(path string, v *beneath.Info) {
	t.noteExtra(path, mtimeSet, v != nil).timed = v
}

func (t *pathTable) setStaged(path string, v *stagedDir) {
	t.noteExtra(path, beingStaged, v != nil).staged = v
}

func (t *pathTable) setRepairAt(path string, v time.Time) {
	t.noteExtra(path, metadataDiffers, !v.IsZero()).repairAt = v
}

func (t *pathTable) setAttempts(path string, v attempts) {
	t.noteExtra(path, repairTried, v != attempts{}).attempts = v
}

func (t *pathTable) setDemand(path string, v *demand) {
	t.noteExtra(path, demanded, v != nil).demand = v
}

func (t *pathTable) setMisses(path string, v int) {
	t.noteExtra(path, missed, v > 0).misses = v
}

func (t *pathTable) setPrefetch(path string, v *prefetch) {
	t.noteExtra(path, beingPrefetched, v != nil).prefetch = v
}

func (t *pathTable) setPut(path string, v *merkle.Entry) {
	t.noteExtra(path, unansweredPut, v != nil).put = v
}

// setShelved notes that a name cannot be on this disk; unmark takes that back.
func (t *pathTable) setShelved(path, twin string) {
	t.noteExtra(path, shelvedName, true).clashesWith = twin
}

// Each of these yields the paths that have a fact, with its value.

func (t *pathTable) hashings() iter.Seq2[string, *hashState] {
	return values(t, beingRead, func(p *pathState) *hashState { return p.hashing })
}

func (t *pathTable) changes() iter.Seq2[string, *change] {
	return values(t, changedHere, func(p *pathState) *change { return p.change })
}

func (t *pathTable) holds() iter.Seq2[string, *heldChange] {
	return values(t, onHold, func(p *pathState) *heldChange { return p.held })
}

func (t *pathTable) queues() iter.Seq2[string, []*incoming] {
	return values(t, inbound, func(p *pathState) []*incoming { return p.incoming })
}
