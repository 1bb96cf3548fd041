// Package selection keeps only the directories on this machine that the user has selected.
//
// The choice itself is in internal/folder/selection.go, and what it means in catalog/unselected.go. This package frees
// the space of unselected directories (free.go, remove.go), and makes the choice follow renames (follow.go, moves.go).
//
// Three rules keep that from losing data:
//
//   - A file is removed only if it is its synced version, and a peer has said that it stores that. A node never says so
//     of what it has unselected, and it asks only after saving its own choice. So of two nodes that unselect a
//     directory at once, at most one gets such an answer. An answer is void once the choice has changed.
//   - The log says that a path is absent before that leaves the disk. So its absence is never taken for a deletion,
//     whenever the node crashes, and whatever is selected afterwards.
//   - Files that are not here are renamed only while a peer has the same tree, stores them all, and would store them
//     under the new name. It then renames them too. It would otherwise delete the old names, and not get the new ones.
package selection

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/timers"
)

// A Host is what a Manager needs of its replica. The loop calls it, except where a method says otherwise.
type Host interface {
	// RulesChanged applies a changed selection at and below dir.
	RulesChanged(dir string)
	// AwaitFound returns when the loop knows of all changes that were made in the folder so far. A worker calls it.
	AwaitFound(ctx context.Context) error
	// Unsent reports whether a local change at or below dir is being read, is held, or is not published yet.
	Unsent(dir string) bool
	// Reading reports whether a file at or below dirs is being read.
	Reading(dirs []string) bool
	// Busy reports whether a change of a path is on its way in or out.
	Busy(path string) bool
	// Flush makes the log of intents durable.
	Flush() error
	// Evict removes synced files from the disk, unless they have changed or are in use, or may refuses them.
	Evict(paths []string, may func(path string) bool)
	// Removed notes that a link or directory was removed from the disk.
	Removed(path string)
	// LockMove takes the locks for the rename of a directory. A worker calls it, and release.
	LockMove(ctx context.Context, from, to string) (release func(), err error)
	// MoveUnstored publishes the rename of a directory that is not on this disk, and reports whether it could.
	MoveUnstored(from, to string) bool
	// DeleteUnstored publishes the deletion of an empty directory that is not on this disk.
	DeleteUnstored(dir string)
}

// Config has the dependencies of a Manager.
type Config struct {
	SendOnly    bool // the node could not download a freed file again
	Folder      *folder.Folder
	Catalog     *catalog.Catalog
	Loop        *loop.Loop
	Sessions    *session.Manager
	Replication *replication.Tracker
	Temps       *tempfiles.Manager
	Placer      func() *placer.Placer
	Host        Host
	Log         *slog.Logger
}

// A Manager belongs to a replica's loop, except where a method says otherwise.
type Manager struct {
	Config
	rules *folder.Rules
	root  *safefs.Root
	tree  *merkle.Tree

	generation int                   // counts the changes of the choice
	cancel     context.CancelFunc    // ends the running round; nil: none runs
	due        time.Time             // of the next round; zero: nothing is left to do
	rest       timers.Backoff        // the pause after the last round
	peers      []*session.Peer       // the keepers when it began
	remaining  map[string]keepReason // what it has left, by directory

	renameState
}

// The pause between rounds that leave something to do begins with firstRest, and doubles.
const (
	firstRest = 100 * time.Millisecond
	busyRest  = 2 * time.Second  // up to here, a peer may just be receiving the last changes
	soonRest  = time.Minute      // the most while a directory waits for a peer to catch up
	lastRest  = 10 * time.Minute // the most otherwise
)

// New returns the Manager of a replica.
func New(c Config) *Manager {
	return &Manager{Config: c, rules: c.Folder.Rules, root: c.Folder.Root, tree: &c.Catalog.Tree}
}

// Load reads the saved state, and schedules the work that an earlier run has left.
func (k *Manager) Load() error {
	err := k.loadMoves()
	if !k.rules.Selection().IsZero() || len(k.moves) > 0 || len(k.rules.LeftUnsent()) > 0 {
		k.due = time.Now()
	}
	return err
}

// Select changes the choice as the user asks.
func (k *Manager) Select(change control.SelectionChange) error {
	if k.SendOnly && len(change.Remove) > 0 {
		return fmt.Errorf("the folder is send-only, so it could not download a directory again; change its mode first: %w", control.ErrBadArgument)
	}
	for _, dir := range slices.Concat(change.Remove, change.Add) {
		if err := k.checkDir(dir); err != nil {
			return err
		}
	}
	changed, err := k.rules.Select(change)
	if err == nil {
		k.followed = nil // the user has the last word
		k.choiceChanged(changed, "")
	}
	return err
}

