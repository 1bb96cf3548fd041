// Package fileapi reads and replaces the folder's files for scripts: see control.Files.
//
// A put is a script's request to write or delete a file. It does so only if the file is as the script expects. Of
// several scripts that try the same in the whole cluster, one succeeds. Three rules ensure that.
//
// First, the node that puts holds the lock of the path.
//
// Second, it asks its peers under that lock to announce all that they have. A majority of the voters, the nodes that
// keep the lock table, must answer. The loop then compares and replaces the file in one turn, while the lock is valid.
//
// Third, a put succeeds only when a majority of the voters has it, and the lock was valid all the time. So the next
// lock holder hears of the put from at least one voter, whichever nodes have left meanwhile. The node waits for the
// same majority before it reports the current version to a script that came too late.
//
// A put never overwrites a user's edit in the folder: the edit is published first.
package fileapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"resonate/internal/control"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/timers"
)

// A Host is what a Server needs of its replica. The loop calls it.
type Host interface {
	// AskPeers asks every peer to announce all that it has. It returns nil if there is nobody to wait for.
	AskPeers() *barriers.Barrier
	// Describe returns an entry as scripts see it, or nil for nil.
	Describe(e *merkle.Entry) *control.FileVersion
	// Readable fails while the synced version of a path is about to change.
	Readable(path string) error
	// IgnoreRule returns the rule that ignores a file here, or "".
	IgnoreRule(path string) string
	// Open opens the content of e, the synced version of a path. It returns ErrNotHere if this disk lacks the content.
	Open(path string, e *merkle.Entry) (*os.File, error)
	// Fetch begins to fetch the content of e into a temporary file. Unless it fails, the loop later calls done.
	Fetch(path string, e *merkle.Entry, done func(temp string, err error)) error
}

// A Writer is what a Server needs of its replica to change files. The loop calls it.
type Writer interface {
	// Writable fails if this node cannot change a path, or does not know its synced version for sure.
	Writable(path string, together bool) error
	// Storable reports whether the file system allows a name.
	Storable(path string) bool
	// Author returns this node as the author of new changes, with a new stamp.
	Author() (reconcile.Author, error)
	// Apply makes all changes on disk and publishes them, or none. If together is set, peers receive them as one batch.
	// Otherwise there is one change at most.
	Apply(changes []*Change, by reconcile.Author, together bool) error
}

// Config has the dependencies of a Server.
type Config struct {
	Folder      *folder.Folder
	Catalog     *catalog.Catalog
	Loop        *loop.Loop
	Temps       *tempfiles.Manager
	Sessions    *session.Manager
	Replication *replication.Tracker
	Locks       *lockservice.Service // only writes need it. It may be set until the loop runs
	Room        *diskspace.Reservations
	Host        Host
	Writer      Writer
	Log         *slog.Logger
}

// A Server handles the requests of scripts for one replica. Any goroutine but the loop may call its methods.
type Server struct {
	Config

	receiving chan struct{} // a token for each content in transit
	questions chan struct{} // a token for each request that is asking the peers
}

// New returns a Server.
func New(c Config) *Server {
	return &Server{Config: c, receiving: make(chan struct{}, maxReceiving), questions: make(chan struct{}, maxAsking)}
}

// A LaterError says why a request has to wait. The Server then tries again.
type LaterError struct{ Why string }

func (e LaterError) Error() string { return e.Why }

// AboutPath adds the path to a LaterError.
func AboutPath(path string, err error) error {
	if wait := (LaterError{}); errors.As(err, &wait) {
		return LaterError{path + ": " + wait.Why}
	}
	return err
}

// retry calls try until it returns something other than a LaterError, or ctx ends.
func retry(ctx context.Context, try func() error) error {
	for {
		var later LaterError
		if err := try(); !errors.As(err, &later) {
			return err
		}
		if err := timers.Sleep(ctx, loop.PollInterval); err != nil {
			return fmt.Errorf("%w: %w: %w", later, control.ErrTimeout, err)
		}
	}
}

// CheckPath checks a path that a script names, for a file or a lock. Put takes only paths that pass.
func CheckPath(path string) error {
	if folder.IsOurs(path) {
		return fmt.Errorf("%s is reserved for resonate: %w", path, control.ErrBadArgument)
	}
	if path == "" {
		return fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	return catalog.CheckPath(path)
}

// askPeers asks every peer to announce all that it has. It returns the peers that have answered.
func (s *Server) askPeers(ctx context.Context) ([]merkle.NodeID, error) {
	select {
	case s.questions <- struct{}{}:
		defer func() { <-s.questions }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	var b *barriers.Barrier
	if err := s.Loop.Do(ctx, func() { b = s.Host.AskPeers() }); err != nil {
		return nil, err
	}
	var heard []merkle.NodeID
	err := s.Loop.Await(ctx, func() bool {
		heard = b.Answered()
		return b.Passed()
	})
	return heard, err
}
