package storesync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// This file has the Store, its main loop, and the requests that other goroutines make of it. doc.go describes the
// whole.

// Options has the dependencies and the settings of a Store.
type Options struct {
	Replica  *replica.Replica // its members include the store
	Backend  backend.Backend
	Keys     *format.Keys
	Dir      string // for this machine's records of the store, and its cache
	SendOnly bool   // the node takes no changes, so it only writes
	Log      *slog.Logger
	Received func() uint64 // counts the bytes that the backend has received, for the progress; it may be nil

	// Suspension returns why this machine refuses to sync with a member for now, or nil. It may be nil itself.
	Suspension func(node string) error

	Poll  time.Duration // the interval at which the store is checked for new heads; zero: a minute
	Quiet time.Duration // how long steady work has to pause before an early round; zero: 10 seconds
}

// A Store syncs one replica with one store. Its methods are safe for concurrent use. Those that work on the store need
// Run to be running.
type Store struct {
	o    Options
	self merkle.NodeID

	requests chan request
	wake     signal
	ended    chan struct{} // closed when Run has returned
	preemption

	local *local
	heads
	index   index
	history history
	writeState
	replayState
	caughtUp bool      // the replica has applied a whole head since the start
	readLast bool      // this machine has stopped uploading, and has fetched all that was left
	retryAt  time.Time // when the next round tries again what has failed
	waiting  int       // paths that waited for a content in the last round
	failure  error     // of the last round
	again    retryPlan // when to retry ahead of the next regular round

	mu             sync.Mutex
	status         Status
	receivedBefore uint64 // Options.Received when the downloads began
}

// A request is work for the goroutine of Run.
type request struct {
	do   func(context.Context) error
	done chan error
}

// errEnded is the result of a request that Run has not finished.
var errEnded = errors.New("the store is no longer in use")

// New returns a Store. It reads o.Dir, and does not contact the store.
func New(o Options) (*Store, error) {
	o.Poll, o.Quiet = cmp.Or(o.Poll, time.Minute), cmp.Or(o.Quiet, 10*time.Second)
	local, err := openLocal(o.Dir, o.Replica.Node())
	if err != nil {
		return nil, err
	}
	if o.Received == nil {
		o.Received = func() uint64 { return 0 }
	}
	s := &Store{
		o: o, self: o.Replica.Node(), local: local, heads: newHeads(),
		requests: make(chan request), wake: make(signal, 1), ended: make(chan struct{}),
		withdrawn: make(map[format.ID]bool), listsAhead: make(map[merkle.Hash]merkle.BlockList),
		refused:   make(map[format.Name]error),
		interrupt: make(signal, 1), edited: make(signal, 1),
	}
	s.loadSound()
	return s, nil
}

// Run syncs with the store repeatedly until ctx ends. It returns nil: whatever goes wrong is shown by Status, and tried
// again.
func (s *Store) Run(ctx context.Context) error {
	defer close(s.ended)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { s.watchChanges(ctx) })
	watching.Go(func() { s.watchSleeps(ctx) })
	next := request{do: s.round}
	for ctx.Err() == nil {
		err := next.do(ctx)
		if s.endDownloads(); ctx.Err() != nil {
			break
		}
		if s.publish(); next.done != nil {
			next.done <- err
		}
		if next = (request{do: s.round}); !errors.Is(err, errInterrupted) || s.isFlushing() {
			next = s.awaitWork(ctx)
		}
	}
	s.withdraw(ctx)
	return nil
}

// awaitWork returns the next work for Run: another goroutine's request, or a round of syncing once the polling interval
// has passed, a retry is due, or a change is to be uploaded.
func (s *Store) awaitWork(ctx context.Context) request {
	poll, again := time.After(timers.UntilTick(s.o.Poll)), s.again.timer()
	for {
		select {
		case r := <-s.requests:
			return r
		case <-s.edited:
			if !s.overdue() {
				continue
			}
		case <-s.wake:
			s.again = retryPlan{} // the network may need a few seconds more
			s.retryAt = time.Time{}
		case <-again:
		case <-poll:
		case <-ctx.Done():
		}
		return request{do: s.round}
	}
}

// call runs do on the goroutine of Run, and repeats it for as long as it is interrupted. If ctx ends first, call
// returns, but a do that has started keeps running.
func (s *Store) call(ctx context.Context, do func(context.Context) error) error {
	for {
		if err := s.callOnce(ctx, do); !errors.Is(err, errInterrupted) {
			return err
		}
	}
}

func (s *Store) callOnce(ctx context.Context, do func(context.Context) error) error {
	r := request{do, make(chan error, 1)}
	for requests := s.requests; ; requests = nil {
		select {
		case requests <- r:
		case err := <-r.done:
			return err
		case <-s.ended:
			return errEnded
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Wake makes the Store sync soon, without waiting for the polling interval.
func (s *Store) Wake() { s.wake.raise() }

// uploadTries is how many rounds Sync runs for a file that changes while it is uploaded.
const uploadTries = 5

// Sync syncs with the store once. It returns nil when the replica has all that can be read from the store, and the
// store has this machine's head with its contents. That head has the changes that were published before the call.
func (s *Store) Sync(ctx context.Context) error {
	if stamp, err := s.o.Replica.LastOwnChange(ctx); err == nil {
		s.want(stamp)
	}
	return s.call(ctx, func(ctx context.Context) error {
		for try := 1; ; try++ {
			if err := cmp.Or(s.fullRound(ctx), s.unapplied()); err != nil || len(s.due) == 0 {
				return err
			}
			if try == uploadTries || timers.Sleep(ctx, exportPause) != nil {
				p := s.notUploaded()
				return errors.New(p.Cause + "; " + p.Remedy)
			}
		}
	})
}

// Flush uploads what the store lacks, small changes first. Downloads and other work wait meanwhile. If nothing is
// lacking, it does not contact the store.
func (s *Store) Flush(ctx context.Context) error {
	if stored, err := s.isStored(ctx); stored || err != nil {
		return err
	}
	defer s.wantNext(ctx)()
	s.flushes.Add(1)
	defer s.flushes.Add(-1)
	s.interrupt.raise()
	s.thisMaintenance.interrupt()
	err := s.callOnce(ctx, func(ctx context.Context) error {
		if s.failure != nil { // the round may fail before it updates the status
			s.assess(ctx)
		}
		if stored, err := s.isStored(ctx); stored || err != nil {
			return err
		}
		return s.fullRound(ctx)
	})
	if errors.Is(err, errInterrupted) { // only the downloads are unfinished
		return nil
	}
	return err
}

// isStored reports whether the store is known to have the replica's tree, with its contents.
func (s *Store) isStored(ctx context.Context) (bool, error) {
	root, _, err := s.o.Replica.Export(ctx, nil)
	status := s.Status()
	return err == nil && status.Uploaded && status.Root == root.State, err
}

// Collect syncs with the store, and runs the daily garbage collection now.
func (s *Store) Collect(ctx context.Context) error {
	return s.call(ctx, func(ctx context.Context) error {
		s.local.Collected = time.Time{}
		return s.fullRound(ctx)
	})
}

// Resume uses the store again after a machine was removed, or another one has written under this node's ID. It also
// accepts that heads are missing or older than before.
func (s *Store) Resume(ctx context.Context) error {
	return s.call(ctx, func(ctx context.Context) error {
		if err := s.accept(ctx); err != nil {
			return err
		}
		return s.fullRound(ctx)
	})
}
