package replica

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"resonate/internal/engine/history"
	"resonate/internal/engine/peers/joining"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
	"resonate/watcher"
)

// Package session runs the protocol with each peer: the handshake, announcements, acknowledgements and the comparison
// of trees. This file has the replica's API for sessions, and the callbacks through which that package hands over
// messages and asks about pending work. The interfaces session.Host and session.Work say when each callback is called.

// A Link is an open session with another node: one control stream, and as many block streams as either side opens for
// its own fetching. *sshconn.Session is one; tests use pipes.
type Link = session.Link

// A ByeError is the reason that a peer gave when it left.
type ByeError = session.ByeError

// An OutdatedError refuses a peer whose release is too old.
type OutdatedError = session.OutdatedError

// ErrPaused is why a paused node refuses a session.
var ErrPaused = session.ErrPaused

// Serve syncs the folder with the node at the other end of link until the session or ctx ends. It returns why the peer
// must be refused, or nil if the session simply ended.
func (r *Replica) Serve(ctx context.Context, link Link) error {
	var q delivery
	return r.sessions.Serve(ctx, link, func(ctx context.Context, p *peer, m syncproto.Message) error { return q.deliver(ctx, r.receiver, p, m) })
}

// ChangeMembers runs change, which may change the set of members. It then saves the set, sends it to all peers, and
// ends the sessions with forgotten nodes.
func (r *Replica) ChangeMembers(ctx context.Context, change func(*members.Set) error) error {
	return r.sessions.ChangeMembers(ctx, change)
}

// Refuses returns an error if the node id, or this node, has been forgotten. Any goroutine may call it.
func (r *Replica) Refuses(id members.ID) error { return r.sessions.Refuses(merkle.NodeID(id)) }

// AwaitAlone returns when no session is open any more, or with the cause for which ctx has ended.
func (r *Replica) AwaitAlone(ctx context.Context) error {
	return r.loop.Await(ctx, func() bool { return len(r.peers)+len(r.sessions.Guests()) == 0 })
}

// A sessionHost implements session.Host and session.Work for a replica.
type sessionHost struct{ r *Replica }

func (h sessionHost) Changing() bool          { return h.r.backlog.busy(changing) }
func (h sessionHost) Unsettled() bool         { return h.r.backlog.busy(unsettled) }
func (h sessionHost) Returned()               { h.r.closeToOpen.Reconsider() }
func (h sessionHost) FlushRenames()           { h.r.publisher.flushRenames() }
func (h sessionHost) RetryIncoming(p *peer)   { h.r.backlog.unavailable.retryWith(p) }
func (h sessionHost) NotesAwaitChanges() bool { return h.r.notes.AwaitsChanges() }

func (h sessionHost) FollowsNewFiles(path string) bool {
	kind := h.r.tree.Kind(path)
	return kind == merkle.Symlink || kind == merkle.Tombstone && !h.r.backlog.endsUse(path)
}

func (h sessionHost) IsCopy(path string, e *merkle.Entry) bool {
	return h.r.contents.FindSmall(path, e) != ""
}

func (h sessionHost) DropSeen(horizon merkle.Vector) {
	h.r.bases.DropSeen(horizon)
	h.r.splits.Expiring(horizon)
	h.r.notes.DropSeen(horizon)
}

// MarkerWritten reports or clears the problem of a marker that cannot be written.
func (h sessionHost) MarkerWritten(err error) {
	if err == nil {
		h.r.problems.Clear(markerOwner, folder.MarkerPath)
		// The folder may have taken over a peer's ID, and the ID decides whether .gitignore files count by default.
		if h.r.rules.SetGitDefault(h.r.folder.Marker.Folder.ID.HasGitDefault(), h.r.forRules) {
			h.r.rules.SaveKept()
			h.r.scanner.rulesChanged("")
		}
		return
	}
	h.r.problems.Report(markerOwner, folder.MarkerPath, "cannot be written: "+err.Error(), remedyFor(err))
}

// supplies reports whether this node can send the content of e, the version of path.
func (h sessionHost) supplies(path string, e *merkle.Entry) bool {
	lack := h.r.replication.Lack(path, e)
	// If only the name cannot be stored on this disk, the content is kept with the unstorable files.
	return lack == syncproto.LackNone || lack == syncproto.LackName
}

