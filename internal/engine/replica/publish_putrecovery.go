package replica

import (
	"os"
	"slices"

	"resonate/internal/engine/peers/barriers"
	"resonate/locking"
	"resonate/merkle"
)

// A node may be killed after it has announced a script's put, but before it has answered the script. It cannot undo
// that put, because a peer may have it. But if none has, another put may have taken the path, and the first must not
// return as a conflict copy. So the node announces it only after a barrier. If a peer has a version from a later lock
// that has not seen the put, the put goes to the history.

// unansweredPuts is the loop's state of the puts that an earlier run has left unanswered.
type unansweredPuts struct {
	notes []string          // the files that record them
	asked *barriers.Barrier // nil: no peer was asked yet
}

// isPut reports whether e is the unanswered put at a path.
func (p *pathState) isPut(e *merkle.Entry) bool {
	return p.put != nil && merkle.SameEntry(p.put, e)
}

// recoverPuts runs a barrier, and then announces the unanswered puts.
func (pb *publisher) recoverPuts() {
	switch {
	case pb.paths.count(unansweredPut) == 0:
		for _, note := range pb.puts.notes {
			_ = os.Remove(note)
		}
		pb.puts.notes = nil
	case len(pb.peers) == 0 || pb.puts.asked == nil:
		pb.puts.asked = pb.barriers.AskAll(locking.Scope{})
	case pb.puts.asked.Passed():
		pb.announcePuts()
	}
}

// announcePuts announces the unanswered puts, but for those that a version of a later lock is about to replace.
func (pb *publisher) announcePuts() {
	for _, path := range pb.paths.sorted(unansweredPut) {
		token := pb.at(path).put.Version.Token
		if slices.ContainsFunc(pb.at(path).incoming, func(in *incoming) bool { return in.theirs.Version.Token.Compare(token) > 0 }) {
			continue
		}
		pb.paths.setPut(path, nil)
		for p := range pb.sessions.Receivers() {
			p.Announce(path, true)
		}
	}
}
