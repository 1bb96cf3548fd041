package reconcile

import (
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// Facts are everything that Next knows about a path. The zero value is a path with nothing to do.
//
// Most facts cost nothing to gather. Those in LocalState, Change.Lock, Change.Order and Concurrent need a lookup in the
// tree, on the disk or in the locks. So the caller omits them until a step asks for them.
type Facts struct {
	Path string
	Node Node

	Reading            Reading
	Unread             Wait // why the file is not read yet, although it has changed. It is only gathered to be shown
	Change             Change
	Held               Held
	Incoming           Incoming
	Undoable           bool // a command runs here, and all its changes may yet be undone
	Fenced             bool // it was changed under a lock that was lost
	DeletedButNotEmpty bool // a peer has deleted this directory, but it is not empty
	MetadataDiffers    bool // the record lacks some of the synced metadata

	Examined   bool // LocalState is filled in
	LocalState LocalState
	Concurrent ConcurrentVersion
}

// Node has the facts that are the same for all paths.
type Node struct {
	Policy     Policy
	Locks      Locks
	Burst      Verdict       // on the waiting deletions and rewrites
	Paused     bool          // no changes are received
	Recovering bool          // the first scan after a crash or a restored backup has not finished
	Connected  bool          // to a peer
	Complete   bool          // connected to all members known to have had the announced version
	Quiet      time.Duration // since any path was last synced
}

// Locks says whether locks are available to a node.
type Locks uint8

// The states of locks.
const (
	NoLocks      Locks = iota // changes are sent without locks
	LocksGranted              // a majority answers
	LocksSoon                 // no majority answers, but the node still waits for one
	LocksCutOff               // no majority answers, and changes wait indefinitely
)

// Reading says whether the file at a path is being read.
type Reading uint8

// The states of reading.
const (
	NotRead       Reading = iota
	BeingRead             // or about to be
	KeepsChanging         // it changed during every read, and is left alone for a while
)

// Held says why a change is withheld from the peers.
type Held uint8

// The kinds of held changes.
const (
	NotHeld         Held = iota
	HeldForApproval      // it is part of a burst, and needs the user's approval
	HeldLocal            // the node only receives
	Undoing              // the synced version is being restored
)

// A Change is a local difference between a path and its record.
type Change struct {
	Found bool
	Attrs *merkle.Attributes // nil if the path no longer exists
	Cause Cause

	BurstChecked bool   // it is not part of a burst, or the user has approved it
	InCommand    bool   // a command runs under its lock
	Together     bool   // it is judged with others: those of such a command that has exited, a rename, or the first scan
	Gathers      bool   // it is in a new directory of which some files are still being read
	Unpacks      bool   // it is in a new directory that is not quiet yet, and may still get a rule file
	Awaits       Reason // the lock, or the versions that come with it; zero if it waits for nothing
	Holder       string // the machine that has that lock, if it is known
	Follows      Wait   // other changes that are published first, or with it
	Old          bool   // it was found in an earlier turn, and the disk may have changed since
	LockSkipped  bool   // the holder of its lock has disconnected

	Lock  Lock
	Order Order

	Early     bool // it was made before the start, and is judged together with all that the first scan finds
	Backdated bool // it may come from a backup whose restore has just begun
}

// A Cause says why there is a change.
type Cause uint8

// The causes of changes.
const (
	Edited      Cause = iota // a user or program made it
	Implied                  // a directory that nobody created, but that its contents need
	LockedMerge              // nothing changed, but a conflict with a concurrent version needs the lock
)

// Lock is the result of DoTakeLock.
type Lock uint8

// The outcomes of taking a lock.
const (
	LockUntried Lock = iota
	LockHad
	LockMissing
)

// Order describes what must be published before a change. The order matters, because a peer creates the parent
// directories of every announced entry, and keeps a deleted directory while it is not empty.
type Order struct {
	Dir            string        // a new parent directory that is waiting, or ""
	DirStuck       time.Duration // for how long that has waited for peers' versions
	BelowFile      bool          // one of its ancestors is a file or a link
	DeletionsBelow bool          // deletions below it are waiting
}

// Incoming describes the first incoming version in the path's queue: the announced version.
type Incoming struct {
	Entry     *merkle.Entry // nil: there is none
	Own       bool          // it is the synced version, queued by this node because the disk lacks it
	Forgotten bool          // it is synced here, but a peer deleted it so long ago that no tombstone is left
	RuleFile  bool          // it is a file of ignore rules
	Age       time.Duration // since it was announced

	Followed  bool // other versions are queued behind it
	Overtaken bool // a later one in the queue has seen it
	Duplicate bool // a later one has the same vector, and no peer had this one's content
	Renamed   bool // its path has been moved here, and its peers will have it under the new name
	Orphaned  bool // all peers that announced it have gone, and its content is not here

	Lost bool // the peers have been asked for its content for seconds, and none has it
	// Sourceless says that it is Lost for good: only lazy nodes know it, and no absent member can have its content.
	// Or the user has given it up.
	Sourceless  bool
	Unannounced bool // no peer has announced it

	Uploading bool // only its writer has its content, and is sending it to a second machine

	Fetching bool // or being collected with its new directory
	Fetched  bool // its content is in a temporary file
	Inline   bool // its content came with the announcement
	Batch    Batch
	Alone    bool // it could not be applied with its directory
	Unmerged bool // this node has tried to merge it under a lock

	Early bool   // other changes of its repository or database have to come first
	After string // one of them, if it is known

	Follows Wait // new files that its sender has announced before it have to come first

	Due         bool          // something has happened since it was last examined
	Awaits      string        // the path at which something has to happen first, or ""
	Pause       time.Duration // until it is tried again
	PauseReason Reason        // the reason for Pause
	Failed      bool          // an attempt has failed
	Reported    bool          // a problem at the path is reported to the user
}

// Batch is the state of a version that is applied together with others.
type Batch uint8

// The states of a part of a batch.
const (
	NoBatch Batch = iota
	BatchOpen
	BatchPacked // it has all that it needs
)

// LocalState describes the synced version of a path, and what the disk and the ignore rules say about it.
type LocalState struct {
	Synced      *merkle.Entry
	OnDisk      merkle.Kind // kind of the synced version, or zero if that is not on disk
	LastWritten merkle.Kind // kind of what this node last wrote there, which may be an earlier version

	ParentUnchecked bool // a parent directory has replaced a file, which may be part of a burst

	LocalWork bool // the node only receives, and holds a change for which IsLocalWork is true

	// These are about the announced version.
	DeletedEverywhere  bool          // every member has seen it deleted
	Put                *merkle.Entry // what a script put there without getting an answer, or nil
	Unwanted           bool          // the synced version is ignored here, or its directory is deleted
	LostSave           bool          // it was saved here, and the disk lost it in a crash
	Forked             bool          // it comes from a clone of this node, and has not seen the synced content
	FromStore          bool          // only the store has announced the version
	AuthorAway         bool          // its author, or that of the synced version, is not connected
	Resolved           bool          // the synced version is from a backup, and their conflict has since been resolved
	Superseded         *merkle.Entry // the synced or the announced version, if two moves have met: see Notes.Superseded
	Yields             bool          // the synced version yields to any other: its lock was lost, or it is a newcomer's outdated copy
	FromJoiningNode    bool          // the synced version is a joining node's own, and no peer has been sent it
	Fits               bool          // the disk has all the synced metadata that it can store
	Ignored            bool          // an ignore rule matches it
	MayLack            bool          // the content need not be here until somebody reads it
	Unstorable         bool          // the synced version cannot be stored on this disk
	Refused            bool          // the disk cannot store this name now
	ContentSetAside    bool          // the content is already in folder.UnstorableDir
	StaleLink          bool          // the link made by an earlier attempt is no longer usable
	CopyKnown          bool          // the conflict copy's path has a synced version
	Replaced           bool          // a later version in the queue replaces the synced one
	ContentMovesTo     string        // the path that is about to get the content that it deletes, or ""
	Content            bool          // the plan needs no content that is not already in place
	DirReady           bool          // its directory exists on disk
	DirStaged          bool          // its directory is new, and is being assembled
	Vacant             bool          // the path never had an entry, and the version is small enough to be assembled
	SmallEnoughToStage bool          // it is a directory with few enough entries to be assembled

	GitUnread bool // its effect on a git repository depends on files there that are still to be read
	GitNeeds  bool // it deletes data of a git repository in which its sender has missed a change

	OldDatabase string // a file of the same database or repository, which is held or may yet be; or ""

	RulesNeeded bool // it deletes a rule file with its directory, which stays for the files that the rules ignore

	Merges   bool // this node takes locks, and both sends and receives
	Conflict Conflict
}

// Conflict has what a node needs to know before it asks for a lock to merge two texts.
type Conflict struct {
	Base    *merkle.Entry   // their common base; nil if it is unknown or missing, or this node made neither
	Binary  bool            // one of them is not text
	Authors MergeQueryState // whether their authors will merge them, if this node cannot
}

// A MergeQueryState is the state of the question whether another node merges two versions. The zero value says that
// none does.
type MergeQueryState struct {
	Due  bool          // some node is still to be asked
	Wait time.Duration // how much longer to wait for a node that has not answered
}

// A ConcurrentVersion is a peer's version that a local change has not seen, found once the change has its lock.
type ConcurrentVersion struct {
	Entry *merkle.Entry // nil: there is none
	Base  *merkle.Entry // their common base, or nil if unknown
	Loses bool          // without a merge, it would become the conflict copy
	Age   time.Duration // since the lock was acquired

	Fetching bool
	Fetched  bool
	Tries    int           // failed attempts to fetch its content
	Pause    time.Duration // until the next try
	Text     Text
}

// Text is the state of merging a change with its concurrent version.
type Text uint8

// The states of a merge.
const (
	TextUntried Text = iota
	TextMerging
	TextMerged  // into a new text
	TextAsFound // the change already contains all the concurrent version's changes
	TextClashes // the two touch the same lines, or are not text
	TextFailed  // a content was unavailable, or the result could not be written
)

// Destroys reports whether have deletes or rewrites the content of the synced version. Too many such changes at
// once are held, unless they only fill empty files.
func Destroys(synced *merkle.Entry, have *merkle.Attributes) bool {
	if !synced.Live() || synced.Kind == merkle.Dir {
		return false
	}
	return have == nil || have.Kind != synced.Kind || have.Content != synced.Content || have.Target != synced.Target
}

// Fills reports whether have is a file that replaces an empty one. That loses nothing, so it is no part of a burst.
func Fills(synced *merkle.Entry, have *merkle.Attributes) bool {
	return isEmptyFile(synced) && have != nil && have.Kind == merkle.File
}

// Unseen reports whether have was made without seeing the synced version, because that was not on disk. The two
// are then treated like concurrent versions of two nodes.
func Unseen(synced *merkle.Entry, onDisk merkle.Kind, have *merkle.Attributes) bool {
	if have == nil || !synced.Live() || onDisk != 0 {
		return false
	}
	return have.Kind != synced.Kind || Destroys(synced, have)
}

// IsLocalWork reports whether have, a change on a receive-only node, is content that no peer's version may displace to
// the history. What programs write by themselves, and can make again, is not.
func IsLocalWork(path string, synced *merkle.Entry, have *merkle.Attributes) bool {
	if have == nil || have.Kind == merkle.Dir || have.Kind == merkle.File && have.Size == 0 {
		return false
	}
	e := &merkle.Entry{Attributes: *have}
	isSynced := synced.Live() && merkle.SameContent(synced, e)
	return !isSynced && !IsByProduct(path, e) && !gitrepo.RoleOf(path).Replaceable()
}
