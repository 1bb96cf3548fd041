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

// This file declares what the path table stores for a path: its flags, which the code also calls facts, and the values
// that some flags have. ledger_pathtable.go explains the table.

// A pathState is the work in progress at a path. The comment of each value names the flag that is set while the path
// has that value. Only the methods of pathTable may change a pathState, because they also update the indexes.
type pathState struct {
	path     string
	facts    pathFlag
	listed   pathFlag    // the flags whose lists contain it, perhaps as a stale item
	change   *change     // changedHere
	hashing  *hashState  // beingRead
	held     *heldChange // onHold
	incoming []*incoming // inbound: the first one is being worked on
	*pathExtra
}

// pathExtra has the values of the flags that few paths have. To save memory, all paths without any of them share one
// empty pathExtra.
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
	badRules pathFlag = 1 << (pathview.FlagCount + iota) // the path is a file of ignore rules that is unusable

	// Local changes.
	provisional  // the change is a placeholder at a name that a rename may have affected
	beingRebased // the change is being combined with a peer's concurrent version
	approved     // the next change that is found here is exempt from the burst check
	onHoldBefore // the last run held a change here, and this run has not found it again yet
	reverted     // a burst's change was undone here, and other changes are still held

	// Incoming versions.
	mustFetch // the synced version may be missing on this disk
	runnable  // the receiver is to try the incoming versions again
	retrying  // the incoming versions are retried at retryAt
	blocking  // incoming versions of other paths wait for this path

	// Directories.
	deletePending // a peer has deleted the directory, but it still has live entries
	deleterAway   // a deleted directory waits for the node that deleted it to connect
	keptNonEmpty  // a peer has deleted the directory, but it contains files that are not synced
	mtimeDue      // the directory's mtime is to be set once its contents have arrived
	mtimeSet      // the directory already got its synced mtime while it was staged
	noRenames     // files cannot be renamed into the directory from elsewhere
	beingStaged   // the directory is new, and is being assembled as part of a group

	// Records that may differ from their entries.
	justRecorded    // the record has changed, and is not compared with the entry yet
	metadataDiffers // the record's metadata differ from the entry's
	repairTried     // this node has tried to set the synced metadata again

	// Names that this disk cannot store.
	unstorableName   // the path is in the tree, but this disk cannot store it
	vacated          // the name is free now, and an unstorable one may have clashed with it
	becomingStorable // the unstorable path is to be tried again

	// Contents that are wanted.
	demanded // the file is to be downloaded: see mountview_demands.go
	sought   // peers have searched for its content here while it was not downloaded

	// Recovery.
	unansweredPut // an earlier run wrote the file for a script, and ended before it answered

	flagCount = pathview.FlagCount + iota
)

// isIdle reports whether no work is pending at a path, apart from the flags in except. The shortcuts for whole
// directories handle only idle paths. So this function must check every queue of paths, including those outside the
// path table.
func (ld *ledger) isIdle(path string, except pathFlag) bool {
	return ld.at(path).facts&^except == 0 && !ld.catalog.IsDirty(path) && !ld.readOnly.IsDue(path) && !ld.bases.IsQueued(path) &&
		!ld.reread.Has(path, reread.Tick|reread.FailedSync)
}

// dirOf returns the directory that contains path, or "" for the top of the folder.
func dirOf(path string) string {
	dir, _ := merkle.SplitPath(path)
	return dir
}

// coveredBy reports whether covers matches the path. For a directory it also tries the files that are read or received
// with it, and so have no state of their own.
func (p *pathState) coveredBy(covers func(string) bool) bool {
	for _, in := range p.incoming {
		if in.bundle != nil && slices.ContainsFunc(in.bundle.paths, covers) {
			return true
		}
	}
	return covers(p.path) || slices.ContainsFunc(p.hashing.unread(), func(s statResult) bool { return covers(s.path) })
}

// Each of these setters stores a value and sets its flag. The zero value clears the flag.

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

// setMustScan sets the flag mustScan, and joins trigger with any earlier one. Use unmark to clear the flag.
func (t *pathTable) setMustScan(path string, trigger changecheck.Trigger) {
	if p := t.at(path); p.is(mustScan) {
		trigger = trigger.Join(p.trigger)
	}
	t.noteExtra(path, mustScan, true).trigger = trigger
}

// setUnstorable records that this disk cannot store path, because it clashes with the name other or, if other is "", is
// refused. Use unmark to clear the flag.
func (t *pathTable) setUnstorable(path, other string) {
	t.noteExtra(path, unstorableName, true).clashesWith = other
}

// Each of these yields the paths that have a flag, with its value.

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
