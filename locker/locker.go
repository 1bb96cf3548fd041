// Package locker is the cluster's locks as people and scripts see them. Package locking decides who holds a lock, and
// locking/desk reaches that decision from one node. This package adds what a lock means for the folder.
//
//   - [Locker] serves control.Locker. It brings the newest version when a lock is granted, and publishes what was
//     changed before the lock is released.
//   - [Files] serves control.Files. It puts the files of scripts, under locks.
//   - [Notes] tells the audit and the listeners what became of each lock, once.
package locker

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"resonate/control"
	"resonate/fusefs"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/members"
	"resonate/merkle"
	"resonate/replica"
)

// A Locker is the cluster's locks as people and scripts see them. It remembers the locks that were asked for through
// this node, and how they ended. It is safe for concurrent use.
type Locker struct {
	desk    *desk.Desk
	self    locking.NodeID
	host    string
	members func() map[merkle.NodeID]members.Member
	log     *slog.Logger
	files   *replica.Replica                   // nil: there are no files that paths are of
	note    func(c *locking.Claim, why string) // is told which lock of another node was ended by force
	holds   bool                               // without locks, changes wait in the folder: -partition readonly

	mu   sync.Mutex
	own  map[locking.RequestID]*ownLock
	over []locking.RequestID // of own: those that have ended, the first first

	mount atomic.Pointer[fusefs.View] // nil: there is none
}

var _ control.Locker = (*Locker)(nil)

// maxOver is how many locks that have ended are remembered.
const maxOver = 4096

// An ownLock is one that was asked for through this node.
type ownLock struct {
	lock  control.Lock
	ended *desk.Ended
	done  chan struct{} // closed when it is over
	err   error         // why: valid then; ErrNotHeld
	freed bool          // by its holder
	heard time.Time     // when somebody last asked something about it

	abandoned time.Time // unless renewed until then, its end is prepared for: letOutInTime
}

// lasts notes the time that a lock has from begun on.
func (o *ownLock) lasts(begun time.Time, ttl time.Duration) {
	expires := begun.Add(ttl)
	o.lock.Expires, o.abandoned = &expires, expires.Add(-min(lastMoments, ttl/3))
}

// Config holds the parts that a Locker puts together.
type Config struct {
	Desk     *desk.Desk
	Replica  *replica.Replica
	Notes    *Notes // of the same replica
	ReadOnly bool   // changes wait in the folder while no lock is granted
	Log      *slog.Logger
}

// New returns the locks of one node.
func New(c Config) *Locker {
	return &Locker{
		desk: c.Desk, self: locking.NodeID(c.Replica.Node()), host: c.Replica.Name(), log: c.Log, files: c.Replica,
		members: func() map[merkle.NodeID]members.Member { return byNode(c.Replica.Members().List()) },
		note:    c.Notes.noteForced, holds: c.ReadOnly, own: make(map[locking.RequestID]*ownLock),
	}
}

func byNode(list []members.Member) map[merkle.NodeID]members.Member {
	out := make(map[merkle.NodeID]members.Member)
	for _, m := range list {
		out[merkle.NodeID(m.ID)] = m
	}
	return out
}

// Renew gives a lock another TTL: see control.Locker.
func (l *Locker) Renew(ctx context.Context, id string, ttl time.Duration) (control.Lock, error) {
	key, o, err := l.find(id)
	switch {
	case errors.Is(err, control.ErrNotFound):
		return l.renewForeign(ctx, key, ttl, err)
	case err != nil:
		return control.Lock{}, err
	}
	begun := time.Now()
	switch err := l.desk.Renew(ctx, key, ttl); {
	case errors.Is(err, desk.ErrLost):
		l.end(key, false, fmt.Errorf("%s: %w", locking.Expired, control.ErrNotHeld))
		return control.Lock{}, o.err
	case err != nil:
		return control.Lock{}, control.ErrNoMajority
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	o.lasts(begun, ttl)
	return o.lock, nil
}

// find returns a lock of this node that is held; ErrNotHeld or ErrNotFound where there is none.
func (l *Locker) find(id string) (key locking.RequestID, o *ownLock, err error) {
	b, err := hex.DecodeString(id)
	if err != nil || len(b) != len(key) {
		return key, nil, fmt.Errorf("lock %.64q: %w", id, control.ErrNotFound)
	}
	copy(key[:], b)
	l.mu.Lock()
	defer l.mu.Unlock()
	if o = l.own[key]; o == nil {
		return key, nil, fmt.Errorf("lock %s: %w", id, control.ErrNotFound)
	}
	o.heard = time.Now()
	select {
	case <-o.done:
		return key, o, o.err
	default:
		return key, o, nil
	}
}