func (h sessionHost) Paused() error { return h.r.pause.Refusal() }

func (h sessionHost) MemberArrival() members.JoinPoint { return h.r.MemberArrival() }

// CheckRoom refuses p if it would exceed the limit of MaxWriters. Admitting a member checks that too, but some nodes
// connect without being admitted: clones, and the user's other daemons on this machine.
func (h sessionHost) CheckRoom(p *peer) error {
	if p.Guest || p.IsStore || h.r.o.guest || !h.r.withdrawer.hears(p) {
		return nil
	}
	return h.r.CheckRoom(members.ID(p.ID), MaxWriters)
}

// Joining is called before a session begins. If this node is new and p has an established folder, it begins to join
// that folder (package joining).
func (h sessionHost) Joining(p *peer, hello *syncproto.Hello) error {
	r, established := h.r, hello.Shared && len(hello.Members) > 1
	// A node that was only paired by an exchange of keys is new too. But it may be the one that invited p, so it joins
	// only if p has synced before.
	self, _ := r.Members().Member(members.ID(r.self))
	paired := established && len(hello.Members[0].Seen) > 0 && r.o.sendsFiles() && len(r.members) == 0 && self.Since.IsZero()
	if established && r.o.JoinsOnContact && !p.Guest && r.withdrawer.hears(p) && (paired || r.IsNewcomer()) {
		if err := r.newcomer.Begin(p.ID); err != nil {
			return err
		}
	}
	return r.withdrawer.beforeSession(p)
}

func (h sessionHost) loadMembers() error {
	err := h.r.sessions.LoadMembers()
	if err == nil {
		h.noteRole()
	}
	return err
}

func (h sessionHost) membersChanged() {
	if h.noteRole(); h.r.o.MembersChanged != nil {
		h.r.o.MembersChanged()
	}
}

// noteRole decides whether arriving files get the present time as their mtime. They do if this node's entry in the set
// of members is Disposable but not Ephemeral. Ephemeral nodes, such as the web servers of a fleet, must agree on the
// dates.
func (h sessionHost) noteRole() {
	self, _ := h.r.Members().Member(members.ID(h.r.self))
	h.r.folder.DatesArrivals.Store(self.Disposable && self.Ephemeral == 0)
}

// Joined is called when a session with p has begun. It tells the features that track peers, and retries the work that
// may have waited for one. old is the earlier session with the same node, or nil.
func (h sessionHost) Joined(p, old *peer, hello *syncproto.Hello) {
	r := h.r
	r.newcomer.Connected(p.ID)
	r.sent.Wake()
	if old != nil {
		r.receiver.dropBatchesOf(old)
	}
	r.received.Expect(p.ID, nil)
	r.applier.retryDeletes(func(string) bool { return true })
	r.replication.Joined()
	r.backlog.withheld.retryAll(p)
	r.gitJoined(p, hello)
	r.planner.inquiries.Joined(p.ID, r.receiver.querySender(p, hello))
}

// Disconnected drops the batches that only p has announced, and the acknowledgements owed to p. It resumes all incoming
// versions, so that those without another source are dropped or reported.
func (h sessionHost) Disconnected(p *peer) {
	r := h.r
	r.planner.inquiries.Parted(p.ID)
	r.received.Expect(p.ID, nil)
	r.bases.SetKnownToPeers()
	r.receiver.dropBatchesOf(p)
	for path, queue := range r.paths.queues() {
		for _, in := range queue {
			in.acks = dropAcks(in.acks, p)
		}
		r.resume(path)
	}
}

func (h sessionHost) Closed(p *peer) {
	delete(h.r.receiver.openBatches, p)
	h.r.replication.Closed(p)
	h.r.notes.Closed(p)
	h.r.undeleter.Start()
	h.r.closeToOpen.Closed(p)
	for path := range h.r.paths.with(sought) {
		h.r.paths.dropSeekers(path, func(seeker *peer) bool { return seeker == p })
	}
	h.r.backlog.fetcher.EndPrefetchFrom(p)
}

