package hold

import (
	"cmp"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/pkg/appfiles"
)

// This file words a held change for "resonate held" and the web page. hold.go has the causes and remedies.

// An Effect is what a held change has done to its path.
type Effect uint8

// The effects.
const (
	Changed Effect = iota
	Deleted
	Created
)

// effects has, for each effect of a held change, its name in a burst, and what "held approve" and "held revert" do
// about it.
var effects = [...]struct{ kind, approve, revert string }{
	Changed: {
		"rewritten", "sends this version; the other machines keep theirs in their history",
		"takes the other machines' version; this one goes to the history",
	},
	Deleted: {"deleted", "deletes it on the other machines, which keep it in their history", "downloads it again"},
	Created: {"rewritten", "sends it to the other machines, which do not have it", "removes it here; it goes to the history"},
}

// Cause says why the change was held.
func (h Hold) Cause() string { return rules[h.Reason].cause + h.Detail }

// Describe returns the held change at path as the user sees it.
func (h Hold) Describe(path string, e Effect, receiveOnly bool) control.Held {
	r, effect := rules[h.Reason], effects[e]
	item := control.Held{
		Path: path, Kind: cmp.Or(r.kind, effect.kind), Since: h.Began(), Deleted: e == Deleted,
		Cause: h.Cause(), Remedy: r.remedy, Approve: effect.approve, Revert: effect.revert,
		Reverting: h.IsReverted(),
		Actions:   control.HeldActions{Approve: !receiveOnly && !h.NeedsPath(), Revert: !h.Reverting},
	}
	if u, _ := appfiles.InRepository(path); u.Kind == appfiles.Git && !h.Reverting {
		item.Approve = "sends all held files of the repository; the other machines' branches lose the commits that it lacks"
		item.Revert = "takes the other machines' state of the repository; the branches here lose the commits that were not sent"
	}
	if h.Reason == index.HeldBurst {
		item.Revert += "; it also undoes the part of the burst that was sent"
	}
	if h.IsReverted() {
		item.Cause, item.Remedy = "being reverted: waiting for a peer that has it", "wait for one"
	}
	if h.Reverting {
		item.Revert = "is under way: it " + item.Revert
	}
	switch {
	case receiveOnly:
		item.Approve = "is refused, because this machine sends no changes"
	case h.NeedsPath():
		item.Approve = "skips it, unless you name its path: then it " + item.Approve
	}
	return item
}
