// Package hold defines what it means that a local change is held, which is to say not published. The table rules has
// the behaviour and the text of each reason. The index stores only the reason, so a hold means the same after a
// restart. Units extends a hold to the rest of a git repository or database.
//
// Package triage decides which changes are held. The part approvals of package replica approves and reverts them.
package hold

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
)

// A Hold says why a local change is not published. It is an index.Hold with the rules of its reason.
type Hold index.Hold

// New returns a hold that begins now.
func New(reason index.HoldReason, now time.Time) Hold {
	return Hold{Reason: reason, Since: now.UnixNano()}
}

// Began returns when the change was first held.
func (h Hold) Began() time.Time { return time.Unix(0, h.Since) }

// A Trait is what several reasons for holding a change have in common.
type Trait uint8

// The traits.
const (
	Burst     Trait = 1 << iota // the change counts towards a burst
	OldCopy                     // the file may come from a backup, so an edit of it has not seen the synced version
	Yields                      // a peer's version replaces the change, without waiting for the user
	Damage                      // the change is damage, not a user's work
	Refused                     // another node's lock forbids the change
	OtherDisk                   // a disk may have left or joined the file system
)

// A rule has the behaviour and the user's text for one reason to hold a change.
type rule struct {
	traits        Trait
	kind          string // control.Held.Kind; if empty, the Effect decides
	cause, remedy string
}

const (
	decide    = "resonate held approve, or resonate held revert"
	awaitPeer = "wait for a peer, or resonate held approve"
	oldCopy   = "the folder or its state seems to be restored from a backup, moved, or added again, so this may be an old version rather than your change"
	repaired  = "; the peers' version replaces it as soon as one is connected"
)

var rules = map[index.HoldReason]rule{
	index.HeldBurst:      {Burst, "", "many files were deleted or rewritten at once", decide},
	index.HeldUnselected: {Burst, "", "files were deleted in a directory that is not selected here", decide},
	index.HeldUnsent:     {0, "", "changed in an unselected directory, where the previous release sent no changes", decide},
	index.HeldResized: {
		Burst | OtherDisk, "", "files were missing when the file system had lost or gained over a tenth of its capacity, or its pool had changed: a disk may have dropped out",
		"bring the disk back; or resonate held revert to download the files, or resonate held approve if you have deleted them",
	},
	index.HeldWithoutEvidence: {
		Burst | OtherDisk, "", "files are missing or older, and the file system shows no sign that a program changed them: a disk may have been replaced, or have returned",
		"resonate held revert to download the files, or resonate held approve if you have made these changes",
	},
	index.HeldLocal: {
		Yields, "local", "changed here, and this node is receive-only",
		"resonate held revert, or to send such changes: resonate config set mode=both",
	},
	index.HeldLocalCopy: {Yields | OldCopy, "local", oldCopy, "resonate held revert"},
	index.HeldOldCopy:   {OldCopy, "old-copy", oldCopy, decide},
	index.HeldOldState: {
		Yields, "local", "this node's state is older than its folder: waiting to compare the file with a peer's", awaitPeer,
	},
	index.HeldGoneBack: {
		OldCopy, "old-copy", "several files have gone back to earlier versions, as if from a backup",
		"resonate held approve if you meant that, or else resonate held revert",
	},
	index.HeldOutdated: {
		OldCopy, "old-copy", "this machine has joined with files that the folder has since deleted, moved or replaced",
		"resonate held revert to move them to the history, or resonate held approve to bring them back",
	},
	index.HeldDamaged:      {Damage, "suspect", "the file is damaged, or a change of it was being undone when the daemon exited" + repaired, awaitPeer},
	index.HeldCrashRemnant: {Damage, "suspect", "the crash left this file empty or all zeros" + repaired, awaitPeer},
	index.HeldLocked:       {Refused, "locked", "being undone: ", "wait for a peer that has it"},
}

// Is reports whether the reason has one of the traits in t.
func (h Hold) Is(t Trait) bool { return rules[h.Reason].traits&t != 0 }

// NeedsUser reports whether the hold lasts until the user approves or reverts the change. Peers' versions of the path
// wait meanwhile.
func (h Hold) NeedsUser() bool { return h.Fact() == reconcile.HeldForApproval }

// IsReverted reports whether the change is being undone at the user's request, or as an outdated version.
func (h Hold) IsReverted() bool { return h.Reverting && !h.Is(Damage|Refused) }

// NeedsPath reports whether the change is being undone, and is no damage. "held approve" then skips it unless the user
// names its path.
func (h Hold) NeedsPath() bool { return h.Reverting && !h.Is(Damage) }

// Fact returns what reconcile has to know of the hold.
func (h Hold) Fact() reconcile.Held {
	switch {
	case h.Reason == 0:
		return reconcile.NotHeld
	case h.Reverting:
		return reconcile.Undoing
	case h.Is(Yields):
		return reconcile.HeldLocal
	}
	return reconcile.HeldForApproval
}

// Store writes the hold into an index record. It also sets Held, for readers that do not know the reasons.
func (h Hold) Store(rec *index.Record) {
	rec.Hold = index.Hold(h)
	rec.Held = h.Is(OldCopy) || h.Is(Burst) && !h.Reverting
}

// Stored returns the hold of a record. One whose reason is unknown needs approval, like a burst.
func Stored(rec index.Record) Hold {
	if _, known := rules[rec.Hold.Reason]; known {
		return Hold(rec.Hold)
	}
	if rec.Held {
		return Hold{Reason: index.HeldBurst}
	}
	return Hold{}
}