// checkDir refuses a name that is probably mistyped: with "only this", it would free everything.
func (k *Manager) checkDir(dir string) error {
	if err := catalog.CheckPath(dir); err != nil || dir == "" {
		return err
	}
	e, onDisk := k.tree.Get(dir), k.Folder.DiskAt(dir).Kind
	switch {
	case e.IsDir() || k.tree.HasLive(dir) || onDisk == merkle.Dir:
		return nil
	case e.Live() || onDisk != 0:
		return fmt.Errorf("%s is not a directory; to leave out a file, ignore it: %w", dir, control.ErrBadArgument)
	case !k.tree.HasLive("") || k.rules.Selection().Names(dir):
		return nil
	}
	return fmt.Errorf("directory %s: %w", dir, control.ErrNotFound)
}

// choiceChanged voids the running round, and schedules another. rule says whether the selection has changed in dir.
func (k *Manager) choiceChanged(rule bool, dir string) {
	if k.generation++; k.cancel != nil {
		k.cancel()
	}
	if rule {
		k.Host.RulesChanged(dir)
	}
	k.restart()
}

// restart schedules a round at once.
func (k *Manager) restart() {
	k.due, k.rest = time.Now(), timers.Backoff{}
	k.Loop.WakeIn(0)
}

// NoteMissing notes that a path is not on the disk.
func (k *Manager) NoteMissing(path string) {
	if _, remains := k.remaining[path]; remains {
		k.restart()
	}
}

// StartWhenDue starts a round when one is due, and ends the renames of peers.
func (k *Manager) StartWhenDue(now time.Time) {
	k.endFollowed(now)
	if k.due.IsZero() || k.cancel != nil || !k.Catalog.Scanned() {
		return
	}
	if peers := k.Replication.Keepers(); !slices.Equal(peers, k.peers) {
		k.peers = peers
		k.restart()
	}
	if wait := k.due.Sub(now); wait > 0 {
		k.Loop.WakeIn(wait)
		return
	}
	ctx, cancel := context.WithCancel(k.Loop.Context())
	k.cancel, k.due = cancel, time.Time{}
	r := &round{Manager: k, ctx: ctx, generation: k.generation, peers: k.peers}
	k.Loop.Go(func() {
		defer cancel()
		err := r.run()
		k.Loop.Post(func() { k.roundEnded(r, err) })
	})
}

// roundEnded reports what a round has left, and schedules the next one.
func (k *Manager) roundEnded(r *round, err error) {
	if k.cancel = nil; r.generation != k.generation {
		return // another is due
	}
	if r.progress && err == nil {
		k.restart()
		return
	}
	left, most := r.result(err), lastRest
	if slices.ContainsFunc(r.dirs, func(d *directory) bool { return !d.done && !d.covered }) {
		most = soonRest
	}
	if len(k.moves) > 0 || err != nil {
		most = soonRest
	} else if len(left) == 0 {
		most = 0
	}
	if k.remaining = left; most > 0 && k.due.IsZero() {
		k.due = time.Now().Add(k.rest.Next(firstRest, most))
	}
}

// keptCause says why a directory that is not being freed is on the disk.
const keptCause = "it holds ignored files, or what was put there on this machine"

// Describe returns the choice, and lists the directories in dir.
func (k *Manager) Describe(dir string) control.Selection {
	out, sel := k.rules.DescribeSelection(), k.rules.Selection()
	freeing := k.rules.Freeing()
	for _, path := range k.rules.Remaining() {
		if !slices.Contains(freeing, path) {
			out.Remaining = append(out.Remaining, control.RemainingDir{Path: path, Cause: keptCause})
		}
	}
	for _, path := range freeing {
		if !k.isOnDisk(path) {
			continue
		}
		left, examined := k.remaining[path]
		busy := !examined || k.rest.Last() == 0 || left.awaitsPeer && len(k.peers) > 0 && k.rest.Last() < busyRest
		if busy {
			left.cause = "its space is being freed"
		}
		out.Remaining = append(out.Remaining, control.RemainingDir{Path: path, Busy: busy, Cause: left.cause})
	}
	for path := range k.subdirs(dir) {
		if k.rules.Ignored(path, true) {
			continue
		}
		sum := k.tree.Below(path)
		out.Dirs = append(out.Dirs, control.DirChoice{
			Path: path, State: stateOf(sel, path), Files: sum.Files, Bytes: sum.Bytes, HasDirs: sum.Dirs > 0,
		})
	}
	slices.SortFunc(out.Dirs, func(a, b control.DirChoice) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// subdirs yields the directories that the tree has in dir, with or without an entry of their own.
func (k *Manager) subdirs(dir string) func(func(string) bool) {
	return func(yield func(string) bool) {
		for name := range k.tree.Names(dir) {
			if path := merkle.Join(dir, name); k.isDir(path) && !yield(path) {
				return
			}
		}
	}
}

func (k *Manager) isDir(path string) bool { return k.tree.Get(path).IsDir() || k.tree.HasLive(path) }

func stateOf(sel ignore.Selection, dir string) string {
	switch {
	case sel.Mixed(dir):
		return control.DirPartly
	case sel.On(dir):
		return control.DirSelected
	}
	return control.DirUnselected
}
