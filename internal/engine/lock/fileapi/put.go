package fileapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file implements the conditional put, whose three rules the package comment in fileapi.go states. The caller
// holds the locks. Put asks a majority for their versions, compares and replaces the files in one turn of the loop, and
// waits until a majority stores the result.

const (
	putTimeout    = time.Minute     // for all that is done under the lock
	askTimeout    = 5 * time.Second // the part of putTimeout for learning the newest version
	askRetryDelay = 50 * time.Millisecond
	maxAsking     = 32     // requests that ask the peers at a time; a peer limits its barriers
	keptMode      = 0o1777 // the bits that a replaced file keeps: a write would clear the others
)

// NewMode is the mode of a new file.
const NewMode = 0o644

// ErrLockLost reports that a lock was lost before anything was done under it.
var ErrLockLost = errors.New("the lock was lost")

// A Change is a script's change of one path.
type Change struct {
	control.FilePut
	File  *Content      // nil: the path is deleted
	Token locking.Token // of the lock of its path

	// These are set for each attempt.
	Old, New *merkle.Entry // Old is nil if the path has never existed
}

// Put makes all of a script's changes, or none. If together is false, there is one change, and it is not sent as a
// batch.
func (s *Server) Put(ctx context.Context, changes []*Change, together bool) ([]control.FileVersion, error) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	if err := s.askMajority(ctx); err != nil {
		return nil, err
	}
	defer s.note(changes...)()
	versions, recipients, err := s.putWhenFree(ctx, changes, together)
	if err != nil {
		return nil, s.confirmConflict(ctx, changes, err)
	}
	if err := s.awaitMajority(ctx, recipients, changes...); err != nil {
		return nil, fmt.Errorf("%s: the change is stored on this node, but not yet on a majority of the voters, so it may be superseded: %w: %w",
			changes[0].Path, control.ErrTimeout, err)
	}
	return versions, nil
}

// putWhenFree makes all changes as soon as none of them has to wait.
// recipients are the peers that they are announced to.
func (s *Server) putWhenFree(ctx context.Context, changes []*Change, together bool) (versions []control.FileVersion, recipients replication.Recipients, err error) {
	err = retry(ctx, func() error {
		err := s.Loop.Try(ctx, func() error { return s.mayPutAll(changes, together) })
		for _, c := range changes {
			if err == nil && c.File != nil {
				err = c.File.prepare(c.Old)
			}
		}
		if err != nil {
			return err
		}
		return s.Loop.Try(ctx, func() error {
			if err := s.putNow(changes, together); err != nil {
				return err
			}
			versions, recipients = s.versions(changes), s.Replication.Recipients()
			return nil
		})
	})
	if errors.As(err, new(LaterError)) {
		err = fmt.Errorf("nothing was written: %w", err)
	}
	return versions, recipients, err
}

// mayPutAll checks whether all changes can be made now, and sets their field Old to the entries that they replace. A
// permanent error takes precedence over a LaterError.
func (s *Server) mayPutAll(changes []*Change, together bool) (later error) {
	for _, c := range changes {
		old, err := s.mayPut(c.FilePut, together)
		switch {
		case errors.As(err, new(LaterError)): // another change may fail for good
			later = AboutPath(c.Path, err)
		case err != nil:
			return err
		}
		c.Old = old
	}
	return later
}

// mayPut returns the entry that q would replace. The error is a LaterError if q has to wait.
func (s *Server) mayPut(q control.FilePut, together bool) (*merkle.Entry, error) {
	if err := s.Writer.Writable(q.Path, together); err != nil {
		return nil, err
	}
	// A voter counts only if it is connected, and trees were compared with it. What a voter has announced is forgotten
	// when its session ends, and the newest version may have been among that.
	var compared []merkle.NodeID
	for id, p := range s.Sessions.Peers() {
		if p.Compared {
			compared = append(compared, id)
		}
	}
	if err := s.Replication.NeedMajority(compared); err != nil {
		return nil, err
	}
	for dir, _ := merkle.SplitPath(q.Path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if e := s.Catalog.Tree.Get(dir); e.Live() && !e.IsDir() {
			return nil, fmt.Errorf("%s is a %s, not a directory: %w", dir, e.Kind, control.ErrNotAFile)
		}
	}
	mine := s.Catalog.Tree.Get(q.Path)
	if mine.IsDir() || s.Catalog.Tree.HasLive(q.Path) {
		return nil, fmt.Errorf("%s is a directory: %w", q.Path, control.ErrNotAFile)
	}
	if !s.Writer.Storable(q.Path) {
		return nil, fmt.Errorf("this file system does not allow the name %s: %w", q.Path, control.ErrNotSynced)
	}
	if now := s.Host.Describe(mine); !q.Wants(now) {
		return nil, &control.ChangedError{Path: q.Path, Current: now}
	}
	return mine, nil
}

