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
	// Paused returns an error that matches ErrPaused while the node accepts no sessions, and otherwise nil.
	Paused() error
	// CheckRoom returns an error if admitting p would give the folder too many writers.
	CheckRoom(p *Peer) error
	// MemberArrival returns the point in the folder's history at which a member that is admitted now joins.
	MemberArrival() members.JoinPoint
	// Joining is called before a session with a member or a guest begins. An error refuses it.
	Joining(p *Peer, h *syncproto.Hello) error
	// Joined is called when a session begins. old is the session with the same node that it replaces, or nil.
	Joined(p, old *Peer, h *syncproto.Hello)
	// Returned is called when a peer sends a message after it has owed an answer for SilentTime or longer.
	Returned()
	// Disconnected is called when a node has no session any more.
	Disconnected(p *Peer)
	// Closed is called when any session has ended, including one that a newer session has replaced.
	Closed(p *Peer)
	// Handle handles a message that the Manager does not handle itself. An error is a protocol violation.
	Handle(p *Peer, m syncproto.Message) error
	// ServeStream answers the requests on a block stream that the peer has opened, until the stream ends.
	ServeStream(ctx context.Context, p *Peer, stream io.ReadWriter) error
	// MarkerWritten reports the result of a write of the folder's marker.
	MarkerWritten(err error)
}

// Work lets a Manager ask about the replica's work in progress, and report what the peers have. The loop calls all
// methods.
type Work interface {
	// Changing reports whether the tree or the disk is about to change without further input.
	Changing() bool
	// Unsettled reports whether the tree or the disk is about to change without further input, or directories wait for
	// a decision about their deletion.
	Unsettled() bool
	// Reading reports whether local changes are being read or published.
	Reading() bool
	// Unpublished counts the local changes that are not in the tree yet.
	Unpublished() progress.Count
	// Unannounced yields a notice, which tells a peer's mount what to expect, for each change that will be announced to
	// p once this node has read, published or applied it. A notice's Change is zero if the change is not published yet.
	Unannounced(p *Peer) iter.Seq[syncproto.Notice]
	// BurstPause returns how long the tree must be quiet after the given number of changes, before the root is sent. It
	// may be 0.
	BurstPause(changes int) time.Duration
	// Withholds reports whether the version e of path must not be announced yet. If e is nil, it reports whether any
	// version of path is withheld.
	Withholds(path string, e *merkle.Entry) bool
	// Sorting reports whether this node is joining, and does not know yet which of its files it may show.
	Sorting() bool
	// Hides reports whether the answers to comparisons must leave out a path. It is announced later.
	Hides(path string) bool
	// IsCopy reports whether another directory has the small file e under the same name.
	IsCopy(path string, e *merkle.Entry) bool
	// DatabaseDigest returns, for the version e of a database's file, the hash by which a peer can tell that it has all
	// versions of the database and its journals: see syncproto.Announcement.Database.
	DatabaseDigest(path string, e *merkle.Entry) merkle.Hash
	// Receiving reports whether a version that p has announced is not applied yet.
	Receiving(p *Peer) bool
	// Applying reports whether a version that p has announced is being fetched or flushed.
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
	// DropSeen drops the data that the replica keeps about earlier versions at or below horizon, which all members have
	// seen.
	DropSeen(horizon merkle.Vector)
}

// ErrPaused is the reason why a paused node has no sessions.
var ErrPaused = errors.New("paused")

// A Deliver function passes a peer's message to Manager.Handle in the loop. It blocks, so that a peer cannot fill the
// memory. An error ends the session.
type Deliver func(ctx context.Context, p *Peer, m syncproto.Message) error

// Options has the dependencies and the settings of a Manager.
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

	Waiting *postponed.Store // versions that wait for an open file; announced instead of the synced ones

	Notes, DueNotes *reconcile.MoveNotes // the move notes in the tree, and those still to be followed

	OldLists     *transfer.OldLists                          // the block lists of replaced versions
	StoredBlocks func(path string) (merkle.BlockList, error) // reads a block list from the index

	Metered func(Link) bool // reports whether a link is metered; may be nil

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
	tree    *merkle.Tree // the catalog's tree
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
	lastEqual map[merkle.NodeID]merkle.Hash   // for each node, the last root that it had in common with this one
	adopting  map[*Peer]reconcile.FolderID    // the folder ID proposed in each running handshake; all are equal
	changes   int                             // changes of the tree since it was last quiet enough to send a root
	mounted   bool                            // this node has a mount: see WantNotices
	sites     siteState
	guests    guests
	membership

	// audience lists the nodes to which this node announces directly (forward.go). It is nil if this node has never had
	// more than smallMesh peers.
	audience *syncproto.Audience
	// hub is the node that collects this node's roots in a large cluster (hub.go). It may be this node, and is zero if
	// there is none.
	hub        merkle.NodeID
	serial     uint64      // counts the different roots that were sent while this node had a hub
	serialRoot merkle.Hash // the last of those roots

	unread    atomic.Bool  // this node is new, and has yet to read its folder
	receives  atomic.Bool  // see HasReceiver
	sentBytes atomic.Int64 // bytes written to the block streams that peers opened
	past      traffic      // the traffic of the sessions that have ended

	// expiresLater is an operation past which this run does not raise the horizon: see ExpireLater.
	expiresLater merkle.Component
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

// HasMet reports whether a node has had a session with this one in this run. A node that has not is either off, or
// reachable only through other nodes.
func (s *Manager) HasMet(id merkle.NodeID) bool { return s.met[id] }

// SeenByMembers returns what each other member is known to have seen. The map stays up to date. The caller fills it
// from the stored state at the start, and does not change it later.
func (s *Manager) SeenByMembers() map[merkle.NodeID]merkle.Vector { return s.members }

// LazyMembers returns which members fetch files on demand. The map stays up to date, and the caller must not change it.
func (s *Manager) LazyMembers() map[merkle.NodeID]bool { return s.lazy }

// NoteChange records that the entry of path has changed in the tree. It delays the next root, and drops the cached
// content of path.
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
