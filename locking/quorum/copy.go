package quorum

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// This file stores a Copy, which is the state of a table without its log, and starts a new log from one. Copies carry
// the table in a hand-over of the vote (vote.go), and preserve long-lived locks for a recovery (restored.go).

// A Copy is the state of a table outside of a log. A new log can start from it.
type Copy struct {
	Table      TableID
	Generation uint64
	Index      uint64 // State includes no log entry after this index
	Offer      LogID  // if the only voter hands over its vote with the copy: the ID of the new log
	State      []byte // for Machine.Restore
}

// MaxCopy bounds an encoded Copy, in bytes.
const MaxCopy = maxSnapshot

// maxIndex limits the index that a peer may send, so that a log which starts there cannot overflow.
const maxIndex = 1 << 62

// After reports whether c shows a later state than other does, or another table.
func (c Copy) After(other Copy) bool {
	return c.Table != other.Table || cmp.Or(cmp.Compare(c.Generation, other.Generation), cmp.Compare(c.Index, other.Index)) > 0
}

func (c *Copy) fields(w *wire.Codec) {
	wire.FullArray(w, 1, c.Table[:])
	wire.Uint(w, 2, &c.Generation)
	wire.Uint(w, 3, &c.Index)
	wire.Array(w, 4, c.Offer[:])
	wire.Bytes(w, 5, &c.State)
}

// Encode returns the message that DecodeCopy reads.
func (c Copy) Encode() []byte { return wire.Append(nil, c.fields) }

// DecodeCopy reads a message from a peer. The caller checks State.
func DecodeCopy(b []byte) (Copy, error) {
	if len(b) > MaxCopy {
		return Copy{}, fmt.Errorf("read copy of the lock table: %w", malformed("%d bytes", len(b)))
	}
	var c Copy
	err := format.Decode(b, c.fields)
	if err == nil && (c.Table == TableID{} || c.Generation >= maxGeneration || c.Index >= maxIndex || len(c.State) == 0) {
		err = malformed("table, generation, index or state")
	}
	if err != nil {
		return Copy{}, fmt.Errorf("read copy of the lock table: %w", err)
	}
	return c, nil
}

const (
	copyMagic = "resonate copy 1\n"
	copyName  = "copy"
)

// A copyFile stores the latest copy of the lock table that this node has. It has its own mutex, so that writing it
// delays nothing else.
type copyFile struct {
	path string
	mu   longMutex
	copy Copy
}

// openCopyFile reads the copy in dir. One that is missing or damaged counts as none: the other nodes have theirs.
func openCopyFile(dir string) *copyFile {
	f := &copyFile{path: filepath.Join(dir, copyName), mu: make(longMutex, 1)}
	b, _ := os.ReadFile(f.path)
	if rest, ok := bytes.CutPrefix(b, []byte(copyMagic)); ok && len(rest) >= sha256.Size {
		if message := rest[sha256.Size:]; sha256.Sum256(message) == [sha256.Size]byte(rest) {
			f.copy, _ = DecodeCopy(message)
		}
	}
	return f
}

// get returns the copy if it is of the given table, and else the zero Copy.
func (f *copyFile) get(table TableID) Copy {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.copy.Table != table {
		return Copy{}
	}
	return f.copy
}

// put stores c durably, unless a later copy is stored.
func (f *copyFile) put(c Copy) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !c.After(f.copy) {
		return nil
	}
	message := c.Encode()
	sum := sha256.Sum256(message)
	if err := durable.ReplaceFile(f.path, append(append([]byte(copyMagic), sum[:]...), message...)); err != nil {
		return fmt.Errorf("write copy of the lock table: %w", err)
	}
	f.copy = c
	return nil
}

// Keep stores a copy of this node's table durably. It ignores one of another table, and one that is not the latest.
func (q *Quorum) Keep(c Copy) error {
	if c.Table != q.Status().Table {
		return nil
	}
	return q.copies.put(c)
}

// Kept returns the latest stored copy of this node's table, or the zero Copy.
func (q *Quorum) Kept() Copy { return q.copies.get(q.Status().Table) }

// seed creates a log that starts from a copy, with this node as its only voter, and names that log in the node's
// record. The caller holds the mutex, and saves the record.
func (q *Quorum) seed(log LogID, c Copy) error {
	dir := logDir(q.config.Dir, log)
	if err := os.RemoveAll(dir); err != nil { // left by an interrupted attempt
		return err
	}
	snaps, err := q.snapshots(dir)
	if err != nil {
		return err
	}
	t := &transport{log: log} // Raft needs a transport only to encode addresses
	index := max(c.Index, 1)
	sink, err := snaps.Create(raft.SnapshotVersionMax, index, 1, q.soleVoter(log), index, t)
	if err == nil {
		err = snapshotOf(c.Generation, c.State).Persist(sink)
	}
	if err = cmp.Or(err, durable.SyncDir(dir), durable.SyncDir(q.config.Dir)); err != nil {
		return &diskError{dir, err}
	}
	q.clearLog()
	q.record.log, q.record.alone = log, true
	return nil
}

// salvage saves the lock table from a log that is about to be discarded as a Copy, so that a recovery can use its
// locks. Raft must not be running on the log, now or later.
func (q *Quorum) salvage() error {
	if err := q.forceSoleVoter(); err != nil { // compacts the whole log into one snapshot
		return err
	}
	snaps, err := q.snapshots(logDir(q.config.Dir, q.record.log))
	if err != nil {
		return err
	}
	list, err := snaps.List()
	if err != nil || len(list) == 0 {
		return err
	}
	meta, r, err := snaps.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	generation, state, err := openSnapshot(b)
	if err != nil {
		return err
	}
	return q.copies.put(Copy{Table: q.record.table, Generation: generation, Index: meta.Index, State: state})
}
