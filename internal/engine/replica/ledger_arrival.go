package replica

import (
	"fmt"
	"io/fs"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/history"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/merkle"
)

// A new member must not get the old versions and deleted names from before it joined. So its admission records a join
// point, or arrival, and the history serves it only versions that ended after that point. This file computes the join
// points. It also limits how many nodes a folder can admit.

// MemberArrival returns the join point of a member that is admitted now: the history serves it no version that ended
// before that point. Only the loop may call it, as in ChangeMembers.
//
// A node that is alone and has an empty history has no past to hide, and returns the zero value, which hides nothing.
// So a node that joins a folder does not restrict the members that were there before it.
func (ld *ledger) MemberArrival() members.JoinPoint {
	anyVersion := func(control.HistoryVersion) error { return fs.ErrExist }
	if len(ld.Members().List()) == 1 && ld.history.Kept("", anyVersion) == nil {
		return members.JoinPoint{}
	}
	now := time.Now()
	return members.NewArrival(now, ld.catalog.StampsAfter(merkle.Stamp(now.UnixMicro())))
}

// MaxWriters is how many nodes that can change a folder it may ever have. Each writer stays in the vectors of seen
// stamps for ever, and no node decodes a vector with more than 4,096 components. The difference leaves room for members
// that admit nodes while they cannot reach each other.
const MaxWriters = 4000

// CheckRoom returns an error if admitting id would give the folder more than limit writers, past ones included. Only
// the loop may call it, as in ChangeMembers.
func (ld *ledger) CheckRoom(id members.ID, limit int) error {
	node := merkle.NodeID(id)
	if _, known := ld.members[node]; known || node != ld.self && ld.catalog.Seen().Of(node) > 0 {
		return nil
	}
	writers := ld.catalog.Seen()
	for _, seen := range ld.members {
		if seen.Of(node) > 0 {
			return nil
		}
		writers = writers.Join(seen)
	}
	count := len(writers)
	for member := range ld.members { // those that have changed nothing yet
		if writers.Of(member) == 0 {
			count++
		}
	}
	if count < limit {
		return nil
	}
	return fmt.Errorf("%d machines have changed this folder or may do so, and it can only admit guests in this way: "+
		"copy its files without %s to a new folder, and invite there", count, folder.StateDir)
}

// GuestArrival returns the join point of a guest that is admitted now: the history serves it no version that ended
// before that point.
func (ld *ledger) GuestArrival() members.JoinPoint {
	return members.NewArrival(time.Now(), ld.tree.LastDeletions())
}

// asker returns what package history needs to decide which old versions p may get. A peer without a recorded join point
// gets only those that ended after its session began. Any goroutine may call it.
func (ld *ledger) asker(p *peer) history.Requester {
	set, id := ld.Members(), members.ID(p.ID)
	arrival, admitted := set.Arrival(id)
	if !admitted {
		arrival = members.NewArrival(p.Since, nil)
	}
	isOwn := func(node merkle.NodeID) bool { return set.OnOneMachine(id, members.ID(node)) }
	return history.Requester{Arrival: arrival, IsOwn: isOwn, Self: ld.self}
}

// missedBefore is for the audit log. A node that catches up after time apart goes from the synced version mine straight
// to theirs, and never sees the versions in between. missedBefore returns the earliest change that may have replaced
// mine. It returns zero if this node is not catching up with the peer from, or mine is not live.
func (ld *ledger) missedBefore(mine, theirs *merkle.Entry, from *peer) (missed merkle.Component) {
	if from == nil || from.WasEqual || !mine.Live() {
		return missed
	}
	missed = merkle.Component{Node: theirs.Version.Author, Stamp: 1}
	for _, c := range theirs.Version.Vector {
		if c.Node != theirs.Version.Author && c.Stamp > mine.Version.Vector.Of(c.Node) {
			missed.Node = c.Node
		}
	}
	for _, c := range ld.catalog.Seen() { // mine was still current when this node last caught up
		if c.Node != ld.self {
			missed.Stamp = max(missed.Stamp, c.Stamp)
		}
	}
	missed.Stamp = min(missed.Stamp, theirs.Version.Vector.Of(missed.Node))
	return missed
}
