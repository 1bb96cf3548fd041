package reconcile

import (
	"time"

	"resonate/merkle"
)

// Facts are all that Next knows of a path. The zero value is a path at rest.
//
// Most facts cost nothing to gather. Those in Place, Change.Lock, Change.Order and Rival cost a look at the tree, the
// disk or the locks. So the caller leaves them out until a step asks for them.
type Facts struct {
	Path string
	Node Node

	Reading Reading
	Change  Change
	Held    Held
	Told    Told
	// Deprecated: Next does not use it.
	LockedOut bool
	Undoable  bool // a command runs here, and all that it does may yet be undone
	Fenced    bool // it was changed under a lock that was lost
	Lingers   bool // a peer has deleted this directory, and something lives in it
	Misfit    bool // what is recorded lacks some of the agreed metadata

	Examined bool // Place is filled in
	Place    Place
	Rival    Rival
}

// Node has the facts that are the same for all paths.
type Node struct {
	Policy     Policy
	Locks      Locks
	Burst      Verdict       // on the deletions and rewrites that wait
	Paused     bool          // nothing is to come in
	Recovering bool          // the first scan after a crash or a restored backup has not ended
	Connected  bool          // to a peer
	Complete   bool          // to all members that are known to have had the version that is told
	Quiet      time.Duration // since anything was last agreed
}

// Locks says whether a node can have locks.
type Locks uint8

// The states of locks.
const (
	NoLocks      Locks = iota // changes are sent without
	LocksGranted              // a majority answers
	LocksSoon                 // none does, and the node still hopes for one
	LocksCutOff               // none does, and changes wait however long that takes
)

// Reading says whether the file at a path is being read.
type Reading uint8

// The states of reading.
const (
	NotRead   Reading = iota
	BeingRead         // or about to be
	Unsteady          // it changed whenever it was read, and is left alone for a time
)

// Held says why a change is kept from the peers.
type Held uint8

// The kinds of held changes.
const (
	NotHeld     Held = iota
	HeldForWord      // it is part of a burst: the user decides
	// Deprecated: a damaged file is Undoing from the start.
	HeldSuspect
	HeldLocal // the node only receives
	Undoing   // the agreed version is to go in again
)

// A Change is what was found at a path and is not as recorded.
type Change struct {
	Found bool
	Attrs *merkle.Attributes // nil: nothing stands there any more
	Cause Cause

	Judged    bool   // it is no part of a burst, or the user wants it
	InCommand bool   // a command runs under its lock
	Together  bool   // such a command has made it, and has ended
	Gathers   bool   // it is in a new directory of which some files are still being read
	Awaits    Reason // the lock, or what comes with it; zero: nothing
	Old       bool   // it was found in an earlier turn, and the disk may have changed since
	Waived    bool   // the holder of its lock has gone away

	Lock  Lock
	Order Order
}

// A Cause says why there is a change.
type Cause uint8

// The causes of changes.
const (
	Edited  Cause = iota // somebody has done it
	Implied              // nobody has made this directory, and what lives in it needs it
	Meeting              // nothing has changed: the agreed version meets a rival, which takes a lock
)

// Lock says what DoTakeLock has come to.
type Lock uint8

// The outcomes of taking a lock.
const (
	LockUntried Lock = iota
	LockHad
	LockMissing
)

// Order has what must be published before a change. A peer makes a directory for whatever it is told lives there, and
// keeps one that it is told is gone while something lives in it.
type Order struct {
	Dir            string        // a new directory above it that waits, or the new name of a deleted file; "": none
	DirStuck       time.Duration // for how long that has waited for peers' versions
	BelowFile      bool          // a file or a link stands on the way to it
	DeletionsBelow bool          // deletions wait below it
}

// Told is the first version that is on its way in.
type Told struct {
	Entry     *merkle.Entry // nil: there is none
	Own       bool          // it was agreed here, and this node has queued it because the disk lacked it
	Forgotten bool          // it was agreed here, and a peer has deleted it so long ago that no tombstone is left
	RuleFile  bool          // it is a file of ignore rules
	Age       time.Duration // since it was announced

	Followed  bool // others stand behind it in the queue
	Overtaken bool // a later one in the queue has seen it
	Doubled   bool // a later one has its vector, and no peer had the content of this one
	Orphaned  bool // all peers that announced it have gone, and its content is not here

	Lost   bool // the peers have been asked for its content for seconds, and none has it
	Untold bool // no peer has announced it

	Fetching bool // or gathered for its directory
	Fetched  bool // its content is in a temporary file
	Along    bool // its content came with the announcement
	Batch    Batch
	Alone    bool // it could not go in with its directory
	Unmerged bool // this node has tried to merge it under a lock

	Due     bool          // something has happened since it was last looked at
	Awaits  string        // the path at which something has to happen first; "": none
	Pause   time.Duration // until it is tried again
	Hinders Reason        // why
	Failed  bool          // a try has failed
	Known   bool          // the user is told of a problem at the path
}

