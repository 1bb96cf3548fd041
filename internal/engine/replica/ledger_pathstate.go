package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/pathview"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A pathState is the work in progress at a path. Only the methods of pathTable change it: they update the indexes.
type pathState struct {
	path     string
	facts    pathFlag
	listed   pathFlag    // the facts whose indexes list it
	change   *change     // changedHere
	hashing  *hashState  // beingRead
	held     *heldChange // onHold
	incoming []*incoming // inbound: the first one is being worked on
	*pathExtra
}

// pathExtra has the values of facts that few paths have. Paths without any of them share an empty one.
type pathExtra struct {
	trigger     changecheck.Trigger // mustScan
	refusal     *control.Problem    // partlyRefused
	heldBefore  hold.Hold           // onHoldBefore
	rebase      *rebase             // beingRebased
	retryAt     time.Time           // retrying
	awaitedBy   map[string]bool     // blocking
	timed       *safefs.Info        // mtimeSet: the directory's stat after it was staged
	staged      *applyGroup         // beingStaged
	repairAt    time.Time           // metadataDiffers
	attempts    attempts            // repairTried
	clashesWith string              // unstorableName: the name that it clashes with; "": the name is refused
	demand      *demand             // demanded
	seekers     []*peer             // sought
	put         *merkle.Entry       // unansweredPut
}

// A pathFlag is a flag of a path, or a set of flags.
type pathFlag uint64

// Other packages see these flags too. Package pathview describes them.
const (
	mustScan       = pathFlag(pathview.MustScan)
	beingRead      = pathFlag(pathview.Reading)
	unsteady       = pathFlag(pathview.Unsteady)
	openForWriting = pathFlag(pathview.OpenForWriting)
	changedHere    = pathFlag(pathview.Changed)
	onHold         = pathFlag(pathview.Held)
	inbound        = pathFlag(pathview.Incoming)
	troubled       = pathFlag(pathview.Problem)
	partlyRefused  = pathFlag(pathview.PartlyRefused)
	unpublished    = pathFlag(pathview.Unpublished)
)

const (
	badRules pathFlag = 1 << (pathview.FlagCount + iota) // it is a rule file that cannot be used

	// Local changes.
	provisional  // that change only stands for a name that a rename may have changed
	beingRebased // that change is being combined with a peer's version
	approved     // the user has decided about the file while it was being read
	onHoldBefore // the last run held a change here, and this one has not scanned it yet
	reverted     // it was held and is restored, while others are still being undone

	// Incoming versions.
	mustFetch // its synced version may be missing on this disk
	runnable  // something has happened that they may have waited for
	retrying  // they are retried at retryAt
	blocking  // versions of other paths wait for a change here

	// Directories.
	deletePending // a peer has deleted it, but it has live entries
	deleterAway   // the same, and the node that deleted it is not connected
	keptNonEmpty  // a peer has deleted it, but it holds files that are not synced
	mtimeDue      // its mtime is set when nothing is in flight
	mtimeSet      // it was staged with an old mtime
	noRenames     // nothing can be renamed into it from elsewhere
	beingStaged   // it is new, and part of a group

	// Records that may differ from their entries.
	justRecorded    // in this turn
	metadataDiffers // the record differs
	repairTried     // this node has tried to repair that

	// Names that this disk cannot store.
	unstorableName   // it is in the tree, but not on disk
	vacated          // a name is gone that may have clashed with an unstorable one
	becomingStorable // its obstacle may be gone

	// Contents that are wanted.
	demanded // programs wait for it
	sought   // it was elsewhere when peers searched for its content

	// Recovery.
	unansweredPut // an earlier run has put it for a script that got no answer

	flagCount = pathview.FlagCount + iota
)

// isIdle reports whether nothing is under way at a path, apart from the facts in except. The fast paths for whole
// directories handle only such paths. Every queue of paths counts, also one that is kept outside the path table.
func (ld *ledger) isIdle(path string, except pathFlag) bool {
	return ld.at(path).facts&^except == 0 && !ld.catalog.IsDirty(path) && !ld.readOnly.IsDue(path) && !ld.bases.IsQueued(path) &&
		!ld.reread.Has(path, reread.Tick|reread.FailedSync)
}

// dirOf returns the directory that contains path, or "" for the top of the folder.
func dirOf(path string) string {
	dir, _ := merkle.SplitPath(path)
	return dir
}

// coveredBy reports whether covers matches the path, or a file without its own state that is read or received with it.
func (p *pathState) coveredBy(covers func(string) bool) bool {
	for _, in := range p.incoming {
		if in.bundle != nil && slices.ContainsFunc(in.bundle.paths, covers) {
			return true
		}
	}
	return covers(p.path) || slices.ContainsFunc(p.hashing.unread(), func(s statResult) bool { return covers(s.path) })
}

// Each of these sets the value of a fact. The zero value clears the fact.

func (t *pathTable) setRefusal(path string, v *control.Problem) {
	t.noteExtra(path, partlyRefused, v != nil).refusal = v
}

func (t *pathTable) setHashing(path string, v *hashState) {
	t.note(path, beingRead, v != nil).hashing = v
}

func (t *pathTable) setChange(path string, v *change) {
	p := t.note(path, changedHere, v != nil)
	p.change = v
	if is := v != nil && v.provisional != nil; is != p.is(provisional) {
		t.note(path, provisional, is)
	}
}

func (t *pathTable) setHeld(path string, v *heldChange) {
	t.note(path, onHold, v != nil).held = v
}

func (t *pathTable) setHeldBefore(path string, v hold.Hold) {
	t.noteExtra(path, onHoldBefore, v.Reason != 0).heldBefore = v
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

func (t *pathTable) setAwaitedBy(path string, v map[string]bool) {
	t.noteExtra(path, blocking, len(v) > 0).awaitedBy = v
}

func (t *pathTable) setTimed(path string, v *safefs.Info) {
	t.noteExtra(path, mtimeSet, v != nil).timed = v
}

func (t *pathTable) setStaged(path string, v *applyGroup) {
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

func (t *pathTable) setSeekers(path string, v []*peer) {
	t.noteExtra(path, sought, len(v) > 0).seekers = v
}

func (t *pathTable) setPut(path string, v *merkle.Entry) {
	t.noteExtra(path, unansweredPut, v != nil).put = v
}

// setMustScan marks a path for the scan; unmark clears that.
func (t *pathTable) setMustScan(path string, trigger changecheck.Trigger) {
	if p := t.at(path); p.is(mustScan) {
		trigger = trigger.Join(p.trigger)
	}
	t.noteExtra(path, mustScan, true).trigger = trigger
}

// setUnstorable notes that this disk cannot store a name; unmark clears that.
func (t *pathTable) setUnstorable(path, other string) {
	t.noteExtra(path, unstorableName, true).clashesWith = other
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
