// Package storeclient connects a node to its folder's encrypted store. It creates and joins a store, keeps the address
// and the keys in the node's state directory, starts and stops the rounds of package store, and describes their state.
//
// A node and a store admit each other in join.go. probe.go finds out whether an address works, and has the bucket in
// its host.
package storeclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
)

// Config describes the node.
type Config struct {
	Replica  *replica.Replica
	Folder   string // its path
	SendOnly bool
	Passive  bool  // rounds begin only when a call needs them
	Refusal  error // why the node cannot use a store, or nil

	// RefuseFusion, unless it is nil, fails if the folder must not join a store that has another folder ID.
	RefuseFusion func(store members.Key) error
	Log          *slog.Logger

	Proxy     func() *url.URL        // returns the proxy for S3, or nil. It may be nil itself
	CheckDisk func(dir string) error // may refuse the directory of a new store. It may be nil

	Suspension func(node string) error // as in storesync.Options

	// Send and Receive block until n bytes may pass.
	Send, Receive func(ctx context.Context, n int) error
}

// A Client is a node's use of a store, of which it may have none. It is safe for concurrent use.
type Client struct {
	c   Config
	dir string // in the node's state directory

	requests, sent, received atomic.Uint64
	pace, downloadPace       pace
	failed                   atomic.Pointer[time.Time] // when the last call of Sync or Flush failed; nil: it did not

	ready chan struct{} // closed by Ready

	mu      sync.Mutex // held while current is replaced
	closed  bool
	current atomic.Pointer[use] // nil: this node has no store
}

// A use is the state of a node that has a store. It is immutable.
type use struct {
	*access                  // nil if it cannot be read
	broken  error            // why that is, or why the rounds cannot begin
	rounds  *storesync.Store // nil: they do not run
	stop    func()           // ends the rounds, and waits for that

	inspected *storesync.Status // what Describe has found without them, or nil
}

// roundsDir, below Client.dir, has the records and the cache of package store.
const roundsDir = "rounds"

// errNone is the error of a call that needs a store.
var errNone = kindError{"this machine uses no store for the folder: see resonate help store", control.ErrNotFound}

// A kindError is an error of package control with another text.
type kindError struct {
	text string
	kind error
}

func (e kindError) Error() string { return e.text }
func (e kindError) Unwrap() error { return e.kind }

// Open reads the node's keys for its store. It makes no request.
func Open(c Config) (*Client, error) {
	client := &Client{c: c, dir: filepath.Join(c.Replica.State(), "store"), ready: make(chan struct{})}
	a, err := loadAccess(c.Replica.State())
	if a == nil && err == nil {
		return client, nil
	}
	if c.Refusal != nil && !c.Passive { // a command may still remove the store
		return nil, fmt.Errorf("%w, or run resonate store remove", c.Refusal)
	}
	client.current.Store(&use{access: a, broken: err})
	return client, nil
}

// Run runs the rounds until ctx is done. It returns nil: a store that fails does not stop the folder.
func (c *Client) Run(ctx context.Context) error {
	if !c.c.Passive && c.InUse() {
		if _, err := c.rounds(); err != nil {
			c.c.Log.Warn("cannot use the store", "cause", err)
		}
	}
	<-ctx.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.halt()
	return nil
}

// Ready lets the rounds begin. The node calls it once, when it has forgotten the machines that were removed while it
// was stopped: what they have written since must not be read as a member's.
func (c *Client) Ready() { close(c.ready) }

// InUse reports whether this node has a store.
func (c *Client) InUse() bool { return c.current.Load() != nil }

// IsOnDisk reports whether the store is a directory, which needs no network.
func (c *Client) IsOnDisk() bool {
	u := c.current.Load()
	return u != nil && u.access != nil && u.address.Kind == backend.Directory
}

// rounds returns the rounds, and begins them if they do not run.
func (c *Client) rounds() (*storesync.Store, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.begin()
}

// begin is rounds for a caller that holds the mutex.
func (c *Client) begin() (*storesync.Store, error) {
	u := c.current.Load()
	switch {
	case u == nil:
		return nil, errNone
	case u.access == nil:
		return nil, u.broken
	case u.rounds != nil:
		return u.rounds, nil
	case c.c.Refusal != nil:
		return nil, c.c.Refusal
	case c.closed:
		return nil, replica.ErrStopped
	}
	s, b, err := c.newStore(u)
	if err != nil {
		c.current.Store(&use{access: u.access, broken: err})
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		defer b.Close()
		select {
		case <-c.ready:
		case <-ctx.Done():
		}
		_ = s.Run(ctx) // its failures are in its status
	})
	c.current.Store(&use{access: u.access, rounds: s, stop: func() { cancel(); running.Wait() }})
	return s, nil
}

