package quorum

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// This file has the methods that change a node's role: founding a table, following one, taking over, and starting a log
// for a leader to fill. The package comment lists the roles.

// Found makes this node the only voter of a new table, whose generation is above all that it has seen. The node's
// previous table is discarded. It becomes the leader shortly afterwards: see Status.
func (q *Quorum) Found() error {
	return q.change(func(r *record) error {
		q.clearLog()
		r.enter(newID(), r.highest()+1)
		r.log, r.founded, r.alone, r.restored = newID(), true, true, false
		return nil
	}, nil)
}

// Follow makes this node a client of another node's table, which has the given generation. The node's previous table is
// discarded. The leader may later make the node a voter, without a further call. Follow fails with ErrRaise unless the
// generation is above all that this node has seen.
func (q *Quorum) Follow(table TableID, generation uint64) error {
	if table == (TableID{}) || generation == 0 || generation >= maxGeneration {
		return fmt.Errorf("follow table %s of generation %d: %w", table, generation, errFormat)
	}
	low := func(r *record) error {
		if seen := r.highest(); generation <= seen && seen > 0 {
			return fmt.Errorf("follow table %s of generation %d: %w: %d", table, generation, ErrRaise, seen)
		}
		return nil
	}
	q.mu.Lock()
	same, early := q.record.table == table, low(q.record)
	q.mu.Unlock()
	if same {
		return nil
	}
	if early != nil { // keep the current log running, because others may depend on its leader
		return early
	}
	return q.change(func(r *record) error {
		if err := low(r); err != nil {
			return err
		}
		q.clearLog()
		r.enter(table, generation)
		r.shared = true
		r.marks = make(map[NodeID]peerLog)
		return nil
	}, nil)
}

// TakeOver makes this node the only voter. It is a manual step for when the other voters are permanently lost. A voter
// keeps its log, and a client starts an empty one. Either way the result is a new table with a higher generation, which
// the others follow if they do return.
func (q *Quorum) TakeOver() error {
	q.mu.Lock()
	voter := q.record.log != LogID{} && q.record.identity != logIdentity{}
	if i := q.current.Load(); i != nil && len(i.configuration().Servers) == 0 {
		voter = false // a leader was about to send this node the log, but has not
	}
	q.mu.Unlock()
	if !voter {
		if err := q.Found(); err != nil {
			return err
		}
		return q.Share()
	}
	// Save the record first: a log in which only this node votes must not have the ID of the others' table.
	return q.change(func(r *record) error {
		r.enter(newID(), r.highest()+1)
		r.shared, r.alone, r.founded = true, true, true
		return nil
	}, q.forceSoleVoter)
}

// change gives this node another role. It stops the running log, calls f to modify the record that stores the role,
// saves it, calls then if it is not nil, and starts the log that the record names. If f or the save fails, the previous
// state continues.
func (q *Quorum) change(f func(*record) error, then func() error) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errStopped
	}
	if i := q.current.Load(); i != nil {
		if err := q.halt(i); err != nil {
			q.log.Warn("the lock log was not closed cleanly", "cause", err)
		}
	}
	defer q.wake()
	q.retryAt, q.problem = time.Time{}, nil
	old := *q.record
	err := f(q.record)
	if err == nil {
		err = q.save()
	}
	if err != nil {
		*q.record = old
		q.raisedTo.Store(old.generation)
		return err
	}
	if then != nil {
		if err := then(); err != nil {
			return err
		}
	}
	if err := removeOtherLogs(q.config.Dir, q.record.log); err != nil {
		q.log.Warn("cannot remove an earlier lock log", "cause", err)
	}
	if q.record.log != (LogID{}) {
		q.tryStart(nil)
		return q.problem
	}
	return nil
}

// Share marks the table as used by other nodes, which ranks it above a lone node's table. Call it before granting
// anything to another node. It writes nothing if the table is already marked.
func (q *Quorum) Share() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.share()
}

func (q *Quorum) share() error {
	if q.record.shared {
		return nil
	}
	if err := update(q, &q.record.shared, true); err != nil {
		return err
	}
	q.wake()
	return nil
}

// Note records the table generations that another node has announced. If both nodes have the same table, a client
// learns in this way its generation, and whether other nodes use it. The generations of other tables let the leader
// raise this table above them (see Reconcile), and make a table that is founded here later start above them.
func (q *Quorum) Note(theirs TableState) error {
	if highest := max(theirs.Generation, theirs.Seen); highest >= maxGeneration {
		return fmt.Errorf("note generation %d: %w", highest, errFormat)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.record
	if theirs.Table != r.table || r.table == (TableID{}) {
		return update(q, &r.seen, max(r.seen, theirs.Generation, theirs.Seen))
	}
	err := update(q, &r.generation, max(r.generation, theirs.Generation))
	if err = errors.Join(err, update(q, &r.handOvers, r.after(theirs))); err != nil {
		return err
	}
	if err := update(q, &r.seen, max(r.seen, theirs.Seen)); err != nil || !theirs.Shared {
		return err
	}
	return q.share() // otherwise the table's nodes would rank tables differently
}

// update sets a field of q's record, the node's stored role and table, and saves the record if that is a change. If
// saving fails, the field keeps its old value. The caller holds the mutex.
func update[T comparable](q *Quorum, field *T, to T) error {
	before := *field
	if to == before {
		return nil
	}
	*field = to
	err := q.save()
	if err != nil {
		*field = before
		q.raisedTo.Store(q.record.generation)
	}
	return err
}

// Accept serves a stream that a peer opened with its Dial, and eventually closes it. The caller must have checked that
// the peer is a member. If this node is a client, it starts a log and becomes a prospective voter. On error, the caller
// still owns the stream and should refuse it.
func (q *Quorum) Accept(peer NodeID, s io.ReadWriteCloser) error {
	i := q.current.Load()
	if i == nil {
		var err error
		if i, err = q.startEmptyLog(); err != nil {
			return err
		}
	}
	return i.transport.accept(peer, s)
}

// startEmptyLog starts an empty log for a leader to fill.
func (q *Quorum) startEmptyLog() (*instance, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.record
	switch i := q.current.Load(); {
	case q.closed:
		return nil, errStopped
	case i != nil:
		return i, nil
	case q.problem != nil:
		return nil, q.problem
	case r.table == TableID{}:
		return nil, errNoTable
	case r.log != LogID{}:
		return nil, errors.New("the lock log is not running yet")
	}
	r.log = newID()
	if err := q.save(); err != nil {
		q.clearLog()
		return nil, err
	}
	q.tryStart(nil)
	if q.problem != nil {
		return nil, q.problem
	}
	q.wake()
	return q.current.Load(), nil
}

// Suspect reports that an answer from the leader is overdue. The leader is no longer presumed alive until it is heard
// from again.
func (q *Quorum) Suspect() {
	if i := q.current.Load(); i != nil {
		i.transport.suspect()
	}
}
