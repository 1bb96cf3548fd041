package replica

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/blockserver"
	"resonate/replica/internal/core/peers/copies"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/peers/session"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/history"
	"resonate/replica/internal/inspect/report"
	"resonate/replica/internal/merge/inquiry"
	"resonate/replica/internal/mount/mountlock"
	"resonate/syncproto"
)

// This file connects packages session, blockserver and inquiry to the replica.

// A Link is an open session with another node: one control stream, and as many block streams as either side opens for
// its own fetching. *sshconn.Session is one; tests use pipes.
type Link = session.Link

// A ByeError is the reason that a peer gave when it left.
type ByeError = session.ByeError

// A ForgottenError reports that a node is no longer a member.
type ForgottenError = session.ForgottenError

// ErrPaused is why a paused node refuses a session.
var ErrPaused = session.ErrPaused

type peer = session.Peer

// Serve syncs the folder with the node at the other end of link until the session or ctx ends. It returns why the peer
// must be refused, or nil if the session simply ended.
func (r *Replica) Serve(ctx context.Context, link Link) error {
	var q delivery
	return r.sessions.Serve(ctx, link, func(ctx context.Context, p *peer, m syncproto.Message) error { return q.deliver(ctx, r, p, m) })
}

// Members returns the set of members. Only ChangeMembers may change it.
func (r *Replica) Members() *members.Set { return r.sessions.Members() }

// ChangeMembers runs change, which may change the set of members. It then saves the set, sends it to all peers, and
// ends the sessions with forgotten nodes.
func (r *Replica) ChangeMembers(ctx context.Context, change func(*members.Set) error) error {
	return r.sessions.ChangeMembers(ctx, change)
}

// Refuses returns an error if the node id, or this node, has been forgotten. Any goroutine may call it.
func (r *Replica) Refuses(id members.ID) error { return r.sessions.Refuses(merkle.NodeID(id)) }

// AwaitAlone returns when no session is open any more, or with the cause for which ctx has ended.
func (r *Replica) AwaitAlone(ctx context.Context) error {
	return r.loop.Await(ctx, func() bool { return len(r.peers) == 0 })
}

// initSessions makes the manager of sessions and the block server.
func (r *Replica) initSessions() {
	o, notes, due := r.o, new(reconcile.Notes), new(reconcile.Notes)
	r.sessions = session.New(session.Options{
		Context: r.ctx, Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Journal: r.audit, Receiver: r.transfers,
		Problems: r.problems, Host: sessionHost{r}, Work: sessionHost{r}, Log: r.log, OldLists: &r.oldLists,
		StoredBlocks: func(path string) (merkle.BlockList, error) { return r.index.Blocks(path) },
		SendOnly:     o.Mode == Send, ReceiveOnly: o.Mode == Receive, Witness: o.Witness, Lazy: o.Lazy,
		Site: o.Site, Version: o.Version, Met: o.Met, MembersChanged: o.MembersChanged, Notes: notes, DueNotes: due,
		Supplies: sessionHost{r}.supplies, Waiting: r.waiting,
	})
	r.notes = moves.New(moves.Config{
		Self: r.self, Notes: notes, Due: due, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions, Waits: r.waits,
		Host: movesHost{r}, Log: r.log,
	})
	r.audit.Moved = r.notes.Concerns
	r.peers, r.members, r.lazy = r.sessions.Peers(), r.sessions.SeenByMembers(), r.sessions.LazyMembers()
	r.copies = copies.New(r.self, r.catalog, r.loop, r.sessions, copiesHost{r})
	r.reporter = report.New(r.folder, r.catalog, r.sessions)
	r.inquiries = inquiry.New(r.self)
	r.blocks = blockserver.New(blockserver.Options{
		Context: r.ctx, Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions, OldLists: &r.oldLists,
		Host: blocksHost{r},
	})
}

// A sessionHost is a replica as package session needs it.
type sessionHost struct{ r *Replica }

