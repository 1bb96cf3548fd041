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

	"resonate/durable"
	"resonate/wire"
)

const idSize = 16

// NodeID names a node, as the network does. It is at most 128 bytes long.
type NodeID string

// TableID names a table; it is drawn when the table is founded or taken over. Zero: none.
type TableID [idSize]byte

// LogID names one node's log on disk; it is drawn when the log begins. In Raft it is the node's address: so a node whose log
// was lost is not taken for the voter that it was.
type LogID [idSize]byte

func (id TableID) String() string { return hex.EncodeToString(id[:4]) }
func (id LogID) String() string   { return hex.EncodeToString(id[:]) }

func newID() (id [idSize]byte) {
	rand.Read(id[:]) // never fails, says crypto/rand
	return id
}

// maxGeneration bounds what others may name, so that none can use the numbers up.
const maxGeneration = 1 << 48

// record is what a node keeps of tables, beside the log.
type record struct {
	table      TableID
	generation uint64 // of the table: the highest that this node knows of
	seen       uint64 // the highest of any other table that this node knows of
	log        LogID  // zero: this node has no log, it is a client of the table
	founded    bool   // the log was begun here, not by a leader elsewhere
	alone      bool   // this node was the only voter, by what it last knew
	shared     bool   // others have used the table
	restored   bool   // the state is an older copy: see restored.go
	stamp      stamp
	place      place
	marks      map[NodeID]known
	handOvers
}

// highest returns the highest generation of any table that this node knows of, its own included.
func (r *record) highest() uint64 { return max(r.seen, r.generation) }

// enter makes the record that of another table.
func (r *record) enter(table TableID, generation uint64) {
	r.seen = r.highest()
	r.table, r.generation, r.handOvers = table, generation, handOvers{}
}

// known is what this node has seen of another's log.
type known struct {
	log  LogID
	mark mark
}

const (
	recordMagic = "resonate table 1\n"
	recordName  = "table"

	maxMarks  = 256
	maxRecord = 1 << 16
)

// fields names the fields of the record of a node.
func (r *record) fields(c *wire.Codec, node *NodeID) {
	wire.String(c, 1, node)
	wire.FullArray(c, 2, r.table[:])
	wire.Uint(c, 3, &r.generation)
	wire.Uint(c, 4, &r.seen)
	wire.FullArray(c, 5, r.log[:])
	wire.Bool(c, 6, &r.founded)
	wire.Bool(c, 7, &r.alone)
	wire.Bool(c, 8, &r.shared)
	wire.Uint(c, 10, &r.place.device)
	wire.Uint(c, 11, &r.place.inode)
	wire.Each(c, 12, r.allMarks, (*storedMark).fields, r.takeMark)
	wire.Uint(c, 13, &r.turn)
	wire.String(c, 14, &r.heir)
	wire.Array(c, 15, r.offer[:])
	wire.Bool(c, 16, &r.restored)
	wire.Message(c, 17, r.stamp.fields)
}

// A storedMark is one entry of record.marks.
type storedMark struct {
	node NodeID
	known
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
	r.marks[m.node] = m.known
	return nil
}

func (r *record) encode(node NodeID) []byte {
	b := wire.Append(nil, func(c *wire.Codec) { r.fields(c, &node) })
	sum := sha256.Sum256(b)
	return append(append([]byte(recordMagic), sum[:]...), b...)
}

// decodeRecord reads what encode gave, of the same node.
func decodeRecord(b []byte, node NodeID) (*record, error) {
	rest, ok := bytes.CutPrefix(b, []byte(recordMagic))
	if !ok || len(b) > maxRecord || len(rest) < sha256.Size {
		return nil, malformed("neither whole nor of a version that is known")
	}
	message := rest[sha256.Size:]
	if sha256.Sum256(message) != [sha256.Size]byte(rest) {
		return nil, malformed("wrong checksum")
	}
	r := &record{marks: make(map[NodeID]known)}
	var of NodeID
	err := format.Decode(message, func(c *wire.Codec) { r.fields(c, &of) })
	switch {
	case err != nil:
		return nil, err
	case of != node:
		return nil, malformed("it is of node %.20q, and this is node %.20q", of, node)
	case r.highest() > maxGeneration:
		return nil, malformed("generation %d", r.highest())
	}
	return r, nil
}

// loadRecord reads the record in dir; without one, it is that of a node that knows of no table. A damaged one is an error with
// the remedy: generations would be forgotten.
func loadRecord(dir string, node NodeID) (*record, error) {
	path := filepath.Join(dir, recordName)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &record{marks: make(map[NodeID]known)}, nil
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
		return nil, fmt.Errorf("read lock table's record %s: %w: move it away, and this node joins the table of the others anew", path, err)
	}
	return r, nil
}

// save writes the record: whole, in place of the one that was there, and safe from a loss of power when it returns.
func (r *record) save(dir string, node NodeID) error {
	if err := durable.ReplaceFile(filepath.Join(dir, recordName), r.encode(node)); err != nil {
		return fmt.Errorf("write lock table's record in %s: %w", dir, err)
	}
	return nil
}