// Handle passes a message to the part or feature that it is for.
func (h sessionHost) Handle(p *peer, m syncproto.Message) error {
	r := h.r
	switch m := m.(type) {
	case *syncproto.Announcements:
		return r.receiver.handleAnnouncements(p, m)
	case *syncproto.Move:
		return r.receiver.handleMove(p, m)
	case *syncproto.RemoveAll:
		return r.receiver.handleRemoveAll(p, m, nil)
	case *syncproto.Notices:
		return r.closeToOpen.Handle(p, m)
	case *syncproto.Undelete:
		return r.undeleter.Handle(p, m)
	case *syncproto.Offer:
		return r.receiver.handleOffer(p, m)
	case *syncproto.Batch:
		return r.receiver.handleBatch(p, m)
	case *syncproto.MergeQuery:
		return r.receiver.handleMergeQuery(p, m)
	case *syncproto.CopyQuery, *syncproto.EntryQuery, *syncproto.CopyAnswer, *syncproto.Shortfall:
		return r.replication.Handle(p, m)
	case *syncproto.Barrier:
		r.handleBarrier(p, m)
	case *syncproto.Loan:
		r.publishLocks.HandleLoan(p, m)
	case *syncproto.Total:
		r.received.Expect(p.ID, m)
	default:
		return fmt.Errorf("%T out of order", m)
	}
	return nil
}

// ServeStream serves a stream that p has opened. Its first bytes show whether it asks for the history or for blocks.
func (h sessionHost) ServeStream(ctx context.Context, p *peer, stream io.ReadWriter) error {
	in := bufio.NewReaderSize(stream, 16) // longer reads bypass the buffer
	both := struct {
		io.Reader
		io.Writer
		syncproto.Line
	}{in, stream, p}
	if history.IsStream(in) {
		if p.Guest {
			return errors.New("a guest gets no history")
		}
		return h.r.restorer.Serve(ctx, both, newcomerHost(h).requester(p))
	}
	return syncproto.Serve(both, h.r.blocks.For(p))
}

func (h sessionHost) Reading() bool {
	r := h.r
	return r.o.Mode != Receive && r.scanner.filesUnread()+r.paths.count(changedHere) > 0 && r.backlog.busy(reconcile.Hashing|reconcile.Publishing)
}