// putNow checks the changes again and makes them. It does both in one turn of the loop, so nothing comes in between.
func (s *Server) putNow(changes []*Change, together bool) error {
	by, err := s.Writer.Author()
	if err != nil {
		return DiskError(err)
	}
	var work []*Change
	for _, c := range changes {
		if err := s.plan(c, by, together); err != nil {
			return AboutPath(c.Path, err)
		}
		if c.New != nil {
			work = append(work, c)
		}
	}
	return s.Writer.Apply(work, by, together)
}

// plan computes the new entry of a change. That is nil if nothing changes.
func (s *Server) plan(c *Change, by reconcile.Author, together bool) error {
	switch now, err := s.mayPut(c.FilePut, together); {
	case err != nil:
		return err
	case !merkle.SameEntry(now, c.Old):
		return LaterError{"it has just changed"}
	case !s.hasLock(c):
		return ErrLockLost
	}
	by.Token = merkle.Token(c.Token)
	var attrs *merkle.Attributes
	if c.File != nil {
		attrs = &c.File.Attrs
	}
	c.New = reconcile.MarkReplaced(reconcile.Publish(c.Old, attrs, by), c.Old, true, nil)
	return nil
}

func (s *Server) hasLock(c *Change) bool {
	return s.Locks.Check(locking.Scope{Kind: locking.OnePath, Path: c.Path}, c.Token)
}

// versions returns the synced versions of the changes' paths.
func (s *Server) versions(changes []*Change) (versions []control.FileVersion) {
	for _, c := range changes {
		v := s.Host.Describe(s.Catalog.Tree.Get(c.Path))
		if v == nil { // a deletion of a path that never existed
			v = &control.FileVersion{Kind: merkle.Tombstone.String()}
		}
		versions = append(versions, *v)
	}
	return versions
}

// askMajority asks every peer to announce all that it has. It fails unless a majority of the voters answers. A peer
// that has just connected compares trees with this node first.
func (s *Server) askMajority(ctx context.Context) error {
	for end := time.Now().Add(askTimeout); ; {
		heard, err := s.askPeers(ctx)
		if err != nil {
			return err
		}
		if err = s.Replication.NeedMajority(heard); err == nil || time.Now().After(end) {
			return err
		}
		if timers.Sleep(ctx, askRetryDelay) != nil {
			return err
		}
	}
}

// awaitMajority waits until a majority of the voters stores the synced versions of the changes' paths. It fails if a
// lock is lost first. recipients holds the peers to which those versions were announced.
func (s *Server) awaitMajority(ctx context.Context, recipients replication.Recipients, changes ...*Change) error {
	lost, since := false, time.Now()
	err := s.Loop.Await(ctx, func() bool {
		all := true
		for _, c := range changes {
			lost = lost || !s.hasLock(c)
			all = s.Replication.MajorityStores(replication.Need{Path: c.Path, Since: since, To: recipients}) && all
		}
		return lost || all
	})
	if err == nil && lost {
		return ErrLockLost
	}
	return err
}

// confirmConflict returns the error of a failed Put. If it has failed because another version is there, it first waits
// until a majority of the voters has that version. A script that repeats a request after getting no answer takes its
// own version in the error for success, and that version must not then be lost with this node.
func (s *Server) confirmConflict(ctx context.Context, changes []*Change, err error) error {
	var changed *control.ChangedError
	if !errors.As(err, &changed) {
		return err
	}
	c := changes[slices.IndexFunc(changes, func(c *Change) bool { return c.Path == changed.Path })]
	var recipients replication.Recipients // nil: a majority has it
	reachErr := s.Loop.Do(ctx, func() {
		if s.Catalog.Tree.Get(c.Path) != nil && !s.Replication.MajorityStores(replication.Need{Path: c.Path, Since: time.Now()}) {
			recipients = s.Replication.AnnounceToVoters(c.Path)
		}
	})
	if reachErr == nil && recipients != nil {
		reachErr = s.awaitMajority(ctx, recipients, c)
	}
	switch {
	case reachErr == nil:
		return err
	case errors.Is(reachErr, ErrLockLost):
		return reachErr
	}
	return fmt.Errorf("%s: nothing was written: the current version is not yet on a majority of the voters, so it may be superseded: %w: %w",
		c.Path, control.ErrTimeout, reachErr)
}
