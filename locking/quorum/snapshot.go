package quorum

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hashicorp/raft"

	"resonate/pkg/fs/durable"
)

// This file works around the Raft library's handling of snapshots. Version 1.7.3 mishandles a follower whose log
// extends beyond a snapshot of the leader. It refuses entries that directly follow its own snapshot. When it is then
// sent the snapshot, it deletes entries that it has acknowledged, still counts them as present, and panics when they
// are committed. The transport (serve.go) shields it from those requests.

// after returns the append request without the entries up to compacted. Those are committed, so they match any
// leader's.
func (q *request) after(compacted uint64) *request {
	if q.index > compacted {
		return q
	}
	rest := *q
	rest.index, rest.logTerm = 0, 0
	rest.commit = min(q.commit, q.index+uint64(len(q.entries)))
	rest.entries = q.entries[min(compacted-q.index, uint64(len(q.entries))):]
	return &rest
}

// handleSnapshot makes Raft install a leader's snapshot, unless this log already has the snapshot's last entry.
func (t *transport) handleSnapshot(c *caller, q *request) (answer, error) {
	data := io.LimitReader(c.r, int64(q.size))
	a, err := t.handleAppend(c, &request{kind: kindAppend, term: q.term, index: q.index, logTerm: q.logTerm})
	if err != nil {
		return answer{}, err
	}
	if a.granted || a.term > q.term {
		_, err = io.Copy(io.Discard, data)
		return answer{term: a.term, granted: a.granted}, err
	}
	r, err := t.submit(&raft.InstallSnapshotRequest{
		RPCHeader: t.header(c.id, c.log), SnapshotVersion: raft.SnapshotVersionMax, Term: q.term,
		LastLogIndex: q.index, LastLogTerm: q.logTerm, Configuration: q.config, ConfigurationIndex: q.configIndex, Size: int64(q.size),
	}, data)
	done, ok := r.(*raft.InstallSnapshotResponse)
	if !ok {
		return answer{}, err
	}
	if done.Success && a.lastIndex >= q.index {
		t.host.finish(stopLogReplaced)                           // Raft restarts, and so forgets the deleted entries
		return answer{}, errors.New("the log is being reopened") // the leader repeats the request
	}
	return answer{term: done.Term, granted: done.Success}, err
}

// compacted returns the last index that a snapshot has replaced.
func (i *instance) compacted() uint64 {
	switch first, err := i.store.FirstIndex(); {
	case err != nil:
		return 0
	case first > 0:
		return first - 1
	}
	return i.position().index
}

// dropEntriesBeforeSnapshot deletes entries that end before the latest snapshot. They remain after a crash between
// writing a leader's snapshot and deleting the older entries, and no new entry could be appended to them.
func dropEntriesBeforeSnapshot(s *store, snaps raft.SnapshotStore) error {
	list, err := snaps.List()
	first, firstErr := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if err = errors.Join(err, firstErr, lastErr); err == nil && len(list) > 0 && last > 0 && last < list[0].Index {
		return s.DeleteRange(first, last)
	}
	return err
}

// logSnapshots are the snapshots of a log that is in use.
type logSnapshots struct {
	raft.SnapshotStore
	log raft.LogStore
}

// List fails if the snapshot that the log follows is missing. The library skips a snapshot that it cannot read, and
// then panics for lack of the entries in it.
func (s logSnapshots) List() ([]*raft.SnapshotMeta, error) {
	first, firstErr := s.log.FirstIndex()
	list, err := s.SnapshotStore.List()
	if err = errors.Join(err, firstErr); err == nil && first > 1 && (len(list) == 0 || first > list[0].Index+1) {
		return nil, fmt.Errorf("the log begins at entry %d, and no snapshot of the earlier ones can be read", first)
	}
	return list, err
}

// A snapshotStore wraps the library's store, and syncs the directories of a new snapshot, which the library omits.
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir string
}

func (q *Quorum) snapshots(dir string) (raft.SnapshotStore, error) {
	s, err := raft.NewFileSnapshotStoreWithLogger(dir, 1, q.hclog)
	if err != nil {
		return nil, &diskError{dir, err}
	}
	return snapshotStore{s, dir}, nil
}

func (s snapshotStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	err = errors.Join(durable.SyncDir(filepath.Join(s.dir, "snapshots", sink.ID()+".tmp")), durable.SyncDir(s.dir))
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}
