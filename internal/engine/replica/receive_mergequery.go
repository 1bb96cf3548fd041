package replica

import (
	"time"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// This file connects package mergequery to the incoming versions: a node that cannot merge a conflict asks its authors.

// maxBeforeQuery is the length of the queue to a peer above which merge queries and their answers are dropped. The
// asker would give up before they arrive.
const maxBeforeQuery = 1 << 16

// querySender returns the function that queues merge queries and answers for a peer; nil for one that answers none.
func (rc *receiver) querySender(p *peer, h *syncproto.Hello) func(*syncproto.MergeQuery) {
	if !h.MergeQueries {
		return nil
	}
	return func(m *syncproto.MergeQuery) {
		if p.Queued() >= maxBeforeQuery {
			return
		}
		if !m.Done { // in a new session the peer may not have asked for this node's version yet
			p.Announce(m.Path, true)
		}
		p.QueueMessage(m)
		rc.sessions.FlushHeld(p)
	}
}

// askAuthors asks the authors of two conflicting versions whether they merge them.
func (rc *receiver) askAuthors(in *incoming, f *reconcile.Facts) {
	now := time.Now()
	if in.question == nil {
		rc.log.Debug("cannot merge here: asking the nodes that changed the file", "path", in.path)
		in.question = rc.planner.inquiries.Begin(in.path, f.LocalState.Synced, in.theirs, now)
	}
	rc.planner.inquiries.Ask(in.question)
	f.LocalState.Conflict.Authors = rc.planner.inquiries.State(in.question, now)
}

// handleMergeQuery handles a peer's query, or its answer to one.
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

// mayResolve reports whether this node is about to resolve a conflict at a query's path, without waiting for a user.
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
