// Package moves makes a rename a rename on each node, whenever that hears of it.
//
// A move leaves a note in the tree (reconcile.MoveNote). A Manager writes the notes of this node's moves, and updates
// those that a user has overtaken. It queues the notes of peers, and carries each out once, before it enters the tree:
// reconcile.Follow decides, and the replica renames. Meanwhile the peers' versions of the two names wait.
//
// Everything here belongs to the replica's loop.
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
	// KnowsFolder reports whether the changes from before the start were found.
	KnowsFolder() bool
	// Delays reports whether work at the names of a note should end first.
	Delays(m Move) bool
	// FetchSuccessor starts to fetch the versions that a peer has made at and below the old name of n, without applying
	// them. It returns a path that has not arrived, or "". Only the versions count that were announced by a time.
	FetchSuccessor(n *reconcile.MoveNote, by time.Time) (missing string)
	// Postponed is called if a peer's message was not followed at once: its files may come behind later changes.
	Postponed(n *reconcile.MoveNote, from *session.Peer)
	// MakeParent has a peer's directory created.
	MakeParent(dir reconcile.NewPath, from *session.Peer)
	// Prepare makes the intents of some renames durable, with one flush.
	Prepare(notes []*reconcile.MoveNote) error
	// Rename carries out a plan, and returns the changes that have followed. safefs.ErrInUse makes the note wait.
	Rename(m Move, plan reconcile.MovePlan, prepared bool, from *session.Peer) ([]reconcile.NewPath, error)
	// Publish audits and announces the versions of some paths. Those of stamped first get a new stamp.
	Publish(plain, stamped []string)
	// Retire publishes tombstones that cover some versions, whose paths are deleted already.
	Retire(versions []reconcile.NewPath)
	// Drop leaves the versions that are on their way to a name, or below it, to the next comparison.
	Drop(name string)
	// Resume resumes the versions that wait for a path.
	Resume(path string)
}

// Config has the dependencies of a Manager.
type Config struct {
	Self     merkle.NodeID
	Notes    *reconcile.MoveNotes // for those in the tree; empty
	Due      *reconcile.MoveNotes // for those that are queued; empty
	Catalog  *catalog.Catalog
	Loop     *loop.Loop
	Sessions *session.Manager
	Barriers *barriers.Set
	Waits    *inuse.Waits
	Host     Host
	Log      *slog.Logger
}

// A Manager has the notes of one replica.
type Manager struct {
	Config

	queue    map[string]*queued // by the path of the note, as in Due
	untried  []message
	unnoted  unnotedMoves
	complete completeMoves
	refilled map[string]bool     // the notes below whose old names this node's user has written in this turn
	carrying *reconcile.MoveNote // whose versions are entering the tree
	carried  []reconcile.NewPath // this node's own changes that have followed, at their old names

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

// manyNotes is the number of notes whose memory is worth giving back.
const manyNotes = 1024

// DropSeen forgets the notes that the tree has dropped at a horizon.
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
	if dropped > max(k.Notes.Len(), manyNotes) { // the set does not shrink by itself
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

// Concerns reports whether a path is at or below a name of a move.
func (k *Manager) Concerns(path string) bool { return concerns(k.Notes, path) }

func concerns(notes *reconcile.MoveNotes, path string) bool {
	return len(slices.AppendSeq(slices.Collect(notes.FromAbove(path)), notes.ToAbove(path))) > 0
}

// Carry calls enter, which has to put the versions of a move into the tree.
func (k *Manager) Carry(n *reconcile.MoveNote, enter func(*reconcile.SubtreeMover)) {
	k.carrying = n
	enter(k.follower().Carrier(n))
	k.carrying = nil
}

// publishCarried publishes the changes that have followed a move, which are given at their old names. This node's own
// get a new stamp, unless a peer has carried them already: see reconcile.SubtreeMover.
// byPeers is up to where a peer has taken them to the new name.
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

// hasLaterStamp reports whether this node's carried version v has met a later tombstone of this node at its new name.
// That is so after a rename back. A peer has not carried v then, but only seems to have seen it.
func (k *Manager) hasLaterStamp(path string, v merkle.Version) bool {
	return k.Catalog.Tree.Get(path).Version.Vector.Of(k.Self) > v.Stamp
}

// Recovered finishes a move that an earlier run has followed on disk, and not logged. changes are as Host.Rename
// returns them.
func (k *Manager) Recovered(n *reconcile.MoveNote, changes []reconcile.NewPath) {
	k.publishCarried(n, nil, changes)
	k.retireCarried()
}

// retireCarried takes this node's carried changes from their old names on all nodes: see reconcile.SubtreeMover. A
// restart forgets them, so they wait only for the queued notes that concern those names: these may lead back there.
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

// Add merges a note into the tree, and announces it to all peers but those that it came from.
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

// keepCompeting keeps the earlier moves of a source from expiring before the latest.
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

// Entering is called before the version e of path enters the tree. If this node's user has used the old name of a move
// again, or has deleted the new one, it updates the note.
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
		stamp, err := k.Catalog.Stamps.Next() // that of the copy may be the note's already
		if err != nil {
			return
		}
		k.Add(n.Withdraw(merkle.Version{Author: k.Self, Stamp: stamp}))
		k.Catalog.Stamped(reconcile.Author{Node: k.Self, Stamp: stamp})
	}
	clear(k.refilled)
}

// isBeingMade reports whether v belongs to this node's current operation. A move that is recovered has an old stamp.
func (k *Manager) isBeingMade(v merkle.Version) bool {
	by := reconcile.Author{Node: k.Self, Stamp: k.Catalog.Stamps.Last()}
	if k.carrying != nil {
		by = k.carrying.By
	}
	return by.Node == k.Self && v.Author == k.Self && v.Stamp == by.Stamp
}
