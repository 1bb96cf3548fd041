package replica

import (
	"time"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// Only the authors of two conflicting versions may have their common base. So a node that cannot merge a conflict asks
// the authors whether they will, before it makes a conflict copy. Package mergequery has the rules, and this file
// connects it to the sessions and the incoming versions.

// maxBeforeQuery is the length of a peer's send queue from which the questions whether a node will merge a conflict,
// and their answers, are dropped. The node that asks would time out before they arrived.
const maxBeforeQuery = 1 << 16

// querySender returns the function that sends p the questions whether it will merge a conflict, and the answers to its
// own. It returns nil if p's hello shows that it does not support them.
func (rc *receiver) querySender(p *peer, h *syncproto.Hello) func(*syncproto.MergeQuery) {
	if !h.MergeQueries {
		return nil
	}
	return func(m *syncproto.MergeQuery) {
		if p.Queued() >= maxBeforeQuery {
			return
		}
		// A query needs this node's version, which the peer of a new session may not have asked for yet.
		if !m.Done {
			p.Announce(m.Path, true)
		}
		p.QueueMessage(m)
		rc.sessions.FlushHeld(p)
	}
}

// askAuthors asks the authors of the incoming and the synced version whether they will merge the two. It stores the
// state of that question in f.
func (rc *receiver) askAuthors(in *incoming, f *reconcile.Facts) {
	now := time.Now()
	if in.question == nil {
		rc.log.Debug("cannot merge here: asking the nodes that changed the file", "path", in.path)
		in.question = rc.planner.inquiries.Begin(in.path, f.LocalState.Synced, in.theirs, now)
	}
	rc.planner.inquiries.Ask(in.question)
	f.LocalState.Conflict.Authors = rc.planner.inquiries.State(in.question, now)
}

// handleMergeQuery handles a peer's question whether this node will merge a conflict, or the peer's answer to that
// question.
func (rc *receiver) handleMergeQuery(p *peer, m *syncproto.MergeQuery) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if !m.Done {
		rc.planner.inquiries.Asked(p.ID, m)
		return nil
	}
	for _, in := range rc.at(m.Path).incoming {
		in.question.Answered(p.ID, m)
	}
	rc.resume(m.Path)
	return nil
}

// mayResolve reports whether this node is about to resolve a conflict at the path of the query m, without waiting for a
// user. The answer to the query is delayed while that is so.
func (rc *receiver) mayResolve(m *syncproto.MergeQuery, now time.Time) bool {
	p := rc.at(m.Path)
	switch in := p.first(); {
	case in == nil:
		return false
	case p.is(changedHere | beingRead):
		return !p.is(unsteady) && !rc.publishLocks.AwaitsHolder(m.Path) && rc.backlog.lockAwaited(m.Path) != reconcile.ForCommand
	case in.inProgress():
		return true
	case in.question != nil:
		return in.question.Delays(m) && rc.planner.inquiries.State(in.question, now).Wait > 0
	}
	waits := rc.planner.next(m.Path, now).For
	return waits == reconcile.ForMajority || waits == reconcile.ForMerge
}