// newStore returns a Store that does not run yet. The caller closes its backend.
func (c *Client) newStore(u *use) (*storesync.Store, backend.Backend, error) {
	b, err := c.connect(u.address, u.credentials)
	if err != nil {
		return nil, nil, err
	}
	s, err := storesync.New(storesync.Options{
		Replica: c.c.Replica, Backend: b, Keys: u.keys, Dir: filepath.Join(c.dir, roundsDir), SendOnly: c.c.SendOnly, Log: c.c.Log,
		Received: c.received.Load, Suspension: c.c.Suspension,
	})
	return s, b, err
}

// halt ends the rounds, if they run. The caller holds the mutex.
func (c *Client) halt() {
	if u := c.current.Load(); u != nil && u.rounds != nil {
		u.stop()
		c.current.Store(&use{access: u.access})
	}
}

// connect returns a backend whose traffic is counted and limited. It connects when it is first used.
func (c *Client) connect(a backend.Address, credentials backend.Credentials) (backend.Backend, error) {
	counted := func(total *atomic.Uint64, wait func(context.Context, int) error) func(context.Context, int) error {
		return func(ctx context.Context, n int) error {
			total.Add(uint64(n))
			return wait(ctx, n)
		}
	}
	return OpenBackend(a, BackendOptions{Credentials: credentials, Proxy: c.c.Proxy, Meter: backend.Meter{
		Send: counted(&c.sent, c.c.Send), Receive: counted(&c.received, c.c.Receive), Request: func() { c.requests.Add(1) },
	}})
}

// running returns the rounds if they run, or else nil.
func (c *Client) running() *storesync.Store {
	if u := c.current.Load(); u != nil {
		return u.rounds
	}
	return nil
}

// Wake has a round begin soon. It does not block.
func (c *Client) Wake() {
	if s := c.running(); s != nil {
		s.Wake()
	}
}

// Sync runs a round. It fails unless this node has all that the store has, and the store all that the node has
// published.
func (c *Client) Sync(ctx context.Context) error {
	s, err := c.rounds()
	if err == nil {
		err = s.Sync(ctx)
	}
	if err != nil {
		c.failed.Store(new(time.Now()))
		return err
	}
	c.failed.Store(nil)
	var problems []error
	for _, p := range problemsOf(s.Status().Problems) {
		problems = append(problems, errors.New(p.String()))
	}
	return errors.Join(problems...)
}

// lastTime limits a round that nobody has asked for, but that somebody waits for.
const lastTime = 10 * time.Second

// Flush uploads what the store lacks, before the node stops or sleeps. It gives up after a while, or when ctx ends: a
// later round goes on with the upload.
func (c *Client) Flush(ctx context.Context) {
	s := c.running()
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lastTime)
	defer cancel()
	defer time.AfterFunc(time.Second, func() { c.c.Log.Info("uploading the last changes to the store") }).Stop()
	if err := s.Flush(ctx); err != nil && !errors.Is(err, control.ErrPaused) && !errors.Is(err, replica.ErrStopped) {
		c.failed.Store(new(time.Now()))
		c.c.Log.Warn("stopping before everything is uploaded to the store", "cause", err, "paths", s.Status().Pending,
			"remedy", "start the folder again, or run resonate sync")
	}
}

// FlushAtStop is Flush, unless an upload has just failed or was given up.
func (c *Client) FlushAtStop(ctx context.Context) {
	if failed := c.failed.Load(); failed == nil || time.Since(*failed) >= time.Second {
		c.Flush(ctx)
	}
}

// AnnounceRemoval writes the head from which the machines that meet only in the store learn that a member was removed.
// If that fails, a later round does it.
func (c *Client) AnnounceRemoval(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastTime)
	defer cancel()
	if s, err := c.rounds(); err == nil {
		_ = s.Sync(ctx) // the removal of a writer stops the store, which is an error
	}
}

// Resume keeps a store that has stopped.
func (c *Client) Resume(ctx context.Context) error {
	s, err := c.rounds()
	if err != nil {
		return err
	}
	return s.Resume(ctx)
}

// Check reads and verifies every object. A round then repairs what this node can, and collects the garbage.
func (c *Client) Check(ctx context.Context) (control.StoreCheck, error) {
	s, err := c.rounds()
	if err != nil {
		return control.StoreCheck{}, err
	}
	r, err := s.Check(ctx, nil)
	if err == nil {
		if err := s.Collect(ctx); err != nil {
			r.Problems = append(r.Problems, storesync.Problem{Cause: err.Error()})
		}
	}
	return control.StoreCheck{
		Heads: r.Heads, Segments: r.Segments, Packs: r.Packs, Files: r.Files, Bytes: r.Bytes, Problems: problemsOf(r.Problems),
	}, err
}

// member returns the store among the members, and false if there is none.
func (c *Client) member() (members.Member, bool) {
	for _, m := range c.c.Replica.Members().List() {
		if m.Store && !m.Forgotten {
			return m, true
		}
	}
	return members.Member{}, false
}

// id returns the ID of the store that this node uses, or else of the one among the members. It is zero without both.
func (c *Client) id() members.ID {
	if u := c.current.Load(); u != nil && u.access != nil {
		return u.keys.Member.ID()
	}
	m, _ := c.member()
	return m.ID
}
