// Package session runs a replica's sessions with other nodes: it tells them what has changed here, and finds out what
// they have that this node lacks. Applying their changes is the replica's job.
//
// A session begins with a handshake, in which both sides check that they share the folder (handshake.go). Then:
//
//   - Each change of the tree is queued for the peer, announced in order, and acknowledged when the peer has applied
//     or dropped it (announce.go). Small files, whole directories and moves have cheaper forms (sendbundle.go,
//     operation.go). A peer with a mount first gets notices of the changes that these overtake (notices.go). An edit
//     does not wait behind bulk work (flowcontrol.go). The notes of moves go first (movenotes.go).
//   - When nothing is left to send, each side sends the root hash of its tree (roots.go). If the roots differ, a node
//     walks the peer's tree and asks for the entries that differ (exchange.go). That repairs whatever was missed.
//   - Equal roots show that both nodes have seen the same changes. What every member has seen is the horizon, below
//     which tombstones are dropped (horizon.go).
//   - Both sides merge their sets of members (members.go).
//
// In a large cluster, most changes need not be forwarded (forward.go), and roots travel through one node (hub.go).
//
// Some peers get fewer announcements, or none: those in other sites (sites.go), send-only nodes (sendonly.go) and
// witnesses (members.go). Guests only receive (guests.go, asguest.go).
//
// All state belongs to the replica's loop. A session's own goroutines only read and write its streams (peer.go).
//
// Each of these rules has one place:
//
//   - Which releases are refused, and how long that is remembered: outdated.go.
//   - When a peer has a file during a first sync: confirm.go. Which peers supply a version: availability.go.
//   - Which contents are not sent unasked: overlap.go. How a large new directory is sent: sendmorebundles.go.
//   - Whether a peer is near: rtt.go. When it is absent, or makes progress: liveness.go. Its clock: clockskew.go.
package session

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/problems"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Host is what a Manager needs of its replica to run a session. The loop calls all methods except ServeStream.
type Host interface {
	// Paused returns an error that is ErrPaused while the node accepts no sessions, and otherwise nil.
	Paused() error
	// CheckRoom returns an error if the folder cannot have p as a further writer.
	CheckRoom(p *Peer) error
	// MemberArrival returns the arrival of a member that is admitted now.
	MemberArrival() members.JoinPoint
	// Joining is called before a session with a member or a guest begins. An error refuses it.
	Joining(p *Peer, h *syncproto.Hello) error
	// Joined is called when a session begins. old is the session with the same node that it replaces, or nil.
	Joined(p, old *Peer, h *syncproto.Hello)
	// Returned is called when a peer that had not answered for long sends a message.
	Returned()
	// Disconnected is called when a node has no session any more.
	Disconnected(p *Peer)
	// Closed is called when a session has ended, also one that was replaced.
	Closed(p *Peer)
	// Handle handles a message that the Manager does not handle itself. An error is a protocol violation.
	Handle(p *Peer, m syncproto.Message) error
	// ServeStream answers the requests on a block stream that the peer has opened, until the stream ends.
	ServeStream(ctx context.Context, p *Peer, stream io.ReadWriter) error
	// MarkerWritten reports the result of a write of the folder's marker.
	MarkerWritten(err error)
}

// Work is the replica's work in progress, as a Manager needs to know it. The loop calls all methods.
type Work interface {
	// Changing reports whether the tree or the disk is about to change without further input.
	Changing() bool
	// Unsettled is like Changing, but is also true while directories wait for a decision about their deletion.
	Unsettled() bool
	// Reading reports whether local changes are being read or published.
	Reading() bool
	// Unpublished counts the local changes that are not in the tree yet.
	Unpublished() progress.Count
	// Unannounced yields a notice for each change that p is about to be announced, once it is read, published or
	// applied here. Its Change is zero if it is not published yet.
	Unannounced(p *Peer) iter.Seq[syncproto.Notice]
	// BurstPause returns how long to wait for more after a number of changes, before the root is sent. It may be 0.
	BurstPause(changes int) time.Duration
	// Withholds reports whether the version e of path must not be announced yet. With nil, any version counts.
	Withholds(path string, e *merkle.Entry) bool
	// Sorting reports whether this node is joining, and does not know yet which of its files it may show.
	Sorting() bool
	// Hides reports whether the answers to comparisons must leave out a path. It is announced later.
	Hides(path string) bool
	// IsCopy reports whether another directory has the small file e under the same name.
	IsCopy(path string, e *merkle.Entry) bool
	// DatabaseDigest returns the field Database of the announcement of e.
	DatabaseDigest(path string, e *merkle.Entry) merkle.Hash
	// Receiving reports whether a version that p has announced is not applied yet.
	Receiving(p *Peer) bool
	// Applying reports whether such a version is being fetched or flushed.
	Applying(p *Peer) bool
	// NotesAwaitChanges reports whether the note of a move waits for local changes, which may wait for a barrier.
	NotesAwaitChanges() bool
	// FollowsNewFiles reports whether the synced version of a path is a deletion or a link that must not overtake new
	// files.
	FollowsNewFiles(path string) bool
	// FlushRenames makes this node's renames durable, because a peer is about to get their entries one by one.
	FlushRenames()
	// RetryIncoming retries the incoming versions at once, because p is a new source.
	RetryIncoming(p *Peer)
	// TakeDeleted deletes the version e of path, because p has deleted it and has dropped the tombstone.
	TakeDeleted(p *Peer, path string, e *merkle.Entry)
	// Comparing is called when a comparison with p's tree begins. It returns directories to compare name by name.
	Comparing(p *Peer) map[string]bool
	// Compared is called with each part of the result of a comparison with p's tree.
	Compared(p *Peer, found syncproto.Found)
	// RootsEqual is called when a peer has the same tree.
	RootsEqual()
	// CaughtUp is called when this node has everything that some peer has.
	CaughtUp()
	// DropSeen drops what is kept of earlier versions at or below a horizon.
	DropSeen(horizon merkle.Vector)
}

