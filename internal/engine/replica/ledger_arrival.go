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

// MemberArrival returns the arrival of a member that is admitted now. Only the loop may call it, as in ChangeMembers.
//
// A node that is alone and has no history has no past to keep from anybody. So one that joins a folder restricts none
// of those that were there before it.
func (ld *ledger) MemberArrival() members.JoinPoint {
	anyVersion := func(control.HistoryVersion) error { return fs.ErrExist }
	if len(ld.Members().List()) == 1 && ld.history.Kept("", anyVersion) == nil {
		return members.JoinPoint{}
	}
	now := time.Now()
	return members.NewArrival(now, ld.catalog.StampsAfter(merkle.Stamp(now.UnixMicro())))
}

// MaxWriters is how many nodes a folder may ever have that can change it. Each that does stays in the vectors of what
// has been seen, which no node reads beyond 4,096 components. The rest is for members that admit nodes while apart.
const MaxWriters = 4000

// CheckRoom returns an error if the folder has had limit writers, unless id is one of them. Only the loop may call it,
// as in ChangeMembers.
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

// GuestArrival is MemberArrival for a guest.
func (ld *ledger) GuestArrival() members.JoinPoint {
	return members.NewArrival(time.Now(), ld.tree.LastDeletions())
}

// asker describes a member for package history. Any goroutine may call it.
func (ld *ledger) asker(p *peer) history.Requester {
	set, id := ld.Members(), members.ID(p.ID)
	arrival, admitted := set.Arrival(id)
	if !admitted {
		arrival = members.NewArrival(p.Since, nil)
	}
	isOwn := func(node merkle.NodeID) bool { return set.OnOneMachine(id, members.ID(node)) }
	return history.Requester{Arrival: arrival, IsOwn: isOwn, Self: ld.self}
}

// missedBefore returns the earliest change that may have ended the synced version mine, if this node is catching up and
// gets only the last one, theirs. Otherwise it returns zero.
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
