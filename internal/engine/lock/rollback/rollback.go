// Package rollback undoes, as a whole, the changes of a command that ran under a lock.
//
// Before the command begins, all files in the lock's scope are copied (snapshot.go). While it runs, the replica holds
// back its changes, and the peers' changes in that scope. Unless Keep is called, the command is undone when it has
// ended (restore.go): changed files go to the history, and the copies take their place. These are ordinary changes in
// the folder, and once they are scanned nothing is left to publish. If the node stops half-way, its next run finishes
// the undo.
package rollback

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"path"
	"sync/atomic"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/timers"
)

// A Host is what an Undoer needs of its replica. All methods but Rescan are called on the loop.
type Host interface {
	// Fetching reports whether a peer's file is about to arrive in s.
	Fetching(s locking.Scope) bool
	// Ignores reports whether the file at path is ignored.
	Ignores(path string) bool
	// Rescan returns when the replica has seen the current state of all files in s.
	Rescan(s locking.Scope) error
	// Resume lets the peers' versions that wait in s go on.
	Resume(s locking.Scope)
	// DropBatch stops holding back the changes made under a lock.
	DropBatch(id locking.RequestID)
	// Swap moves temp to path, and the old file there to the history. If that fails, temp goes to the history.
	Swap(temp, path string) error
	// InWritable runs do while the directory of path is writable.
	InWritable(path string, do func() error) error
}

// An Undoer keeps the commands of one folder that may have to be undone. Methods that take a context wait for the
// replica's loop. The others must be called on that loop.
type Undoer struct {
	folder  *folder.Folder
	root    *safefs.Root
	catalog *catalog.Catalog
	tick    time.Duration // the resolution of the file system's clock
	loop    *loop.Loop
	ctx     context.Context // the loop's
	host    Host
	placer  placer.Direct
	log     *slog.Logger

	commands map[locking.RequestID]*command // by their locks
	any      atomic.Bool                    // commands is not empty
}

// New returns the Undoer of a folder, whose file times have the resolution tick. Call Load next.
func New(f *folder.Folder, cat *catalog.Catalog, tick time.Duration, l *loop.Loop, t *tempfiles.Manager, host Host, log *slog.Logger) *Undoer {
	return &Undoer{
		folder: f, root: f.Root, catalog: cat, tick: tick, loop: l, ctx: l.Context(), host: host, log: log,
		placer:   placer.NewDirect(f, t),
		commands: make(map[locking.RequestID]*command),
	}
}

// Any reports whether a command may still be undone. Any goroutine may call it.
func (un *Undoer) Any() bool { return un.any.Load() }

// Len returns how many commands may still be undone.
func (un *Undoer) Len() int { return len(un.commands) }

// A command is the scope of a running command that may have to be undone.
type command struct {
	scope  locking.Scope
	dir    string        // the directory with the copies from before the command
	stays  bool          // the command has succeeded, and is not undone
	undone chan struct{} // closed when the undo has ended; nil: it has not begun
	err    error         // what could not be put back; valid once undone is closed
}

// undoTimeout is how long a command waits for another undo in its scope, and for incoming files there.
const undoTimeout = 30 * time.Second

// Begin returns when a copy of all files in s is on the disk. id is the command's lock. If a path cannot be copied, the
// error names it.
func (un *Undoer) Begin(ctx context.Context, id locking.RequestID, s locking.Scope) error {
	u := &command{scope: s, dir: path.Join(beforeDir, hex.EncodeToString(id[:]))}
	within, cancel := context.WithTimeoutCause(ctx, undoTimeout, errors.New("the folder is still being scanned, "+
		"or the path has incoming changes or is being rolled back: see resonate status, and try again later"))
	defer cancel()
	err := un.loop.Await(within, func() bool {
		if un.commands[id] == nil && !un.mayBegin(s) {
			return false
		}
		un.commands[id] = u
		un.any.Store(true)
		return true
	})
	saved := make(chan error, 1)
	if err == nil {
		err = un.loop.Do(ctx, func() { un.loop.Go(func() { saved <- un.saveOrDiscard(ctx, s, u.dir) }) })
	}
	if err == nil {
		err = <-saved
	}
	if err != nil {
		un.loop.Post(func() { un.end(id, u) })
	}
	return err
}

// saveOrDiscard copies all files in s to dir, and removes the copies if that fails.
func (un *Undoer) saveOrDiscard(ctx context.Context, s locking.Scope, dir string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(un.ctx, func() { cancel(loop.ErrStopped) })()
	err := un.save(ctx, s, dir)
	if err != nil {
		err = errors.Join(err, folder.IgnoreMissing(un.discardCopies(dir)))
	}
	return err
}

// mayBegin reports whether s can be copied now: no file is about to arrive there, and no other command overlaps it.
func (un *Undoer) mayBegin(s locking.Scope) bool {
	for _, u := range un.commands {
		if u.scope.Overlaps(s) {
			return false
		}
	}
	return un.catalog.Scanned() && !un.host.Fetching(s)
}

// Covers reports whether path is in the scope of a command that may still be undone. Until that is decided, the node
// neither applies nor publishes anything there.
func (un *Undoer) Covers(path string) bool {
	for _, u := range un.commands {
		if u.scope.Covers(locking.Scope{Kind: locking.OnePath, Path: path}) {
			return true
		}
	}
	return false
}

// CoversBelow reports whether anything at or below the paths is in the scope of a command that may still be undone. It
// skips "".
func (un *Undoer) CoversBelow(paths ...string) bool {
	for _, u := range un.commands {
		for _, p := range paths {
			if p != "" && u.scope.Overlaps(locking.Scope{Kind: locking.Tree, Path: p}) {
				return true
			}
		}
	}
	return false
}