func (h sessionHost) Changing() bool          { return h.r.busy(changing) }
func (h sessionHost) Unsettled() bool         { return h.r.busy(unsettled) }
func (h sessionHost) Returned()               { h.r.expected.Reconsider() }
func (h sessionHost) FlushRenames()           { h.r.flushRenames() }
func (h sessionHost) RetryIncoming()          { h.r.retryAll() }
func (h sessionHost) NotesAwaitChanges() bool { return h.r.notes.AwaitsChanges() }

func (h sessionHost) IsCopy(path string, e *merkle.Entry) bool {
	return h.r.contents.FindSmall(path, e) != ""
}

func (h sessionHost) DropSeen(horizon merkle.Vector) {
	h.r.bases.DropSeen(horizon)
	h.r.splits.Expiring(horizon)
	h.r.notes.DropSeen(horizon)
}

func (h sessionHost) MarkerWritten(err error) {
	if err == nil {
		h.r.problems.Clear(markerOwner, folder.MarkerPath)
		return
	}
	h.r.problems.Report(markerOwner, folder.MarkerPath, "cannot be written: "+err.Error(), remedyFor(err))
}

func (h sessionHost) supplies(path string, e *merkle.Entry) bool {
	lack := h.r.copies.Lack(path, e)
	return lack == syncproto.LackNone || lack == syncproto.LackName // the shelf has the content
}

func (h sessionHost) Paused() error { return h.r.pause.Refusal() }

func (h sessionHost) Joined(p, old *peer, hello *syncproto.Hello) {
	r := h.r
	r.noteShown(p)
	if old != nil {
		r.dropBatchesOf(old)
	}
	r.received.Expect(p.ID, nil)
	r.retryDeletes(func(string) bool { return true })
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			in.want.PeerJoined(p.ID)
		}
	}
	r.gitJoined(p, hello)
	r.inquiries.Joined(p.ID, r.querySender(p, hello))
}

func (h sessionHost) Parted(p *peer) {
	r := h.r
	r.noteShown(p)
	r.inquiries.Parted(p.ID)
	r.received.Expect(p.ID, nil)
	r.bases.SetKnownToPeers()
	r.dropBatchesOf(p)
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			in.acks = dropAcks(in.acks, p)
		}
		r.resume(path)
	}
}

func (h sessionHost) Closed(p *peer) {
	delete(h.r.openBatches, p)
	h.r.copies.Closed(p)
	h.r.notes.Closed(p)
	h.r.undeleter.Start()
	h.r.expected.Closed(p)
	for path := range h.r.paths.with(sought) {
		h.r.dropSeekers(path, func(seeker *peer) bool { return seeker == p })
	}
	h.r.fetcher.EndPrefetchFrom(p)
}

func (h sessionHost) Handle(p *peer, m syncproto.Message) error {
	r := h.r
	switch m := m.(type) {
	case *syncproto.Announcements:
		return r.handleAnnouncements(p, m)
	case *syncproto.Move:
		return r.handleMove(p, m)
	case *syncproto.RemoveAll:
		return r.handleRemoveAll(p, m, nil)
	case *syncproto.Notices:
		return r.expected.Handle(p, m)
	case *syncproto.Undelete:
		return r.undeleter.Handle(p, m)
	case *syncproto.Offer:
		return r.handleOffer(p, m)
	case *syncproto.Batch:
		return r.handleBatch(p, m)
	case *syncproto.MergeQuery:
		return r.handleMergeQuery(p, m)
	case *syncproto.CopyQuery, *syncproto.EntryQuery, *syncproto.CopyAnswer, *syncproto.Shortfall:
		return r.copies.Handle(p, m)
	case *syncproto.Barrier:
		r.handleBarrier(p, m)
	case *syncproto.Loan:
		r.permits.HandleLoan(p, m)
	case *syncproto.Total:
		r.received.Expect(p.ID, m)
	default:
		return fmt.Errorf("%T out of order", m)
	}
	return nil
}

