package quorum

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/durable"
)

// This file has the IDs of nodes, tables and logs, and the record: the small file that stores a node's table, its role,
// and the generations that it has seen. The package comment says how the role changes.

const idSize = 16

// A NodeID is a node's name in the network layer. It is at most 128 bytes long.
type NodeID string

// A TableID identifies a table. It is chosen at random when the table is founded or taken over. Zero means none.
type TableID [idSize]byte

// A LogID identifies one node's log on disk. It is chosen at random when the log is created. Raft uses it as the node's
// address, so that a node that has lost its log is not mistaken for the voter that it was.
type LogID [idSize]byte

func (id TableID) String() string { return hex.EncodeToString(id[:4]) }
func (id LogID) String() string   { return hex.EncodeToString(id[:]) }

func newID() (id [idSize]byte) {
	rand.Read(id[:]) // crypto/rand never fails
	return id
}

// maxGeneration limits the generations that peers may send, so that none can exhaust the numbers.
const maxGeneration = 1 << 48

// record is a node's persistent state about tables, apart from the log.
type record struct {
	table      TableID
	generation uint64 // the highest known generation of the table
	seen       uint64 // the highest known generation of any other table
	log        LogID  // zero if this node is a client, and has no log
	founded    bool   // the log was started here, not by a remote leader
	alone      bool   // this node was the only voter, as far as it last knew
	shared     bool   // other nodes have used the table
	restored   bool   // the state is from a backup or outdated, so the node grants no locks: see restored.go
	stamp      copyDetector
	identity   logIdentity
	marks      map[NodeID]peerLog
	handOvers
}

// highest returns the highest generation of any table that this node knows of, its own included.
func (r *record) highest() uint64 { return max(r.seen, r.generation) }

// enter switches the record to another table.
func (r *record) enter(table TableID, generation uint64) {
	r.seen = r.highest()
	r.table, r.generation, r.handOvers = table, generation, handOvers{}
}

// peerLog is what this node has seen of another node's log.
type peerLog struct {
	log  LogID
	mark mark
}

const (
	recordMagic = "resonate table 1\n"
	recordName  = "table"

	maxMarks  = 256
	maxRecord = 1 << 16
)

// fields defines the stored format of a node's record.
func (r *record) fields(c *wire.Codec, node *NodeID) {
	wire.String(c, 1, node)
	wire.FullArray(c, 2, r.table[:])
	wire.Uint(c, 3, &r.generation)
	wire.Uint(c, 4, &r.seen)
	wire.FullArray(c, 5, r.log[:])
	wire.Bool(c, 6, &r.founded)
	wire.Bool(c, 7, &r.alone)
	wire.Bool(c, 8, &r.shared)
	wire.Uint(c, 10, &r.identity.device)
	wire.Uint(c, 11, &r.identity.inode)
	wire.Each(c, 12, r.allMarks, (*storedMark).fields, r.takeMark)
	wire.Uint(c, 13, &r.turn)
	wire.String(c, 14, &r.recipient)
	wire.Array(c, 15, r.offer[:])
	wire.Bool(c, 16, &r.restored)
	wire.Message(c, 17, r.stamp.fields)
}

// A storedMark is the stored form of the furthest position that this node has seen of another node's log.
type storedMark struct {
	node NodeID
	peerLog
}

func (m *storedMark) fields(c *wire.Codec) {
	wire.String(c, 1, &m.node)
	wire.FullArray(c, 2, m.log[:])
	markField(c, 3, &m.mark)
}

func (r *record) allMarks(yield func(*storedMark) bool) {
	for node, k := range r.marks {
		if !yield(&storedMark{node, k}) {
			return
		}
	}
}

func (r *record) takeMark(m *storedMark) error {
	if len(r.marks) == maxMarks || len(m.node) > maxNodeID {
		return malformed("marks")
	}
	r.marks[m.node] = m.peerLog
	return nil
}

func (r *record) encode(node NodeID) []byte {
	b := wire.Append(nil, func(c *wire.Codec) { r.fields(c, &node) })
	sum := sha256.Sum256(b)
	return append(append([]byte(recordMagic), sum[:]...), b...)
}

// decodeRecord reads what encode wrote for the same node.
func decodeRecord(b []byte, node NodeID) (*record, error) {
	rest, ok := bytes.CutPrefix(b, []byte(recordMagic))
	if !ok || len(b) > maxRecord || len(rest) < sha256.Size {
		return nil, malformed("truncated file or unknown version")
	}
	message := rest[sha256.Size:]
	if sha256.Sum256(message) != [sha256.Size]byte(rest) {
		return nil, malformed("wrong checksum")
	}
	r := &record{marks: make(map[NodeID]peerLog)}
	var of NodeID
	err := format.Decode(message, func(c *wire.Codec) { r.fields(c, &of) })
	switch {
	case err != nil:
		return nil, err
	case of != node:
		return nil, malformed("it belongs to node %.20q, but this is node %.20q", of, node)
	case r.highest() > maxGeneration:
		return nil, malformed("generation %d", r.highest())
	}
	return r, nil
}

// loadRecord reads the record in dir. Without a file, it returns the record of a node with no table. A damaged file is
// an error that names the remedy, because ignoring it would lose the generations.
func loadRecord(dir string, node NodeID) (*record, error) {
	path := filepath.Join(dir, recordName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &record{marks: make(map[NodeID]peerLog)}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open lock table's record: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxRecord+1))
	if err != nil {
		return nil, fmt.Errorf("read lock table's record %s: %w", path, err)
	}
	r, err := decodeRecord(b, node)
	if err != nil {
		return nil, fmt.Errorf("read lock table's record %s: %w: move it away, and this node rejoins the other nodes' table", path, err)
	}
	return r, nil
}

// save replaces the record's file atomically and durably.
func (r *record) save(dir string, node NodeID) error {
	if err := durable.ReplaceFile(filepath.Join(dir, recordName), r.encode(node)); err != nil {
		return fmt.Errorf("write lock table's record in %s: %w", dir, err)
	}
	return nil
}