// Has reports whether the command under a lock may still be undone.
func (un *Undoer) Has(ctx context.Context, id locking.RequestID) (is bool) {
	return un.loop.Do(ctx, func() { is = un.commands[id] != nil }) == nil && is
}

// Keep keeps the changes of a command. It fails if their undo has begun.
func (un *Undoer) Keep(ctx context.Context, id locking.RequestID) error {
	var u *command
	if err := un.loop.Do(ctx, func() {
		if u = un.commands[id]; u != nil {
			u.stays = u.undone == nil
		}
	}); err != nil {
		return err
	}
	if u == nil || !u.stays {
		return errors.New("the command's changes were rolled back")
	}
	err := un.noteOver(u)
	return errors.Join(err, un.loop.Do(context.WithoutCancel(ctx), func() {
		if u.stays = err == nil; u.stays {
			un.end(id, u)
			un.discardLater(u.dir)
		}
	}))
}

// noteOver records on disk that a command must no longer be undone, by renaming the list of its saved paths. Otherwise
// a later run would undo changes that peers have seen, or that were made since.
func (un *Undoer) noteOver(u *command) error {
	if err := un.root.Move("undo.over", path.Join(u.dir, beforeList), path.Join(u.dir, beforeOver)); err != nil {
		return err
	}
	if err := un.root.SyncTree(path.Join(u.dir, beforeOver)); err != nil { // other code reports a failing disk
		un.log.Warn("the outcome of a command may not have been saved to disk", "cause", err)
	}
	return nil
}

// discardLater removes copies that are not needed any more, while the loop goes on.
func (un *Undoer) discardLater(dir string) {
	un.loop.Go(func() {
		if err := un.discardCopies(dir); folder.IgnoreMissing(err) != nil {
			un.log.Warn("cannot remove rollback copies: they will be removed at the next start", "path", dir, "cause", err)
		}
	})
}

// end forgets a command, and lets the peers' versions that wait in its scope be applied.
func (un *Undoer) end(id locking.RequestID, u *command) {
	if un.commands[id] != u {
		return
	}
	delete(un.commands, id)
	un.any.Store(len(un.commands) > 0)
	un.host.Resume(u.scope)
	un.loop.WakeIn(0)
}

// Undo puts everything back as it was before the command under the lock id began. The error says what could not be
// put back, and where it is instead.
func (un *Undoer) Undo(ctx context.Context, id locking.RequestID) error {
	var u *command
	if err := un.loop.Do(ctx, func() {
		if u = un.commands[id]; u != nil && u.stays {
			u = nil
		}
		if u == nil || u.undone != nil {
			return
		}
		u.undone = make(chan struct{})
		un.loop.Go(func() {
			defer close(u.undone)
			u.err = un.undoCommand(id, u)
		})
	}); err != nil || u == nil {
		return err
	}
	select {
	case <-u.undone:
		return u.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// undoCommand restores the scope of a command. It releases the held-back changes only after the restored files are
// scanned, or the command's changes would be published.
func (un *Undoer) undoCommand(id locking.RequestID, u *command) error {
	if err := un.loop.Await(un.ctx, un.catalog.Scanned); err != nil {
		return err
	}
	saved, list, err := un.readList(path.Join(u.dir, beforeList))
	if err != nil {
		un.log.Error("cannot roll back a command's changes: they are kept", "scope", u.scope.String(), "cause", err)
		return errors.Join(err, un.loop.Do(un.ctx, func() { un.drop(id, u) }))
	}
	b := &restorer{un: un, dir: u.dir, was: make(map[string]*savedPath, len(list)), first: make(map[int]string)}
	b.all(saved.parts(), list)
	for _, part := range saved.parts() {
		if err := un.host.Rescan(part); err != nil {
			return err // the node ends: the next run continues
		}
	}
	for err := un.noteOver(u); err != nil; err = un.noteOver(u) {
		un.log.Warn("cannot save that a command was rolled back: changes at that path are not sent until this succeeds", "scope", u.scope.String(), "cause", err)
		if timers.Sleep(un.ctx, time.Second) != nil {
			return err
		}
	}
	un.log.Info("rolled back a command's changes under its lock", "scope", u.scope.String(), "changed", b.changed, "failed", b.failed)
	un.discardLater(u.dir)
	return errors.Join(b.error(), un.loop.Do(un.ctx, func() { un.drop(id, u) }))
}

// drop forgets a command, and stops holding back both the local and the peers' changes in its scope.
func (un *Undoer) drop(id locking.RequestID, u *command) {
	un.host.DropBatch(id)
	un.end(id, u)
}

// Load finds the commands of the last run that may have to be undone, and returns their scopes by lock. It removes the
// copies that are no longer needed.
func (un *Undoer) Load() map[locking.RequestID]locking.Scope {
	scopes := make(map[locking.RequestID]locking.Scope)
	entries, _ := un.root.ReadDir(beforeDir) // usually there is none
	for _, e := range entries {
		dir := path.Join(beforeDir, e.Name)
		s, _, err := un.readList(path.Join(dir, beforeList))
		id, idErr := hex.DecodeString(e.Name)
		if err == nil && idErr == nil && len(id) == len(locking.RequestID{}) {
			un.commands[locking.RequestID(id)] = &command{scope: s.scope(), dir: dir}
			un.any.Store(true)
			scopes[locking.RequestID(id)] = s.scope()
			continue
		}
		if folder.Absent(err) {
			err = un.discardCopies(dir)
		}
		if err != nil {
			un.log.Warn("rollback copies are left over", "path", dir, "cause", err)
		}
	}
	return scopes
}