// Batch says how far a version is that goes in together with others.
type Batch uint8

// The states of a part of a batch.
const (
	NoBatch Batch = iota
	BatchOpen
	BatchPacked // it has all that it needs
)

// Place is what is agreed at a path, and what disk and rules say of it.
type Place struct {
	Agreed *merkle.Entry
	OnDisk merkle.Kind // of the agreed version; zero: that is not here
	Left   merkle.Kind // of what this node last left there, which may be an earlier version

	BelowUnjudged bool // a directory above it has replaced a file, and that may be part of a burst

	// These are about the version that is told.
	Bygone    bool          // every member has seen it deleted
	Put       *merkle.Entry // what a script has put there without getting an answer; nil: nothing
	Unwanted  bool          // the agreed version does not belong on this disk: it is ignored, or its directory is deleted
	LostSave  bool          // it was saved here, and the disk lost it in a crash
	Forked    bool          // it comes from a clone of this node, and has not seen the agreed content
	Resolved  bool          // the agreed version is from a backup, and the conflict between the two was resolved since
	Yields    bool          // the agreed version was made under a lock that was lost, and gives way to any other
	Fits      bool          // the disk has all the agreed metadata that it can have
	Ignored   bool          // a rule is about it
	MayLack   bool          // the content need not be here until somebody reads it
	Shelved   bool          // the agreed version cannot be on this disk
	Refused   bool          // the disk cannot have this name now
	OnShelf   bool          // the content is kept apart already
	StaleLink bool          // the link that an earlier try has made is of no use any more
	CopyKnown bool          // something is agreed at the name of the conflict copy
	Replaced  bool          // a version further back in the queue replaces the agreed one
	Twin      string        // where the content that it deletes is about to go in; "": nowhere
	Content   bool          // the plan needs no bytes that are not in place
	DirReady  bool          // its directory stands on disk
	InBuild   bool          // its directory is new, and is being gathered
	Vacant    bool          // nothing is or was at the path, and the version is small enough to be gathered
	Gathers   bool          // it is a directory with few enough entries to be gathered

	Merges   bool // this node takes locks, and both sends and receives
	Conflict Conflict
}

// Conflict has what a node needs to know before it asks for a lock to merge two texts.
type Conflict struct {
	Base   *merkle.Entry // what both were made of; nil: not known, its content is missing, or this node has made neither
	Binary bool          // one of them is no text
	// Deprecated: Next does not use it. A merge finds out whether the content of Base is at hand.
	BaseKept  bool
	StoreOpen bool    // the store of the contents of bases can be asked
	Authors   Inquiry // whether they merge the two, if this node cannot
}

// An Inquiry is the state of the question whether another node merges two versions. The zero value says that none does.
type Inquiry struct {
	Due  bool          // some node is still to be asked
	Wait time.Duration // how much longer a node that has not answered is waited for
}

// A Rival is a peer's version that a change has not seen, once that has its lock.
type Rival struct {
	Entry *merkle.Entry // nil: there is none
	Base  *merkle.Entry // what both were made of; nil: not known
	Loses bool          // if the two met as versions, it would become the conflict copy
	Age   time.Duration // since the lock was had

	Fetching bool
	Fetched  bool
	Tries    int           // how often its content was asked for in vain
	Pause    time.Duration // until the next try
	Text     Text
}

// Text says what has come of merging a change with its rival.
type Text uint8

// The states of a merge.
const (
	TextUntried Text = iota
	TextMerging
	TextMerged  // into a new text
	TextAsFound // the change holds all that the rival has changed
	TextClashes // the two touch the same lines, or are no texts
	TextFailed  // a content could not be had, or the merged one not be written
)

// Destroys tells whether finding have where agreed is agreed deletes or rewrites content. Too many such changes at once
// are held.
func Destroys(agreed *merkle.Entry, have *merkle.Attributes) bool {
	if !agreed.Live() || agreed.Kind == merkle.Dir {
		return false
	}
	return have == nil || have.Kind != agreed.Kind || have.Content != agreed.Content || have.Target != agreed.Target
}

// Unseen tells whether have was made without knowledge of what is agreed, because that was not on disk. The two then
// meet like versions of two nodes.
func Unseen(agreed *merkle.Entry, onDisk merkle.Kind, have *merkle.Attributes) bool {
	if have == nil || !agreed.Live() || onDisk != 0 {
		return false
	}
	return have.Kind != agreed.Kind || Destroys(agreed, have)
}
