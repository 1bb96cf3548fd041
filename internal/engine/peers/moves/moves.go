// Package moves repeats a user's rename on the other nodes, whenever they hear of it.
//
// Entries alone show a rename as a deletion and a creation. A peer would download the files again, and its own edits
// would stay behind under the old name. So a move also leaves a note in the tree (reconcile.MoveNote), which is synced
// like any entry until all members have seen it. To follow a note is to repeat its rename on this node. The local
// changes that the rename takes along are carried, and are published again under their new names.
//
// A peer's note passes these states:
//
//	queued    It has arrived, but is not in the tree. Incoming versions at its two names wait (queue.go).
//	waiting   It waits for local changes at its names, for a program that has the source open, or for
//	          the directory that takes over its old name (successor.go).
//	decided   reconcile.Follow says to rename, to give way after a competing move, or to leave the two
//	          names to be merged entry by entry.
//	finished  It is in the tree, and its senders have their answers.
//
// A connected peer sends a Move message ahead of the note, which usually saves the wait (messages.go). A note is
// withdrawn if the user deletes the new name, or saves a file under the old one again (own.go).
//
// These invariants hold:
//
//   - A note is decided once, before it enters the tree. A note in the tree is never followed.
//   - Notes that share a name are decided in their order.
//   - Nodes converge whether or not they follow a note, because entries are merged in the same way in both cases.
//
// Only the replica's loop may use this package.
package moves