func (h sessionHost) ServeStream(ctx context.Context, p *peer, stream io.ReadWriter) error {
	in := bufio.NewReaderSize(stream, 16) // longer reads bypass the buffer
	both := struct {
		io.Reader
		io.Writer
		syncproto.Line
	}{in, stream, p}
	if history.IsStream(in) {
		return h.r.restorer.Serve(ctx, both)
	}
	return syncproto.Serve(both, h.r.blocks.For(p))
}

func (h sessionHost) Reading() bool {
	r := h.r
	return r.o.Mode != Receive && r.filesUnread()+r.paths.count(changedHere) > 0 && r.busy(reconcile.Hashing|reconcile.Publishing)
}

func (h sessionHost) Unpublished() (c progress.Count) {
	r := h.r
	for path, h := range r.paths.hashings() {
		c = c.Plus(progress.OfFound(h.info, r.tree.Get(path)))
		known := h.dir != nil && !h.dir.begun && r.tree.Get(path) != nil // else the lookups would find nothing
		for _, f := range h.unread() {
			var synced *merkle.Entry
			if known {
				synced = r.tree.Get(f.path)
			}
			c = c.Plus(progress.OfFound(f.info, synced))
		}
	}
	for _, s := range r.paths.with(changedHere) {
		if !s.is(beingRead | onHold) {
			c = c.Plus(progress.OfChange(s.change.attrs))
		}
	}
	return c
}

// BurstPause returns, after many changes, a longer pause than a mount gathers files for, unless a caller waits.
func (h sessionHost) BurstPause(changes int) time.Duration {
	if changes > mountlock.RushFiles && h.r.waiters == 0 && !h.r.endsSoon() {
		return mountlock.RushPause * 3 / 2
	}
	return 0
}

func (h sessionHost) Withholds(path string, e *merkle.Entry) bool {
	s := h.r.at(path)
	return s.is(unansweredPut) && (e == nil || s.isPut(e)) || h.r.mountLocks.Withholds(path)
}

func (h sessionHost) Receiving(p *peer) bool {
	return h.r.notes.Receiving(p) || h.r.anyIncoming(func(in *incoming) bool { return slices.Contains(in.from, p) })
}

func (h sessionHost) Applying(p *peer) bool {
	return h.r.anyIncoming(func(in *incoming) bool { return in.underWay() && slices.Contains(in.from, p) })
}

func (h sessionHost) TakeDeleted(p *peer, path string, e *merkle.Entry) {
	h.r.enqueue(&incoming{path: path, theirs: e, forgottenBy: p})
}

func (h sessionHost) RootsEqual() {
	for id, p := range h.r.peers {
		if p.Root == h.r.tree.Root().State && !h.r.sessions.IsStore(id) { // a store shows the heads of several machines
			h.r.git.NoteEqual(id)
			h.r.checkpoints.NoteEqual(id)
		}
	}
	h.r.lineage.Delivered(h.r.catalog.Stamps.Last())
	if h.r.paths.count(inbound) == 0 {
		h.r.parts.DropSettled(time.Now())
		h.r.forgetResolved()
		h.r.forgetPrevious()
	}
}

func (h sessionHost) CaughtUp() {
	r := h.r
	r.retryDeletes(r.keepsOwnIn)
	if !r.lineage.Merged() && r.sessions.HasAllOfMembers() {
		r.lineage.Merge()
	}
	if r.lineage.Saved() != nil && r.reread.Len(reread.Boot) == 0 && !r.busy(scanning|unsent|arriving) && r.lineage.Settle(r.sessions.HasAllOfMembers(), r.catalog.Horizon()) {
		r.catalog.CommitLater()
	}
}

// A blocksHost is a replica as package blockserver needs it. Its method Search is in lazy_search.go.
type blocksHost struct{ r *Replica }

func (h blocksHost) MayUndo(path string) bool { return h.r.rollback.Covers(path) }