// ErrPaused is the reason why a paused node has no sessions.
var ErrPaused = errors.New("paused")

// A Deliver function passes a peer's message to Manager.Handle in the loop. It blocks, so that a peer cannot fill the
// memory. An error ends the session.
type Deliver func(ctx context.Context, p *Peer, m syncproto.Message) error

// Options are the surroundings and the settings of a Manager.
type Options struct {
	Context  context.Context // ends with the replica
	Folder   *folder.Folder
	Catalog  *catalog.Catalog
	Loop     *loop.Loop
	Journal  *auditlog.Writer
	Problems *problems.Set
	Receiver *transfer.Receiver
	Host     Host
	Work     Work
	Log      *slog.Logger

	// Supplies reports whether this node can serve e, the synced version of a file. If it is nil, it can serve all.
	Supplies func(path string, e *merkle.Entry) bool

	Waiting *postponed.Store // the versions that are announced in place of the synced ones

	Notes, DueNotes *reconcile.MoveNotes // of moves: those in the tree, and those that are still to be followed

	OldLists     *transfer.OldLists                          // the block lists of replaced versions
	StoredBlocks func(path string) (merkle.BlockList, error) // reads a block list from the index

	Metered func(Link) bool // see the replica's option

	// These are the replica's options.
	SendOnly, ReceiveOnly, Witness, Lazy, Guest bool
	Site, Version                               string
	Met                                         func(ctx context.Context, link Link)
	MembersChanged                              func()
}

// A Manager has all sessions of one replica. It belongs to the replica's loop, except where a method says otherwise.
type Manager struct {
	recent     RecentChanges
	Inline     InlineCache // the contents of small files that are about to be announced
	LastChange time.Time   // when the tree last changed, or a peer last asked for a part of it
	Outdated   OutdatedPeers

	o       Options
	folder  *folder.Folder
	catalog *catalog.Catalog
	tree    *merkle.Tree // the catalog's
	loop    *loop.Loop
	host    Host
	work    Work
	log     *slog.Logger
	self    merkle.NodeID
	boot    [16]byte // identifies this process in hellos
	started time.Time

	peers     map[merkle.NodeID]*Peer
	members   map[merkle.NodeID]merkle.Vector // what each member is known to have seen
	lazy      map[merkle.NodeID]bool          // the members that fetch files on demand
	met       map[merkle.NodeID]bool          // the nodes that have had a session in this run
	lastEqual map[merkle.NodeID]merkle.Hash   // the last root that each of them has had in common with this node
	adopting  map[*Peer]reconcile.FolderID    // the peers with which a folder ID is being synced; always the same one
	changes   int                             // of the tree, since the root was last sent
	mounted   bool                            // see WantNotices
	sites     siteState
	guests    guests
	membership

	audience   *syncproto.Audience // this node's; nil: it has never had many peers
	hub        merkle.NodeID       // zero: none
	serial     uint64              // of the last root that was sent with a hub
	serialRoot merkle.Hash         // that root

	unread    atomic.Bool  // this node is new, and has yet to read its folder
	receives  atomic.Bool  // see HasReceiver
	sentBytes atomic.Int64 // of blocks; any goroutine adds to it
	past      traffic      // of sessions that have ended

	expiresLater merkle.Component // see ExpireLater
}

// New returns a Manager without sessions. Call LoadMembers next.
func New(o Options) *Manager {
	s := &Manager{
		o: o, folder: o.Folder, catalog: o.Catalog, tree: &o.Catalog.Tree, loop: o.Loop, host: o.Host, work: o.Work, log: o.Log,
		self: o.Folder.Marker.Node, started: time.Now(),
		peers: make(map[merkle.NodeID]*Peer), members: make(map[merkle.NodeID]merkle.Vector), lazy: make(map[merkle.NodeID]bool),
		met: make(map[merkle.NodeID]bool), lastEqual: make(map[merkle.NodeID]merkle.Hash),
		adopting: make(map[*Peer]reconcile.FolderID),
	}
	s.guests = guests{s, make(map[merkle.NodeID]*Peer)}
	s.Outdated.s, s.Outdated.refusals = s, make(map[merkle.NodeID]string)
	rand.Read(s.boot[:])
	return s
}

// Peers returns the open sessions with members. The map stays up to date, and the caller must not change it.
func (s *Manager) Peers() map[merkle.NodeID]*Peer { return s.peers }

// HasMet reports whether a node has had a session in this run. Others are reached only through third nodes, or are off.
func (s *Manager) HasMet(id merkle.NodeID) bool { return s.met[id] }

// SeenByMembers returns what each other member is known to have seen. The map stays up to date. The caller fills it
// from the stored state at the start, and does not change it later.
func (s *Manager) SeenByMembers() map[merkle.NodeID]merkle.Vector { return s.members }

// LazyMembers returns which members fetch files on demand. The map stays up to date, and the caller must not change it.
func (s *Manager) LazyMembers() map[merkle.NodeID]bool { return s.lazy }

// NoteChange notes that the entry of path has changed in the tree.
func (s *Manager) NoteChange(path string) {
	s.LastChange = time.Now()
	s.changes++
	s.Inline.drop(path)
}

// CheckMembersAndClocks does the periodic work: it retries saving the members, and checks the peers' clocks.
func (s *Manager) CheckMembersAndClocks(now time.Time) {
	if s.unsaved {
		s.saveMembers()
	}
	for _, p := range s.peers {
		p.checkClock(s.log, now)
	}
}
