// Package userlocks is the interface of users and scripts to the cluster's locks. Package locking decides who holds a
// lock, and locking/lockservice connects a node to that service. This package adds what a lock means for the folder.
//
//   - [Locker] implements control.Locker. It fetches the newest version when a lock is granted, and publishes the
//     changes before the lock is released.
//     A lock on a path follows its holder's renames (documents.go).
//   - [Files] implements control.Files. It writes the files that scripts upload, under locks.
//   - [Notes] reports each lock event to the audit log and to listeners, once.
//
// follow.go decides which names a lock has after a rename. WatchOthers (marks.go) reports what other machines have
// locked, for -mark-locked and the mount.
package userlocks

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"resonate/fusefs"
	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// A Locker gives users and scripts access to the cluster's locks. It records the locks that were requested through this
// node, and how they ended. It is safe for concurrent use.
type Locker struct {
	lockService *lockservice.Service
	self        locking.NodeID
	host        func() string // returns this node's label
	members     func() map[merkle.NodeID]members.Member
	log         *slog.Logger
	files       *replica.Replica // nil if the node has no folder
	notes       *Notes
	note        func(c *locking.Claim, why string) // records the forced release of another node's lock
	readOnly    bool                               // -partition readonly: changes wait while there are no locks

	mu   sync.Mutex
	own  map[locking.RequestID]*ownLock
	over []locking.RequestID // the keys of own that have ended, oldest first

	documents *documents // the locks on paths, which follow renames

	mount atomic.Pointer[fusefs.View] // nil if there is no mount
}

var _ control.Locker = (*Locker)(nil)

// maxOver is how many ended locks are remembered.
const maxOver = 4096

// An ownLock is a lock that was requested through this node.
type ownLock struct {
	lock  control.Lock
	ended *lockservice.Ended
	done  chan struct{} // closed when the lock ends
	err   error         // why it ended; wraps ErrNotHeld; nil until done is closed
	freed bool          // its holder released it
	heard time.Time     // when a client last referred to it

	abandoned time.Time // when publishBeforeExpiry acts, unless the lock is renewed
}

// setExpiry records that the lock lasts for ttl from begun.
func (o *ownLock) setExpiry(begun time.Time, ttl time.Duration) {
	expires := begun.Add(ttl)
	o.lock.Expires, o.abandoned = &expires, expires.Add(-min(lastMoments, ttl/3))
}

// Config holds the dependencies of a Locker.
type Config struct {
	LockService *lockservice.Service
	Replica     *replica.Replica
	Notes       *Notes // of the same replica
	ReadOnly    bool   // changes wait in the folder while no lock is granted
	Log         *slog.Logger
}

// New returns the Locker of one node.
func New(c Config) *Locker {
	l := &Locker{
		lockService: c.LockService, self: locking.NodeID(c.Replica.Node()), host: c.Replica.Label, log: c.Log, files: c.Replica,
		members: func() map[merkle.NodeID]members.Member { return byNode(c.Replica.Members().List()) },
		notes:   c.Notes, note: c.Notes.noteForced, readOnly: c.ReadOnly, own: make(map[locking.RequestID]*ownLock),
	}
	l.documents = newDocuments(l)
	return l
}

func byNode(list []members.Member) map[merkle.NodeID]members.Member {
	out := make(map[merkle.NodeID]members.Member)
	for _, m := range list {
		out[merkle.NodeID(m.ID)] = m
	}
	return out
}

// Renew implements control.Locker. It gives a lock a new TTL.
func (l *Locker) Renew(ctx context.Context, id string, ttl time.Duration) (control.Lock, error) {
	key, o, err := l.find(id)
	switch {
	case errors.Is(err, control.ErrNotFound):
		return l.renewForeign(ctx, key, ttl, err)
	case err != nil:
		return control.Lock{}, err
	}
	begun := time.Now()
	switch err := l.documents.renew(ctx, key, ttl); {
	case errors.Is(err, lockservice.ErrLost):
		l.lost(key, &lockservice.Ended{Cause: locking.Expired})
		return control.Lock{}, o.err
	case err != nil:
		return control.Lock{}, control.ErrNoMajority
	}
	l.mu.Lock()
	o.setExpiry(begun, ttl)
	lock := o.lock
	l.mu.Unlock()
	return l.documents.renamed(lock, key), nil
}

// find returns a held lock of this node. The error wraps ErrNotHeld or ErrNotFound if there is none.
func (l *Locker) find(id string) (key locking.RequestID, o *ownLock, err error) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != len(key) {
		return key, nil, fmt.Errorf("lock %.64q: %w", id, control.ErrNotFound)
	}
	key = l.documents.original(locking.RequestID(b))
	l.mu.Lock()
	defer l.mu.Unlock()
	if o = l.own[key]; o == nil {
		return key, nil, fmt.Errorf("lock %s: %w", id, control.ErrNotFound)
	}
	o.heard = time.Now()
	return key, o, o.err
}
