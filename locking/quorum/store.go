package quorum

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"

	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// This file keeps a log and its votes on disk, with the raft-wal library. A full or failing disk must cost the node
// only its vote, and not crash the program: see store. rewrite.go makes a log safe to use again after a failure.

// segmentSize is the preallocated size of a log file, in bytes. The library's default of 64 MiB is meant for servers.
const segmentSize = 2 << 20

// A diskError means that the log cannot be written or read. The node does not vote meanwhile, and retries by itself.
type diskError struct {
	Dir string
	Err error
}

func (e *diskError) Error() string {
	return fmt.Sprintf("lock log %s: %v: this node cannot vote until that is fixed (is there space on the disk?)", e.Dir, e.Err)
}

func (e *diskError) Unwrap() error { return e.Err }

// store keeps the log and the votes on disk. Raft panics if it cannot write the term or read an entry. So the first
// failure is final: nothing more is written, calls whose failure Raft would not survive block, and the store's owner is
// notified. The owner closes the streams, calls release, and shuts Raft down, which has promised nothing meanwhile.
type store struct {
	dir      string
	wal      *wal.WAL
	fault    func(op string) error // for tests: fails an operation before it is tried
	broken   func()                // called at the first failure
	released chan struct{}
	once     sync.Once

	mu  sync.Mutex
	err *diskError
	end mark // the furthest entry that the log had before entries were dropped from its end

	cached [2]raft.Log // the lowest and the highest entry that were read since entries were last dropped
	drops  int         // how often entries were dropped
}

var (
	_ raft.LogStore          = (*store)(nil)
	_ raft.StableStore       = (*store)(nil)
	_ raft.MonotonicLogStore = (*store)(nil)
)

// openStore opens the log in dir, creating it if needed.
func openStore(dir string, log hclog.Logger, fault func(string) error, broken func()) (*store, error) {
	s := &store{dir: dir, fault: fault, broken: broken, released: make(chan struct{})}
	err := s.try("open")
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = durable.SyncDir(filepath.Dir(dir))
	}
	if err == nil {
		err = beginUse(dir)
	}
	if err == nil {
		s.wal, err = openWAL(dir, log)
	}
	if err != nil {
		return nil, &diskError{dir, err}
	}
	if err := s.loadFurthest(); err != nil {
		return nil, &diskError{dir, errors.Join(err, s.wal.Close())}
	}
	return s, nil
}

// openWAL opens the log's files. If raft-wal fails, it leaves its database open and locked, so openWAL closes that.
// Otherwise the next attempt would wait for the lock forever.
func openWAL(dir string, log hclog.Logger) (*wal.WAL, error) {
	meta := new(logMeta)
	files := wal.WithSegmentFiler(segment.NewFiler(dir, logFiles{fs.New()}))
	w, err := wal.Open(dir, wal.WithLogger(log), wal.WithSegmentSize(segmentSize), wal.WithMetaStore(meta), files)
	if err != nil {
		return nil, errors.Join(err, meta.Close())
	}
	return w, nil
}

func (s *store) try(op string) error {
	if s.fault == nil {
		return nil
	}
	return s.fault(op)
}

// release unblocks the calls that wait after a failure, so that Raft can shut down. It may be called more than once.
func (s *store) release() { s.once.Do(func() { close(s.released) }) }

func (s *store) close() error {
	err := s.wal.Close()
	if err == nil && s.problem() == nil {
		err = endUse(s.dir)
	}
	return err
}

// failed records a failure, and returns the error that the store returns from now on.
func (s *store) failed(err error) error {
	s.mu.Lock()
	first := s.err == nil
	if first {
		s.err = &diskError{s.dir, err}
	}
	err = s.err
	s.mu.Unlock()
	if first {
		s.broken()
	}
	return err
}

// problem returns the store's failure, or nil.
func (s *store) problem() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		return nil
	}
	return s.err
}

// write runs a write operation, unless the store has failed.
func (s *store) write(op string, do func() error) error {
	if err := s.problem(); err != nil {
		return err
	}
	err := s.try(op)
	if err == nil {
		err = do()
	}
	if err != nil {
		return s.failed(fmt.Errorf("%s: %w", op, err))
	}
	return nil
}

func (s *store) IsMonotonic() bool           { return true }
func (s *store) FirstIndex() (uint64, error) { return s.wal.FirstIndex() }
func (s *store) LastIndex() (uint64, error)  { return s.wal.LastIndex() }
func (s *store) StoreLog(l *raft.Log) error  { return s.StoreLogs([]*raft.Log{l}) }
func (s *store) Get(key []byte) ([]byte, error) {
	return s.wal.Get(key)
}

