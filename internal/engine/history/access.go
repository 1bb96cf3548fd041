package history

import (
	"context"
	"slices"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/network/members"
	"resonate/merkle"
)

// A member gets no version that had ended before its machine came. The time in a version's name does not show that: a
// node that was away displaces a version late, and clocks differ. So the change that has ended it decides.

// A Requester is the member that a history is served to. The zero value gets all versions.
type Requester struct {
	Arrival members.JoinPoint
	IsOwn   func(merkle.NodeID) bool // reports whether a node is on its machine
	Self    merkle.NodeID            // the serving node
	// Others, if set, returns the other connected members, to which its question about old files may be passed on.
	Others func(context.Context) []Peer
}

// recordedWithin is how long before or after the displacement of a version the audit has the record of its end.
const recordedWithin = time.Minute

// cameBefore reports whether the asker was there when a state began.
func (a Requester) cameBefore(s state) bool {
	if s.change.stamp == 0 {
		return s.since.After(a.Arrival.Time)
	}
	change := merkle.Component{Node: s.change.node.Value(), Stamp: s.change.stamp}
	if change.Node.IsZero() {
		change.Node = a.Self
	}
	return a.IsOwn(change.Node) || !a.Arrival.Follows(change)
}

// mayHaveState reports whether a state has lasted until the asker came, or longer. The start of one that has come by a
// move proves nothing: a node that catches up moves outdated files too.
func (a Requester) mayHaveState(r *renames, at ref) bool {
	end, ended := r.next(at)
	isLater := at.i != beforeAudit && r.state(at).from == nil && a.cameBefore(r.state(at))
	return !ended || isLater || a.cameBefore(end)
}

// mayHave reports whether the asker may know of a version in this node's history.
func (a Requester) mayHave(p *replayedLog, v version) bool {
	if a.Arrival.IsZero() {
		return true
	}
	r := &renames{replayedLog: p}
	for v.Path != "" && len(p.of(v.Path)) == 0 { // it may have gone with a directory
		v.Path, _ = merkle.SplitPath(v.Path)
	}
	at := r.stateOfVersion(v)
	if end, ended := r.next(at); !ended || end.since.Sub(v.Time).Abs() > recordedWithin {
		return v.Time.After(a.Arrival.Time)
	}
	return a.mayHaveState(r, at)
}

// MaySearch reports whether the history is searched for a content that a peer wants for a path. It is if the path has
// had that content since the peer came.
func (r *Restorer) MaySearch(a Requester, path string, content merkle.Hash) bool {
	if a.Arrival.IsZero() {
		return true
	}
	p, err := readPast(r.Host, pathSetOf(path))
	if err != nil {
		return false
	}
	for i, s := range slices.Backward(p.of(path)) {
		if s.content == audit.ContentHash(content[:]) && a.mayHaveState(&renames{replayedLog: p}, ref{path, i}) {
			return true
		}
	}
	return false
}
