package replica

import (
	"os"
	"slices"

	"resonate/internal/engine/peers/barriers"
	"resonate/locking"
	"resonate/merkle"
)

// A put is a script's request to write a file under a lock. A node may be killed after it has announced a put, but
// before it has answered the script. It cannot undo the put after the restart, because a peer may have it. But if no
// peer has it, another put may have written the path since, and the first one must not come back as a conflict copy.
//
// So the restarted node withholds each unanswered put until a barrier has brought the peers' versions. If one of them
// was made under a later lock, it replaces the put, which goes to the history. Otherwise the put is announced.

// unansweredPuts is the state of recovering puts, the scripts' requests to write a file, that an earlier run carried
// out but did not answer.
type unansweredPuts struct {
	notes []string // the state files that record the puts
	// asked is the barrier that brings the peers' versions. It is nil until a peer has been asked.
	asked *barriers.Barrier
}

// isPut reports whether e is a version that the last run wrote at this path for a script, without answering the script.
func (p *pathState) isPut(e *merkle.Entry) bool {
	return p.put != nil && merkle.SameEntry(p.put, e)
}

// recoverPuts handles the files that the last run wrote for scripts without answering them. Each call takes one step:
// it asks the peers for their versions with a barrier, announces the files once the barrier has passed, or removes the
// state files that record them once none is left.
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

// announcePuts announces the files that the last run wrote for scripts without answering them, except for those that a
// version from a later lock is about to replace.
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
