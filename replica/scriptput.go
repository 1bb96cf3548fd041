package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/ignore"
	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/delivery"
)

// A script's put replaces a file only if the file is as the script expects. Of several scripts that try the same in the
// whole cluster, one succeeds. Three rules ensure that.
//
// First, the node that puts holds the lock of the path.
//
// Second, it asks its peers under that lock to announce all that they have. A majority of the voters, the nodes that
// keep the lock table, must answer. The loop then compares and replaces the file in one turn, while the lock is valid.
//
// Third, a put succeeds only when a majority of the voters has it, and the lock was valid all the time. So the next
// lock holder hears of the put from at least one voter, whichever nodes have left meanwhile. The node waits for the
// same majority before it tells a script that came too late which version is there.
//
// A put never overwrites a user's edit in the folder: the edit is published first.

const (
	putTime   = time.Minute     // for all that is done under the lock
	askTime   = 5 * time.Second // of that, for learning the newest version
	askAgain  = 50 * time.Millisecond
	maxAsking = 32     // puts and gets that ask the peers at a time; a peer allows maxBarriers
	newMode   = 0o644  // of a new file
	keptMode  = 0o1777 // the bits that a replaced file keeps: a write would clear the others
)

// ErrLockLost tells that a lock was lost before anything was done under it.
var ErrLockLost = errors.New("the lock was lost")

// A laterError tells the caller to wait and try again.
type laterError struct{ why string }

func (e laterError) Error() string { return e.why }

// PutReceived makes w the newest version of a path: see control.Files. The caller must keep the lock of token in use
// until it returns. After ErrLockLost nothing was done.
func (r *Replica) PutReceived(ctx context.Context, w *Received, q control.FilePut, token locking.Token) (v control.FileVersion, created bool, err error) {
	c := &ScriptChange{FilePut: q, File: w, Token: token}
	versions, err := r.putChanges(ctx, []*ScriptChange{c}, false)
	if err != nil {
		return v, false, err
	}
	return versions[0], !c.mine.Live(), nil
}

// reachMost waits until a majority of the voters has the agreed versions of the changes' paths. It fails if a lock is
// lost first. told holds the peers to which those versions were announced.
func (r *Replica) reachMost(ctx context.Context, told delivery.Recipients, changes ...*ScriptChange) error {
	lost := false
	err := r.loop.Await(ctx, func() bool {
		all := true
		for _, c := range changes {
			lost = lost || !r.locks.Check(onePath(c.Path), c.Token)
			all = all && r.delivery.MajorityHas(c.Path, told)
		}
		return lost || all
	})
	if err == nil && lost {
		return ErrLockLost
	}
	return err
}

// tooLate returns the error of a failed put. If the put failed because another version is there, tooLate first waits
// until a majority of the voters has that version. Otherwise the version could be lost with this node, and a script
// that had put it and got no answer would take it for done.
func (r *Replica) tooLate(ctx context.Context, changes []*ScriptChange, err error) error {
	var changed *control.ChangedError
	if !errors.As(err, &changed) {
		return err
	}
	c := changes[slices.IndexFunc(changes, func(c *ScriptChange) bool { return c.Path == changed.Path })]
	path := c.Path
	var told delivery.Recipients // nil: a majority has it
	reachErr := r.loop.Do(ctx, func() {
		if r.tree.Get(path) == nil || r.delivery.MajorityHas(path, nil) {
			return
		}
		told = r.delivery.AnnounceToVoters(path)
	})
	if reachErr == nil && told != nil {
		reachErr = r.reachMost(ctx, told, c)
	}
	switch {
	case reachErr == nil:
		return err
	case errors.Is(reachErr, ErrLockLost):
		return reachErr
	}
	return fmt.Errorf("%s: nothing was written: the current version is not yet on a majority of the voters, so it may be superseded: %w: %w",
		path, control.ErrTimeout, reachErr)
}