func (h blocksHost) MayOffer(path string, info beneath.Info) bool {
	r := h.r
	moved := r.renames.HasLeft(info.Inode)
	return !r.unclean && r.o.Mode != Receive && !moved && !r.tree.Get(path).Live() && len(r.at(path).incoming) == 0 &&
		!r.contents.HasSize(info.Size)
}

// writeBackTime is the time after which the kernel has written a change to disk without a flush.
const writeBackTime = time.Minute

func (h blocksHost) Locate(to *peer, path string, content merkle.Hash) (at string, has, evicts bool) {
	r := h.r
	if file, _ := r.waiting.Content(path, content); file != "" {
		return file, true, false
	}
	e := r.tree.Get(path)
	if has = e.Live() && e.Kind == merkle.File && e.Content == content; has {
		at, has = r.shelf.ContentAt(path, e)
		evicts = r.lazy[to.ID] && e.Version.Origin().Node == to.ID && r.flusher != nil &&
			time.Since(time.Unix(0, r.catalog.CurrentDisk(path).CTime)) < writeBackTime
	}
	if c := r.at(path).change; has && c != nil && c.destroysContent(e) {
		to.NoteMissed(path)
		has = false
	}
	if held := r.at(path).held; has && held.staysHeld() && held.destroysContent(e) {
		has = held.attrs != nil && held.attrs.Size > e.Size // it may only have been appended to
	}
	if e != nil && e.Content != content { // it may not know that, if the newer version came from itself
		r.sessions.Reannounce(to, path, false)
	}
	// No tombstone is left to withdraw an announcement. The root does that, but would wait for the acknowledgement.
	if e == nil && to.Owes() && to.Root == r.tree.Root().State {
		r.sessions.SendRoot(to)
	}
	if !has && e.Live() && e.Content == content {
		r.fetchFor(to, path)
	}
	if file := r.search.searched[content]; !has && file != "" {
		now := r.tree.Get(file)
		at, has = file, folder.IsOurs(file) || now.Live() && now.Content == content
	}
	return at, has, evicts
}

// maxBeforeQuery is the length of the queue to a peer above which merge queries and their answers are dropped. The
// asker would give up before they arrive.
const maxBeforeQuery = 1 << 16

// querySender returns the function that queues merge queries and answers for a peer; nil if it does not know them.
func (r *Replica) querySender(p *peer, h *syncproto.Hello) func(*syncproto.MergeQuery) {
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
		r.sessions.FlushHeld(p)
	}
}

// askAuthors asks the authors of two conflicting versions whether they merge them.
func (r *Replica) askAuthors(in *incoming, f *reconcile.Facts) {
	now := time.Now()
	if in.question == nil {
		r.log.Debug("cannot merge here: asking the nodes that changed the file", "path", in.path)
		in.question = r.inquiries.Begin(in.path, f.Place.Agreed, in.theirs, now)
	}
	r.inquiries.Ask(in.question)
	f.Place.Conflict.Authors = r.inquiries.State(in.question, now)
}

// handleMergeQuery handles a peer's query, or its answer to one.
func (r *Replica) handleMergeQuery(p *peer, m *syncproto.MergeQuery) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if !m.Done {
		r.inquiries.Asked(p.ID, m)
		return nil
	}
	for _, in := range r.at(m.Path).incoming {
		in.question.Answered(p.ID, m)
	}
	r.resume(m.Path)
	return nil
}

// mayResolve reports whether this node is about to resolve a conflict at a query's path, without waiting for a user.
func (r *Replica) mayResolve(m *syncproto.MergeQuery, now time.Time) bool {
	p := r.at(m.Path)
	switch in := p.first(); {
	case in == nil:
		return false
	case p.is(changedHere | beingRead):
		return !p.is(unsteady) && !r.permits.AwaitsHolder(m.Path) && r.lockAwaited(m.Path) != reconcile.ForCommand
	case in.underWay():
		return true
	case in.question != nil:
		return in.question.Delays(m) && r.inquiries.State(in.question, now).Wait > 0
	}
	waits := r.next(m.Path, now).For
	return waits == reconcile.ForMajority || waits == reconcile.ForMerge
}
