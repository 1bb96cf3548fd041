package replica

import (
	"resonate/internal/control"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/folder/index"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
)

// This file has the type of a held change, which lower parts need too. approvals.go explains holds.

// A heldChange is a change that needs approval, or is being undone.
type heldChange struct {
	*change
	hold.Hold
	// file is true if the change has deleted or rewritten a file. Directories do not count towards a burst.
	file bool
	// copied is true if keepLocalDatabase has saved this content as a conflict copy.
	copied bool
}

// note replaces the held change by a newer change of the same path, which stays held back for the same reason.
func (h *heldChange) note(c *change) {
	c.data = nil // it is not sent, and many changes may be held for long
	h.copied = h.copied && c.sameContentAs(h.change)
	h.change = c
}

// why returns why and since when the change is held back, or the zero Hold if h is nil. The following methods accept
// nil, too.
func (h *heldChange) why() hold.Hold {
	if h == nil {
		return hold.Hold{}
	}
	return h.Hold
}

// fact returns the state of the hold as package reconcile sees it.
func (h *heldChange) fact() reconcile.Held { return h.why().Fact() }

// ofBurst reports whether h is part of a burst, and needs approval.
func (h *heldChange) ofBurst() bool { return h.why().Is(hold.Burst) && !h.Reverting }

// ofCopy reports whether h is held because it may come from an old copy of the folder, such as a backup.
func (h *heldChange) ofCopy() bool { return h.why().Is(hold.OldCopy) }

// local reports whether a peer's version may replace h without approval, as on a receive-only node.
func (h *heldChange) local() bool { return h.why().Is(hold.Yields) }

// staysHeld reports whether a peer's version may replace h without approval, as on a receive-only node, and h is not
// being undone.
func (h *heldChange) staysHeld() bool { return h.fact() == reconcile.HeldLocal }

// awaitsPeer reports whether h is held until the tree is compared with a peer's, because the index is older than the
// folder.
func (h *heldChange) awaitsPeer() bool { return h.staysHeld() && h.Reason == index.HeldOldState }

// dropHold forgets that the change of a path is held back from publishing, here and in the index.
func (ld *ledger) dropHold(path string) {
	if ld.at(path).is(onHold | onHoldBefore) {
		ld.paths.setHeld(path, nil)
		ld.paths.setHeldBefore(path, hold.Hold{})
		ld.markChanged(path)
	}
}

// describe returns a held change as the user sees it.
func (ld *ledger) describe(h *heldChange) control.Held {
	effect := hold.Changed
	if h.attrs == nil {
		effect = hold.Deleted
	} else if !ld.tree.Get(h.path).Live() {
		effect = hold.Created
	}
	item := h.Describe(h.path, effect, ld.o.Mode == Receive)
	if ld.o.guest && h.local() && !h.Reverting {
		item.Cause, item.Remedy = "changed here, and "+members.ErrGuest.Error(), "copy elsewhere what you want to keep; undo it with: resonate held revert"
	}
	return item
}

// describeDue lists the published changes of a burst that are being undone, in the form of held changes.
func (ld *ledger) describeDue() (list []control.Held) {
	for path, c := range ld.sent.List.Due() {
		why, effect := hold.Hold{Reason: index.HeldBurst, Reverting: true, Since: c.At.UnixNano()}, hold.Changed
		if c.Deleted {
			effect = hold.Deleted
		}
		if !ld.at(path).is(onHold) {
			list = append(list, why.Describe(path, effect, false))
		}
	}
	return list
}

// holdsNew reports whether c replaces the synced version by another content or kind, which an undo would remove.
func (ld *ledger) holdsNew(c *change) bool {
	return triage.Replaces(ld.tree.Get(c.path), c.attrs)
}