// ScriptPath checks a path that a script names, for a file or a lock. PutReceived takes only paths that pass.
func ScriptPath(path string) error {
	if folder.IsOurs(path) {
		return fmt.Errorf("%s is reserved for resonate: %w", path, control.ErrBadArgument)
	}
	return cmp.Or(catalog.CheckPath(path), noFolder(path))
}

func noFolder(path string) error {
	if path == "" {
		return fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	return nil
}

// askMost asks every peer to announce all that it has. It fails unless a majority of the voters answers. A peer that
// has just connected compares trees with this node first.
func (r *Replica) askMost(ctx context.Context) error {
	for end := time.Now().Add(askTime); ; {
		heard, err := r.askPeers(ctx)
		if err != nil {
			return err
		}
		if err = r.delivery.NeedMajority(heard); err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-time.After(askAgain):
		case <-ctx.Done():
			return err
		}
	}
}

// askPeers asks every peer to announce all that it has. It returns the peers that have answered.
func (r *Replica) askPeers(ctx context.Context) ([]merkle.NodeID, error) {
	select {
	case r.questions <- struct{}{}:
		defer func() { <-r.questions }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var b *barriers.Barrier
	ask := func() {
		for _, p := range r.peers {
			if !p.Compared && p.Root != (merkle.Hash{}) {
				r.sessions.StartDiff(p)
			}
		}
		b = r.barriers.Probe(lockPeers(r, maps.Values(r.peers))...)
	}
	if err := r.loop.Do(ctx, ask); err != nil {
		return nil, err
	}
	var heard []merkle.NodeID
	err := r.loop.Await(ctx, func() bool {
		if b != nil {
			heard = b.Answered()
		}
		return b.Passed()
	})
	return heard, err
}

// mayPut returns the entry that q replaces, or why q cannot be put now, or at all.
func (r *Replica) mayPut(q control.FilePut) (*merkle.Entry, error) {
	if err := r.takesPart(q.Path); err != nil {
		return nil, err
	}
	// What a voter has announced is forgotten when its session ends, and the newest version may have been among that.
	compared := slices.DeleteFunc(sortedNodes(r.peers), func(id merkle.NodeID) bool { return !r.peers[id].Compared })
	if err := r.delivery.NeedMajority(compared); err != nil {
		return nil, err
	}
	for dir, _ := merkle.SplitPath(q.Path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if e := r.tree.Get(dir); e.Live() && !e.IsDir() {
			return nil, fmt.Errorf("%s is a %s, not a directory: %w", dir, e.Kind, control.ErrNotAFile)
		}
	}
	mine := r.tree.Get(q.Path)
	if mine.IsDir() || r.tree.HasLive(q.Path) {
		return nil, fmt.Errorf("%s is a directory: %w", q.Path, control.ErrNotAFile)
	}
	if r.catalog.CurrentDisk(q.Path).Kind == 0 {
		if o := r.obstacle(q.Path); o != nil {
			return nil, fmt.Errorf("this file system does not allow the name %s: %w", q.Path, control.ErrNotSynced)
		}
	}
	if now := r.versionOf(mine); !q.Wants(now) {
		return nil, &control.ChangedError{Path: q.Path, Current: now}
	}
	return mine, nil
}

// takesPart fails if this node cannot change path, or does not know its agreed version for sure.
func (r *Replica) takesPart(path string) error {
	h := r.at(path).held
	switch {
	case r.o.Mode != Both:
		return fmt.Errorf("this node runs with -mode %s: %w", r.o.Mode, control.ErrNotSynced)
	case r.paused != nil:
		return control.ErrPaused
	case r.ignores(path, false):
		return fmt.Errorf("%s is ignored by the rule %s: %w", path, r.ignoreRule(path), control.ErrNotSynced)
	case h != nil:
		return fmt.Errorf("%s was changed here, and is held: %s: %w", path, h.item(path).Cause, control.ErrNotSynced)
	}
	return r.awaitRest(path)
}

// awaitRest returns a laterError while the first scan runs, or while a change at path is on its way in or out.
func (r *Replica) awaitRest(path string) error {
	if !r.scanned {
		return laterError{"the folder is still being scanned"}
	}
	if s := r.next(path, time.Now()); s.Left&(unsent|arriving) != 0 {
		return laterError{s.String()}
	}
	if r.carrier(path) != nil {
		return laterError{"another version is arriving with its directory"}
	}
	return nil
}

// versionOf is an entry as scripts see it.
func (r *Replica) versionOf(e *merkle.Entry) *control.FileVersion {
	if e == nil {
		return nil
	}
	v := e.Version
	by := r.stampOf(v.Author, v.Stamp)
	out := &control.FileVersion{
		Kind: e.Kind.String(), Size: e.Size, Node: by.Node, Name: cmp.Or(by.Name, r.nameKnown(v.Author)), Stamp: by.Stamp, Time: by.Time.UTC(),
	}
	if e.Kind == merkle.File {
		mtime := catalog.TimeOf(e.MTime).UTC()
		out.Hash, out.MTime = e.Content.String(), &mtime
	}
	if v.Token != (merkle.Token{}) {
		token := control.Token(v.Token)
		out.Token = &token
	}
	return out
}

// dress gives the temporary file the attributes that it needs to replace mine, and syncs it to disk.
func (w *Received) dress(mine *merkle.Entry) (err error) {
	w.attrs = merkle.Attributes{
		Kind: merkle.File, Mode: newMode, Size: w.blocks.Size(), MTime: time.Now().UnixNano(), Content: w.blocks.Root(), Owner: w.r.folder.OwnOwner(),
	}
	if mine.Live() && mine.Kind == merkle.File {
		w.attrs.Mode, w.attrs.Owner = mine.Mode&keptMode, mine.Owner
		for _, x := range mine.Xattrs {
			if x.Name != beneath.XattrCapability {
				w.attrs.Xattrs = append(w.attrs.Xattrs, x)
			}
		}
	}
	f, err := w.open()
	if err != nil {
		return ofScript(err)
	}
	if w.disk, err = w.r.folder.Dress(f, &merkle.Entry{Attributes: w.attrs}); err == nil {
		err = f.Sync()
	}
	return ofScript(errors.Join(err, f.Close()))
}

// agreePut publishes a script's put. If w is nil, the script has deleted the file.
func (r *Replica) agreePut(path string, e *merkle.Entry, w *Received) {
	if rec := r.catalog.EnsureRecord(path); rec.Before() != nil { // a put replaces one version whole, and is never merged
		rec.SetBefore(nil)
	}
	r.agree(path, e, nil)
	r.journal.Published(path, e)
	if w != nil {
		r.sessions.Inline.Put(path, w.data)
	}
	if dir, name := merkle.SplitPath(path); name == ignore.Name {
		r.refreshRules(dir)
	}
	r.resume(path)
	r.log.Debug("published", "path", path, "kind", e.Kind.String(), "by", "a script")
}

// putFailed turns err into a laterError if the obstacle goes away by itself.
func (r *Replica) putFailed(in *incoming, err error) error {
	var wait waitError
	switch {
	case errors.As(err, &wait):
		return laterError{"another operation is in progress at " + wait.path}
	case errors.Is(err, errChangedHere):
		return laterError{"it was changed here just now"}
	case errors.Is(err, errBusy):
		if in.busy.IsZero() {
			in.busy = time.Now()
		}
		return laterError{"a program has it open for writing"}
	case errors.Is(err, errIgnoredInTheWay):
		return fmt.Errorf("%s: an ignored file is in the way: %w", in.path, control.ErrNotSynced)
	case folder.Absent(err): // a directory went from under it
		dir, _ := merkle.SplitPath(in.path)
		r.look(dir, false)
		return laterError{"its directory was just removed"}
	case errors.Is(err, fs.ErrExist):
		return laterError{"a file was just created there"}
	}
	return fmt.Errorf("put %s: %w", in.path, ofScript(err))
}
