package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/atime"
	"resonate/pkg/fs/safefs"
)

// Scripts can read and write files through the daemon's API, with conditions on their versions. Package fileapi has the
// protocol. This file has the replica's entry points, and tells that package whether a path can be read or written now.
// replica_upload.go puts the files in place.

// The errors of PutReceived and PutTogether.
var (
	// ErrLockLost reports that a lock was lost before anything was done under it.
	ErrLockLost = fileapi.ErrLockLost
	// ErrWithheld reports that a command with -rollback is running at the path, so any change there may still be
	// undone.
	ErrWithheld = fmt.Errorf("a command with -rollback is running there: %w", control.ErrNotSynced)
)

// A Received is content from a script, stored in a temporary file until it is put at a path. Only one goroutine may use
// it at a time.
type Received struct{ content *fileapi.Content }

// Discard removes the temporary file, unless it has been put in place.
func (w *Received) Discard() { w.content.Discard() }

// A ScriptChange is one of several changes that a script makes atomically.
type ScriptChange struct {
	control.FilePut
	File  *Received     // nil: the path is deleted
	Token locking.Token // of the lock of its path
}

// ScriptPath returns an error if a script may not use path for a file or a lock. PutReceived accepts only paths that
// pass.
func ScriptPath(path string) error { return fileapi.CheckPath(path) }

// Receive reads all of content into a temporary file. The caller must always discard the result.
func (r *Replica) Receive(ctx context.Context, content io.Reader) (*Received, error) {
	c, err := r.files.Receive(ctx, content)
	if err != nil {
		return nil, err
	}
	return &Received{c}, nil
}

// PutReceived makes w the newest version of a path: see control.Files. The caller must keep the lock of token in use
// until it returns. After ErrLockLost nothing was done.
func (r *Replica) PutReceived(ctx context.Context, w *Received, q control.FilePut, token locking.Token) (v control.FileVersion, created bool, err error) {
	c := &fileapi.Change{FilePut: q, File: w.content, Token: token}
	versions, err := r.files.Put(ctx, []*fileapi.Change{c}, false)
	if err != nil {
		return v, false, err
	}
	return versions[0], !c.Old.Live(), nil
}

// PutTogether makes all changes, or none: see control.Files. After ErrLockLost nothing was done.
func (r *Replica) PutTogether(ctx context.Context, changes []*ScriptChange) ([]control.FileVersion, error) {
	list := make([]*fileapi.Change, len(changes))
	for i, c := range changes {
		if list[i] = (&fileapi.Change{FilePut: c.FilePut, Token: c.Token}); c.File != nil {
			list[i].File = c.File.content
		}
	}
	return r.files.Put(ctx, list, true)
}

// OpenSynced opens the synced file at a path: see control.Files.
func (r *Replica) OpenSynced(ctx context.Context, path string) (*control.OpenFile, error) {
	return r.files.Open(ctx, path)
}

// A fileHost implements fileapi.Host, and with Apply in replica_upload.go also fileapi.Writer.
type fileHost struct{ r *Replica }

func (h fileHost) Author() (reconcile.Author, error) {
	op, err := h.r.begin(merkle.Token{}) // each change has its own lock
	return op.by, err
}

func (h fileHost) Describe(e *merkle.Entry) *control.FileVersion { return h.r.reporter.FileVersion(e) }

func (h fileHost) AskPeers() *barriers.Barrier {
	r := h.r
	for _, p := range r.peers {
		if !p.Compared && p.Root != (merkle.Hash{}) {
			r.sessions.StartDiff(p)
		}
	}
	return r.barriers.Probe(slices.Collect(maps.Values(r.peers))...)
}

func (h fileHost) Storable(path string) bool {
	return h.r.catalog.CurrentDisk(path).Kind != 0 || h.r.unstorable.NameConflict(path) == nil
}

func (h fileHost) IgnoreRule(path string) string {
	if !h.r.ignores(path, false) && !h.r.isOutOfReach(path) {
		return ""
	}
	return h.r.reporter.IgnoreRule(path)
}

func (h fileHost) Readable(path string) error {
	if h.r.at(path).is(onHold) {
		return nil
	}
	return h.r.awaitRest(path)
}

func (h fileHost) Writable(path string, together bool) error {
	r := h.r
	held := r.at(path).held
	switch {
	case together && r.rollback.Covers(path):
		return fmt.Errorf("%s: %w", path, ErrWithheld)
	case r.o.Mode != Both:
		return fmt.Errorf("this node runs with -mode %s: %w", r.o.Mode, control.ErrNotSynced)
	case r.pause.On():
		return control.ErrPaused
	case r.rules.Unread(path):
		return fmt.Errorf("%s: %w; see resonate status: %w", path, errRulesUnread, control.ErrNotSynced)
	case r.ignores(path, false), r.isOutOfReach(path):
		return fmt.Errorf("%s is ignored by the rule %s: %w", path, r.reporter.IgnoreRule(path), control.ErrNotSynced)
	case held != nil:
		return fmt.Errorf("%s was changed here, and is held: %s: %w", path, r.describe(held).Cause, control.ErrNotSynced)
	}
	return r.awaitRest(path)
}

// awaitRest returns a fileapi.LaterError, which makes the caller retry, while the first scan runs or path has an
// unpublished change or an incoming version. It does not block.
func (r *Replica) awaitRest(path string) error {
	if !r.catalog.Scanned() {
		return fileapi.LaterError{Why: "the folder is still being scanned"}
	}
	if s := r.planner.next(path, time.Now()); s.Left&(unsent|arriving) != 0 {
		return fileapi.LaterError{Why: r.explain(path, time.Now()).String()}
	}
	if r.paths.carrier(path) != nil {
		return fileapi.LaterError{Why: "another version is arriving with its directory"}
	}
	return nil
}

func (h fileHost) Open(path string, e *merkle.Entry) (*os.File, error) {
	r := h.r
	if r.isUnstorable(path) && r.unstorable.Has(e.Content) {
		return r.root.OpenFile(unstorable.Path(e.Content))
	}
	disk := r.catalog.CurrentDisk(path)
	if disk.Kind != merkle.File || r.at(path).held != nil {
		return nil, fileapi.ErrNotHere
	}
	f, err := r.root.OpenFile(path)
	if err == nil {
		info, statErr := safefs.Fstat(f)
		if statErr == nil && folder.SameDisk(disk, info) {
			atime.ReadForUser(f)
			return f, nil
		}
		f.Close()
	}
	if r.ignores(path, false) {
		return nil, fileapi.ErrNotHere // local edits of an ignored file are never shared
	}
	r.markForScan(path)
	return nil, fileapi.LaterError{Why: "it has just changed here"}
}

func (h fileHost) Fetch(path string, e *merkle.Entry, done func(temp string, err error)) error {
	r, w, now := h.r, new(fetcher.Want), time.Now()
	r.backlog.fetcher.Add(w, path, e)
	w.Prioritize()
	plan, err := r.backlog.fetcher.Choose(w, fetcher.Request{
		Names: r.backlog.formerNames(path), Since: now, Rotation: rand.IntN(math.MaxInt16), NotDownloaded: r.isNotDownloaded(path),
	}, now)
	if err == nil {
		r.applier.completePlan(&plan, path, e)
		err = r.backlog.fetcher.Start(w, plan)
	}
	if err == nil {
		r.receiver.forScripts[w] = done
		return nil
	}
	r.backlog.fetcher.Remove(w)
	if busy, ok := errors.AsType[fetcher.BusyError](err); ok {
		return fileapi.LaterError{Why: busy.Error()}
	}
	return err
}