// Unpublished counts the files and bytes that are being read or wait to be published, for the peers' progress display.
// Held changes are not counted.
func (h sessionHost) Unpublished() (c progress.Count) {
	r := h.r
	for path, h := range r.paths.hashings() {
		c = c.Plus(progress.OfFound(h.info, r.tree.Get(path)))
		// The synced entries are looked up only if the directory is in the tree. Otherwise there are none.
		known := h.dir != nil && !h.dir.begun && r.tree.Get(path) != nil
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

// BurstPause returns how long to wait before the tree's root hash is sent to peers, after a number of changes. While
// many files change, the watcher reports events once per RushPause, so a somewhat longer delay shows whether more
// changes follow. There is no delay after a few changes, or if a caller waits or the run is about to end.
func (h sessionHost) BurstPause(changes int) time.Duration {
	const many = 16
	if changes > many && h.r.waiters == 0 && !h.r.endsSoon() {
		return watcher.RushPause * 3 / 2
	}
	return 0
}

// Withholds reports whether a version must not be announced yet: because the last run wrote it for a script without
// answering, because of a lock of the mount, or because this node is still joining the folder. It is unrelated to the
// withheld contents of backlog_withheld.go.
func (h sessionHost) Withholds(path string, e *merkle.Entry) bool {
	s := h.r.at(path)
	return s.is(unansweredPut) && (e == nil || s.isPut(e)) || h.r.mountLocks.Withholds(path) || h.r.newcomer.Withholds(path)
}

func (h sessionHost) Sorting() bool { return h.r.newcomer.Sorting() }

func (h sessionHost) Hides(path string) bool {
	return h.r.withdrawer.hides() && h.r.newcomer.Yields(path)
}

func (h sessionHost) Comparing(p *peer) map[string]bool { return h.r.newcomer.Comparing(p.ID) }

// Receiving reports whether a version or a move from p is not applied yet. It is also true while this node hides
// entries from comparisons. A send-only peer gets no announcements, so it finds those entries only by comparing again
// when this node has caught up.
func (h sessionHost) Receiving(p *peer) bool {
	return h.r.withdrawer.hides() || h.r.notes.Receiving(p) || h.r.paths.anyIncoming(func(in *incoming) bool { return slices.Contains(in.from, p) })
}

func (h sessionHost) Applying(p *peer) bool {
	return h.r.paths.anyIncoming(func(in *incoming) bool { return in.inProgress() && slices.Contains(in.from, p) })
}

func (h sessionHost) TakeDeleted(p *peer, path string, e *merkle.Entry) {
	h.r.backlog.enqueue(&incoming{path: path, theirs: e, forgottenBy: p})
}

func (h sessionHost) Compared(p *peer, found syncproto.Found) {
	h.r.newcomer.Compared(joining.Peer{ID: p.ID, Seen: p.Seen}, found, !p.SkippedMoves())
}

// RootsEqual is called when a peer has the same tree. It tells the features that wait for that, and frees what was kept
// for incoming versions if none is left.
func (h sessionHost) RootsEqual() {
	for id, p := range h.r.peers {
		if p.Root == h.r.tree.Root().State && h.r.sessions.Compares(p) {
			h.r.newcomer.Equal(joining.Peer{ID: id, Seen: p.Seen})
		}
		// A store combines the snapshots of several machines, so its root says nothing about any one of them.
		if p.Root == h.r.tree.Root().State && !h.r.sessions.IsStore(id) {
			h.r.git.NoteEqual(id)
			h.r.checkpoints.NoteEqual(id)
		}
	}
	h.r.lostVersions.Delivered(h.r.catalog.Stamps.Last())
	h.r.backlog.unavailable.review()
	if h.r.paths.count(inbound) == 0 {
		h.r.backlog.parts.DropSettled(time.Now())
		h.r.backlog.forgetResolved()
		h.r.mountView.forgetPrevious()
	}
}

// CaughtUp is called when this node has everything that some peer has. It retries the deletions of directories that
// have waited for that, and advances the recovery from a power loss.
func (h sessionHost) CaughtUp() {
	r := h.r
	r.applier.retryDeletes(r.applier.keepsOwnIn)
	if !r.lostVersions.Merged() && r.sessions.HasAllOfMembers() {
		r.lostVersions.Merge()
	}
	if r.lostVersions.Saved() != nil && r.reread.Len(reread.Boot) == 0 && !r.backlog.busy(scanning|unsent|arriving) &&
		r.lostVersions.Settle(r.sessions.HasAllOfMembers(), r.catalog.Horizon()) {
		r.catalog.CommitLater()
	}
}

// Unannounced implements session.Work.
func (h sessionHost) Unannounced(p *peer) iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		for n := range h.r.unannounced(p) {
			hidden := h.r.withdrawer.hides() && (n.Change.Stamp == 0 || n.Change.Node == h.r.self)
			if !hidden && !h.r.dirWaitsForOthers(n.Path) && !yield(n) {
				return
			}
		}
	}
}

// DatabaseDigest returns the digest of the versions of the database to which path belongs (unitorder.Digest), or zero
// if it is no part of a database with a journal. It also returns zero while versions of that database are arriving,
// because those in the tree may not fit each other.
func (h sessionHost) DatabaseDigest(path string, e *merkle.Entry) merkle.Hash {
	u, role := appfiles.Of(path, func(database string) bool { return database != path || appfiles.IsDatabaseSize(e.Size) })
	if u.Kind != appfiles.SQLite || role == appfiles.Other {
		return merkle.Hash{}
	}
	known := func(path string) bool { return h.r.waiting.Newest(path) != nil }
	arrives := func(path string) bool { return h.r.at(path).is(inbound) || h.r.paths.carrier(path) != nil }
	settled := h.r.waiting.Has(path, e) || !slices.ContainsFunc(unitorder.FilesOf(u), arrives)
	if !slices.ContainsFunc(appfiles.Journals(u.Root), known) || !settled {
		return merkle.Hash{}
	}
	return unitorder.Digest(u, h.r.waiting.Newest)
}
