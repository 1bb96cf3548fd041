// Package device serves a folder over SFTP to the devices that have logged in, such as phones.
//
// A device's change is made as a user's program would make it, and the scan then finds and publishes it. So it needs no
// peer and no lock service. docs/dev/devices.md has the rules. Each of them has one place:
//
//   - What a device sees, and what it may change: permissions.go.
//   - How a login is kept to one directory: directory.go.
//   - How an upload becomes a whole file: upload.go. How that replaces another, or becomes a conflict: commit.go.
//   - Which versions a device knows: versions.go, and download.go.
//   - How the connections of a device share an upload: sharing.go.
//   - How a save in several steps replaces a file: freed.go. Through an ignored name: staging.go, and rename.go.
//   - Which new files are private: private.go.
//   - When a database may be in use: databases.go.
//   - The order of requests, and their memory: serialize.go.
package device

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// A Host is what a Server needs of its replica. The loop calls it, except where a method says otherwise.
type Host interface {
	// Ignores reports whether a file or directory is ignored. info has only a kind if the path is yet to be created.
	Ignores(path string, info safefs.Info) bool
	// Exposes reports whether the rename of a directory would release an ignored file.
	Exposes(from, to string) bool
	// Content returns the hash of the file that info describes, or zero if that has to be read.
	Content(path string, info safefs.Info) merkle.Hash
	// CheckClosed fails if a program on this machine is writing a file.
	CheckClosed(path string) error
	// IsLockedHere reports whether a user or a program of this machine has locked a path, or with below something in
	// it. It runs off the loop.
	IsLockedHere(path string, below bool) bool
	// CheckUnlocked fails if another machine has locked a path, or with below something in it. It runs off the loop.
	CheckUnlocked(ctx context.Context, path string, below bool) error
	// Note records in the audit what a device has done.
	Note(device, path, action string)
}

// A Writer changes the folder for a Server. The loop calls it.
type Writer interface {
	// Put returns the conflict copy that it has made, if any. After an error the file is where it was, or at that copy.
	Put(p Put) (copyPath string, err error)
	// AddCopy moves a file to the name of a conflict copy of a path.
	AddCopy(file, path string, content merkle.Hash) (copyPath string, err error)
	// Remove moves a file to the history, or removes an empty directory.
	Remove(path string, kind safefs.Kind) error
	// Rename fails if the new name is taken.
	Rename(from, to string) error
	Mkdir(path string, mode uint32) error
	SetMTime(path string, mtime int64) error
}

// A Put moves a complete file to a path. What is there goes to the history, or to a conflict copy.
type Put struct {
	File, Path string
	Content    merkle.Hash
	Old        Version // zero: the path is free
	Conflict   bool
}

// A Version is a file that is in the folder.
type Version struct {
	safefs.Info
	Content merkle.Hash
}

// Config has the dependencies of a Server.
type Config struct {
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	History *historydir.History
	Loop    *loop.Loop
	Room    *diskspace.Reservations
	// ReceiveOnly lets all devices only read.
	ReceiveOnly bool
	// ToHistory moves a file to the history of a path. Any goroutine may call it.
	ToHistory func(file, path string) error
	Host      Host
	Writer    Writer
	Log       *slog.Logger
}

// A Login is a device that has authenticated.
type Login struct {
	Name     string
	Made     time.Time // tells it from an earlier device of that name
	ReadOnly bool
	Dir      samefile.Directory // its "/"
	State    string             // its own directory, which goes with it
}

// A Server serves the devices of one replica. Any goroutine but the loop may call its methods.
type Server struct {
	Config

	recovered   sync.Once
	locksSilent atomic.Int64 // until when the lock service is not asked, in nanoseconds since 1970

	gone map[samefile.Directory]bool // those that a request has not found; it belongs to the loop

	mu      sync.Mutex
	devices map[string]*device
}

// New returns a Server.
func New(c Config) *Server {
	return &Server{Config: c, gone: make(map[samefile.Directory]bool), devices: make(map[string]*device)}
}

// scanPoll is how often a session checks whether the first scan has ended.
const scanPoll = 50 * time.Millisecond

// Serve speaks SFTP on a stream until that ends, ctx is done or the replica stops. It closes the stream.
func (s *Server) Serve(ctx context.Context, l Login, stream io.ReadWriteCloser) error {
	defer stream.Close()
	l.ReadOnly = l.ReadOnly || s.ReceiveOnly
	return s.work(ctx, func(ctx context.Context) error {
		d, err := s.device(l)
		if err != nil {
			return err
		}
		return d.serve(ctx, stream)
	})
}

// Recover puts the uploads in place that an earlier run has left staged. Serve does that too.
func (s *Server) Recover(ctx context.Context) error {
	return s.work(ctx, func(context.Context) error { return nil })
}

// work runs f as a worker of the loop, so that the folder stays open for it. It first waits for the first scan, which
// completes the rules, and recovers the staged uploads.
func (s *Server) work(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.Loop.Context(), cancel)()
	if err := s.Loop.AwaitEvery(ctx, scanPoll, s.Catalog.Scanned); err != nil {
		return err
	}
	done := make(chan error, 1)
	err := s.Loop.Do(ctx, func() {
		s.Loop.Go(func() {
			s.recovered.Do(s.recoverStaged)
			done <- f(ctx)
		})
	})
	if err != nil {
		return err
	}
	return <-done
}

// device returns the state of a device, and loads it for its first session.
func (s *Server) device(l Login) (*device, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.devices[l.Name]; d != nil && d.Made.Equal(l.Made) {
		return d, nil
	}
	d := s.newDevice(l)
	if err := d.versions.load(l.State); err != nil {
		return nil, err
	}
	s.devices[l.Name] = d
	return d, nil
}

// onLoop runs f on the loop. The end of a session does not cancel it, so that what the session leaves is still placed.
func (s *Server) onLoop(f func() error) (err error) {
	stopped := s.Loop.DoFirst(s.Loop.Context(), func() { err = f() })
	if stopped != nil {
		return errors.Join(loop.ErrStopped, stopped)
	}
	return err
}
