package quorum

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// This file connects the caller's state machine to Raft, and adds the table's generation to the log and its snapshots.

// A Machine is the state machine that the log drives. It gets the same commands, in the same order, on every voter. Its
// methods are never called concurrently, and must not call the Quorum.
type Machine interface {
	// Apply applies the command at index, and returns the reply for its proposer. It may retain command. Indexes
	// increase, but may have gaps.
	Apply(index uint64, command []byte) (reply []byte)
	// Raise sets the generation for the commands that follow. It is called in log order, and again after Restore.
	Raise(generation uint64)
	// Snapshot returns the whole state, in memory that is not modified afterwards.
	Snapshot() []byte
	// Restore replaces the whole state with a snapshot, or with an empty table if snapshot is nil. It may retain
	// snapshot.
	Restore(snapshot []byte) error
}

// A log entry is one of these bytes, followed by a command or by a generation as a uvarint. A snapshot is the
// generation as a uvarint, followed by the machine's snapshot.
const (
	entryCommand = 1
	entryRaise   = 2
)

func commandEntry(command []byte) []byte { return append([]byte{entryCommand}, command...) }

func raiseEntry(generation uint64) []byte {
	return binary.AppendUvarint([]byte{entryRaise}, generation)
}

// fsmAdapter adapts a Machine to raft.FSM.
type fsmAdapter struct {
	machine     Machine
	generation  atomic.Uint64
	applied     atomic.Uint64 // the index of the last applied entry
	grown       atomic.Int64  // bytes of entries since the last snapshot
	dueAt       uint64        // if not 0, a snapshot is due once the entry with this index is applied
	snapshotDue func()        // called when a snapshot is due
	committed   atomic.Pointer[raft.Configuration]
	configured  func() // called when Raft commits a change of the voters
}

var (
	_ raft.FSM                = (*fsmAdapter)(nil)
	_ raft.ConfigurationStore = (*fsmAdapter)(nil)
)

// maxGrown is how much is logged between snapshots, in bytes.
const maxGrown = 8 << 20

// reset restores the machine to an empty table.
func (d *fsmAdapter) reset() error {
	if err := d.machine.Restore(nil); err != nil {
		return fmt.Errorf("create an empty table: %w", err)
	}
	return nil
}

// Apply returns the command's reply as a []byte, or nil if the entry is not a command.
func (d *fsmAdapter) Apply(l *raft.Log) any {
	defer d.applied.Store(l.Index)
	if d.grown.Add(int64(len(l.Data))) > maxGrown || d.dueAt != 0 && l.Index >= d.dueAt {
		d.grown.Store(0)
		d.dueAt = 0
		d.snapshotDue()
	}
	if len(l.Data) == 0 {
		return nil
	}
	switch rest := l.Data[1:]; l.Data[0] {
	case entryCommand:
		return d.machine.Apply(l.Index, rest)
	case entryRaise:
		g, n := binary.Uvarint(rest)
		if n == len(rest) && n > 0 && g > d.generation.Load() && g <= maxGeneration {
			d.generation.Store(g)
			d.machine.Raise(g)
		}
	}
	return nil // all nodes of this version ignore entry types of later versions alike
}

// StoreConfiguration receives each committed configuration.
func (d *fsmAdapter) StoreConfiguration(_ uint64, c raft.Configuration) {
	d.committed.Store(&c)
	d.configured()
}

func (d *fsmAdapter) Snapshot() (raft.FSMSnapshot, error) {
	d.grown.Store(0)
	return snapshotOf(d.generation.Load(), d.machine.Snapshot()), nil
}

func (d *fsmAdapter) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot+1))
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	g, state, err := openSnapshot(b)
	if err != nil {
		return err
	}
	if err := d.machine.Restore(state); err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	d.generation.Store(g)
	d.machine.Raise(g)
	return nil
}

// openSnapshot returns the generation and the machine's state, which is never nil.
func openSnapshot(b []byte) (uint64, []byte, error) {
	if len(b) > maxSnapshot {
		return 0, nil, malformed("a snapshot of more than %d bytes", maxSnapshot)
	}
	g, n := binary.Uvarint(b)
	if n <= 0 || g > maxGeneration {
		return 0, nil, malformed("a snapshot's generation")
	}
	return g, b[n:], nil
}

type snapshot []byte

func snapshotOf(generation uint64, state []byte) snapshot {
	return append(binary.AppendUvarint(nil, generation), state...)
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