func (s *store) GetUint64(key []byte) (uint64, error) { return s.wal.GetUint64(key) }

// longAtStart is the number of log entries beyond which a node takes a snapshot when it starts. Raft's own timer never
// fires in a daemon that runs for under a minute, and each start reads all entries since the last snapshot.
const longAtStart = 4 * trailing

// endIfLong returns the index of the last entry if the log has so many entries that a snapshot is due at startup
// (longAtStart), and else 0.
func (s *store) endIfLong() uint64 {
	first, firstErr := s.FirstIndex()
	last, err := s.LastIndex()
	if errors.Join(firstErr, err) != nil || last-first < longAtStart {
		return 0
	}
	return last
}

func (s *store) StoreLogs(logs []*raft.Log) error {
	return s.write("append entries", func() error { return s.wal.StoreLogs(logs) })
}

func (s *store) DeleteRange(from, to uint64) error {
	if err := s.write("write the end of the log", func() error { return s.keepFurthest(to) }); err != nil {
		return err
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cached, s.drops = [2]raft.Log{}, s.drops+1
	}()
	return s.write("drop entries", func() error { return s.wal.DeleteRange(from, to) })
}

func (s *store) Set(key, value []byte) error {
	return s.write("write vote", func() error { return s.wal.Set(key, value) })
}

// SetUint64 never returns an error, because Raft would panic. On failure it blocks until release. After that, nothing
// that Raft does in the term reaches another node, and no vote can be written.
func (s *store) SetUint64(key []byte, value uint64) error {
	if s.write("write term", func() error { return s.wal.SetUint64(key, value) }) != nil {
		<-s.released
	}
	return nil
}

// GetLog returns no error other than raft.ErrLogNotFound. On any other failure it blocks until release, and then
// returns a no-op entry.
func (s *store) GetLog(index uint64, l *raft.Log) error {
	err := s.problem()
	if err == nil {
		if err = s.try("read entry"); err == nil {
			err = s.read(index, l)
		}
		if err == nil || errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		s.failed(fmt.Errorf("read entry %d: %w", index, err))
	}
	<-s.released
	*l = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// read reads and checks an entry. It caches the lowest and the highest entry, because an idle leader asks for the last
// one and, for the library's metrics, the first one every few seconds.
func (s *store) read(index uint64, l *raft.Log) error {
	s.mu.Lock()
	ends, drops := s.cached, s.drops
	s.mu.Unlock()
	for _, kept := range ends {
		if index != 0 && index == kept.Index {
			*l = kept
			return nil
		}
	}
	if err := s.wal.GetLog(index, l); err != nil {
		return err
	}
	if err := checkEntry(l); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case drops != s.drops:
	case s.cached[0].Index == 0:
		s.cached = [2]raft.Log{*l, *l}
	case index < s.cached[0].Index:
		s.cached[0] = *l
	case index > s.cached[1].Index:
		s.cached[1] = *l
	}
	return nil
}

// A log that is shorter than a peer has seen it counts as an old copy. But a healthy log can get shorter, too: Raft
// drops entries that conflict with the leader's, and stores the leader's in a second step. So the store records its
// last entry before it drops it. An old copy also lacks that record, and is still detected.

// furthestKey is the key under which the stable store records the furthest entry that the log had before it was
// truncated.
var furthestKey = []byte("FurthestEntry")

// furthest returns the last entry that the log had before it was truncated, or zero if it never was.
func (s *store) furthest() mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.end
}

func (s *store) loadFurthest() error {
	b, err := s.wal.Get(furthestKey)
	if err == nil {
		err = format.Decode(b, s.end.fields)
	}
	if err != nil {
		return fmt.Errorf("read the end of the log: %w", err)
	}
	return nil
}

// keepFurthest records the last entry, if it is among those up to an index that are about to be dropped.
func (s *store) keepFurthest(dropped uint64) error {
	index, err := s.wal.LastIndex()
	if err != nil || index == 0 || index > dropped {
		return err
	}
	var last raft.Log
	if err := s.wal.GetLog(index, &last); err != nil {
		return err
	}
	end := s.furthest().join(mark{logTerm: last.Term, index: index})
	if err := s.wal.Set(furthestKey, wire.Append(nil, end.fields)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end = end
	return nil
}