import (
	"log/slog"
	"slices"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A Host is what a Manager needs of its replica.
type Host interface {
	// PutNote puts a note into the tree.
	PutNote(n *reconcile.MoveNote)
	// Heard is called when a peer announces a rename that this node has not seen, whether it can be followed or not.
	Heard(n *reconcile.MoveNote)
	// KnowsFolder reports whether the first scan has found the changes that were made while the daemon was not running.
	KnowsFolder() bool
	// Delays reports whether the move should wait for other work at its names.
	Delays(m Move) bool
	// FetchSuccessor starts to fetch the versions that a peer has made at and below the old name of n after the move,
	// without applying them. It returns a path whose content has not arrived, or "". Versions that were announced after
	// the time by do not count.
	FetchSuccessor(n *reconcile.MoveNote, by time.Time) (missing string)
	// Postponed is called if the rename in a peer's Move message was not repeated completely at once. The moved files
	// may then arrive after later changes of that peer.
	Postponed(n *reconcile.MoveNote, from *session.Peer)
	// MakeParent queues the version of a directory that the target of a move needs, as if from had announced it.
	MakeParent(dir reconcile.NewPath, from *session.Peer)
	// Prepare makes the intents of some renames durable, with one flush.
	Prepare(notes []*reconcile.MoveNote) error
	// Rename repeats a peer's rename as plan says. It returns the changes that the rename has taken along, because its
	// author had not seen them, at their old names. prepared is true if Prepare has made its intent durable. The error
	// safefs.ErrInUse makes the note wait.
	Rename(m Move, plan reconcile.MovePlan, prepared bool, from *session.Peer) ([]reconcile.NewPath, error)
	// Publish audits and announces the versions at the given paths. The versions at the paths in stamped first get a
	// new stamp.
	Publish(plain, stamped []string)
	// Retire publishes, for each of the versions, a tombstone that has seen it. The paths are already deleted here.
	Retire(versions []reconcile.NewPath)
	// Drop discards the incoming live versions at and below name. The next comparison of the trees finds them again.
	Drop(name string)
	// Resume resumes the versions that wait for a path.
	Resume(path string)
}

// Config has the dependencies of a Manager.
type Config struct {
	Self     merkle.NodeID
	Notes    *reconcile.MoveNotes // an empty set, which the Manager fills with the notes in the tree
	Due      *reconcile.MoveNotes // an empty set, which the Manager fills with the queued notes
	Catalog  *catalog.Catalog
	Loop     *loop.Loop
	Sessions *session.Manager
	Barriers *barriers.Set
	Waits    *inuse.Waits
	Host     Host
	Log      *slog.Logger
}

// A Manager keeps the notes of one replica: it writes those of local moves, and follows those of peers.
type Manager struct {
	Config

	queue    map[string]*queued // the moves of Due, by the paths of their notes
	untried  []message
	unnoted  unnotedMoves
	complete completeMoves
	refilled map[string]bool     // the paths of the notes below whose old names the user has written in this turn
	carrying *reconcile.MoveNote // the move whose versions are entering the tree now, or nil
	// carried has this node's changes that a peer's rename has taken along, at their old names, until retireCarried
	// publishes their deletion there.
	carried []reconcile.NewPath

	unseen unseenRenames
}

// New returns a Manager without notes.
func New(c Config) *Manager {
	return &Manager{Config: c, queue: make(map[string]*queued), refilled: make(map[string]bool)}
}

// Load reads the notes in the tree.
func (k *Manager) Load() {
	tree := &k.Catalog.Tree
	*k.Notes, k.unseen = reconcile.MoveNotes{}, unseenRenames{}
	for path, e := range tree.All(reconcile.NotesDir) {
		if n := reconcile.ParseNote(path, e); n != nil {
			k.Notes.PutShared(tree, n)
		}
	}
}

// manyNotes is the number of notes from which it is worth rebuilding a set to free memory.
const manyNotes = 1024

// DropSeen forgets the notes that all members have seen according to horizon. The tree has dropped them too.
func (k *Manager) DropSeen(horizon merkle.Vector) {
	dropped := 0
	for n := range k.Notes.All() {
		if horizon.Covers(n.Entry.Version.Vector) {
			k.Notes.Remove(n.Path)
			k.complete.drop(n.By)
			k.unseen = unseenRenames{}
			dropped++
		}
	}
	if dropped > max(k.Notes.Len(), manyNotes) { // The set does not shrink by itself.
		k.Load()
	}
}

func (k *Manager) follower() reconcile.Follower {
	return reconcile.Follower{Self: k.Self, Tree: &k.Catalog.Tree, Notes: k.Notes, Seen: k.Catalog.Seen()}
}

// NewNote returns the note of a move that this node is about to make in the tree.
func (k *Manager) NewNote(from, to string, by reconcile.Author) *reconcile.MoveNote {
	return reconcile.NewNote(&k.Catalog.Tree, from, to, by, k.Catalog.Seen(), k.Catalog.Horizon())
}

// Concerns reports whether path is at or below the old or the new name of a note in the tree.
func (k *Manager) Concerns(path string) bool { return concerns(k.Notes, path) }

func concerns(notes *reconcile.MoveNotes, path string) bool {
	return len(slices.AppendSeq(slices.Collect(notes.FromAbove(path)), notes.ToAbove(path))) > 0
}

// Carry calls enter, which must put the versions of the move n into the tree. Meanwhile Entering knows that these
// versions belong to a move, and are no other action of the user.
func (k *Manager) Carry(n *reconcile.MoveNote, enter func(*reconcile.SubtreeMover)) {
	k.carrying = n
	enter(k.follower().Carrier(n))
	k.carrying = nil
}

// publishCarried publishes under their new names the changes that the rename n has taken along, because its author had
// not seen them. changes has them at their old names. This node's own changes get a new stamp, unless a peer has
// already moved them: see reconcile.SubtreeMover. byPeers covers the changes that a peer has moved.
func (k *Manager) publishCarried(n *reconcile.MoveNote, byPeers merkle.Vector, changes []reconcile.NewPath) {
	var plain, stamped []string
	for _, old := range changes {
		v, path := old.Entry.Version, n.NewName(old.Path)
		own := old.Entry.Live() && v.Author == k.Self
		if own {
			k.carried = append(k.carried, old)
		}
		if own && (byPeers.Of(k.Self) < v.Stamp || k.hasLaterStamp(path, v)) {
			stamped = append(stamped, path)
		} else {
			plain = append(plain, path)
		}
	}
	k.Host.Publish(plain, stamped)
}

// hasLaterStamp reports whether the entry at path has a later stamp of this node than v, a version of this node that a
// peer's rename has taken along to path. That happens after a rename back, where v meets this node's later tombstone.
// It then only seems that a peer has moved v already.
func (k *Manager) hasLaterStamp(path string, v merkle.Version) bool {
	return k.Catalog.Tree.Get(path).Version.Vector.Of(k.Self) > v.Stamp
}

// Recovered finishes a move that an earlier run made on disk, but did not record before it ended. changes are the
// changes that the move has taken along, at their old names, as Host.Rename returns them.
func (k *Manager) Recovered(n *reconcile.MoveNote, changes []reconcile.NewPath) {
	k.publishCarried(n, nil, changes)
	k.retireCarried()
}

// retireCarried publishes tombstones at the old names of this node's changes that a peer's rename has taken along, so
// that they disappear there on all nodes: see reconcile.SubtreeMover. It does so as early as it can, because a restart
// forgets the list. A change waits only while a queued note concerns its old name, since that note may move it back
// there.
func (k *Manager) retireCarried() {
	var due, later []reconcile.NewPath
	for _, old := range k.carried {
		switch {
		case k.Catalog.Tree.Get(old.Path).Live():
		case concerns(k.Due, old.Path), k.Due.HasTargetBelow(old.Path):
			later = append(later, old)
		default:
			due = append(due, old)
		}
	}
	if k.carried = later; len(due) > 0 {
		k.Host.Retire(due)
	}
}

// Add merges a note into the tree, and announces it to all peers except those in from, which have sent it.
func (k *Manager) Add(n *reconcile.MoveNote, from ...*session.Peer) {
	k.unnoted.Remove(n.Path)
	e := reconcile.Merge(n.Path, k.Catalog.Tree.Get(n.Path), n.Entry).Entry
	if e == nil || k.Catalog.Expired(e) {
		return
	}
	if e != n.Entry {
		merged := reconcile.ParseNote(n.Path, e)
		if merged == nil {
			merged = n
		}
		n, from = merged, nil
	}
	k.Host.PutNote(n)
	k.Notes.PutShared(&k.Catalog.Tree, n)
	k.unseen = unseenRenames{}
	k.Sessions.AnnounceNote(n, from)
	if n.By.Node == k.Self && len(from) == 0 {
		k.complete.add(n.By, k.Catalog.Seen())
	}
	k.keepCompeting(n.From)
}

// keepCompeting keeps the notes of competing moves of source from expiring before the latest of them. It gives each a
// version that the horizon covers only once it covers the latest note.
func (k *Manager) keepCompeting(source string) {
	competing := k.Notes.From(source)
	if len(competing) < 2 {
		return
	}
	latest := slices.MaxFunc(competing, reconcile.CompareNotes)
	for _, n := range competing {
		if n.By.Node != latest.By.Node && !latest.SeenBy(n.Entry) {
			k.Add(n.Awaiting(latest))
		}
	}
}

// Entering must be called before the version e of path enters the tree. If e shows that the local user has used the old
// name of a move again, or has deleted the new name, Entering updates the note of that move.
func (k *Manager) Entering(path string, e *merkle.Entry) {
	if k.Notes.Len() == 0 || !k.isBeingMade(e.Version) {
		return
	}
	for _, n := range Overtaken(k.Notes, &k.Catalog.Tree, path, e, k.carrying) {
		k.Add(n)
	}
	if k.carrying == nil && e.Live() {
		for n := range k.Notes.FromAbove(path) {
			k.refilled[n.Path] = true
		}
	}
}

// withdrawCopiedBack withdraws the notes of the directories that this node's user has copied back to their old names.
func (k *Manager) withdrawCopiedBack() {
	for path := range k.refilled {
		n := k.Notes.Get(path)
		if n == nil || n.Withdrawn() || !isReused(n) || !isCopiedBack(n, &k.Catalog.Tree) {
			continue
		}
		// The withdrawal needs a new stamp, because the note may already have the stamp of the copy.
		stamp, err := k.Catalog.Stamps.Next()
		if err != nil {
			return
		}
		k.Add(n.Withdraw(merkle.Version{Author: k.Self, Stamp: stamp}))
		k.Catalog.Stamped(reconcile.Author{Node: k.Self, Stamp: stamp})
	}
	clear(k.refilled)
}

// isBeingMade reports whether v belongs to the operation that this node is making now. During a move it compares with
// the move's stamp, because a move that is recovered after a crash does not have the latest one.
func (k *Manager) isBeingMade(v merkle.Version) bool {
	by := reconcile.Author{Node: k.Self, Stamp: k.Catalog.Stamps.Last()}
	if k.carrying != nil {
		by = k.carrying.By
	}
	return by.Node == k.Self && v.Author == k.Self && v.Stamp == by.Stamp
}
