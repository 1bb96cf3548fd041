package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"resonate/pkg/encoding/wire"
)

// This file has the messages of the transport (transport.go), and validates them. The Raft library panics on some
// malformed input, so nothing from a peer reaches it unchecked.

// maxCommand bounds a command, in bytes.
const maxCommand = 1 << 20

const (
	maxEntries  = 64                           // log entries in one message
	maxPart     = 256 << 10                    // entry bytes per message, without the last; heartbeats wait behind them
	maxRequest  = maxPart + maxCommand + 8<<10 // the extra is for 100 bytes per entry, and framing
	maxAnswer   = 1 << 10
	maxGreeting = 1 << 10
	maxReason   = 300
	maxNodeID   = 128
	maxSnapshot = 64 << 20
	maxServers  = 64       // nodes in a Raft configuration
	maxConfig   = 64 << 10 // bytes in a configuration
)

// A kind says what a request asks for.
type kind uint64

const (
	kindAppend kind = iota + 1
	kindPreVote
	kindVote
	kindSnapshot
	kindNow   // start an election now: the leader is transferring its leadership
	kindAlive // the sender doubts that the leader is alive; it should send heartbeats to all
)

// A request is the wire form of a Raft RPC. It does not name the sender, which is known from the stream.
type request struct {
	kind    kind
	term    uint64
	index   uint64 // of the previous entry, or the last entry of the candidate or snapshot
	logTerm uint64 // the term of the entry at index
	commit  uint64
	entries []*raft.Log
	flag    bool   // in a vote request: this is a leadership transfer
	next    uint64 // in a heartbeat: milliseconds until the next one, at most

	config      []byte // the encoded Raft configuration of a snapshot
	configIndex uint64
	size        uint64
}

// heartbeat reports whether q only says that the leader is alive.
func (q *request) heartbeat() bool {
	return q.kind == kindAppend && q.index == 0 && q.logTerm == 0 && q.commit == 0 && len(q.entries) == 0
}

// An answer is the reply to a request.
type answer struct {
	term      uint64
	lastIndex uint64
	granted   bool // the vote was granted, or the request succeeded
	noBackoff bool
	reason    string // why the request failed
}

func (q *request) fields(c *wire.Codec) {
	wire.Uint(c, 1, &q.kind)
	wire.Uint(c, 2, &q.term)
	wire.Uint(c, 3, &q.index)
	wire.Uint(c, 4, &q.logTerm)
	wire.Uint(c, 5, &q.commit)
	wire.Each(c, 6, slices.Values(q.entries), entryFields, q.takeEntry)
	wire.Bool(c, 7, &q.flag)
	wire.Uint(c, 8, &q.next)
	wire.Alias(c, 9, &q.config)
	wire.Uint(c, 10, &q.configIndex)
	wire.Uint(c, 11, &q.size)
}

func (q *request) takeEntry(e *raft.Log) error {
	if len(q.entries) == maxEntries {
		return malformed("more than %d entries", maxEntries)
	}
	q.entries = append(q.entries, e)
	return checkEntry(e)
}

func (q *request) encode() []byte { return wire.Append(nil, q.fields) }

func entryFields(e *raft.Log, c *wire.Codec) {
	wire.Uint(c, 1, &e.Index)
	wire.Uint(c, 2, &e.Term)
	if wire.Uint(c, 3, &e.Type); e.Type > raft.LogConfiguration && !c.Writing() {
		c.Fail(malformed("an entry of type %d", e.Type))
	}
	wire.Alias(c, 4, &e.Data)
	var appended uint64
	if !e.AppendedAt.IsZero() {
		appended = uint64(e.AppendedAt.UnixNano())
	}
	if u, read := c.Varint(5, appended); read {
		e.AppendedAt = time.Unix(0, int64(u))
	}
}

// decodeRequest reads a request. It rejects input that would make Raft panic, such as an unknown entry type or an
// undecodable configuration.
func decodeRequest(b []byte) (*request, error) {
	q := new(request)
	err := format.Decode(b, q.fields)
	if err == nil {
		err = q.check()
	}
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	return q, nil
}

// check returns an error if the request must not be passed to Raft.
func (q *request) check() error {
	switch {
	case q.kind < kindAppend || q.kind > kindAlive:
		return malformed("unknown kind %d", q.kind)
	case q.size > maxSnapshot:
		return malformed("a snapshot of %d bytes, the limit is %d", q.size, maxSnapshot)
	case q.term == 0 && q.kind < kindNow:
		return malformed("no term")
	}
	for i, e := range q.entries {
		if e.Index != q.index+uint64(i)+1 || e.Term < q.logTerm || e.Term > q.term {
			return malformed("entry %d of term %d, %d after entry %d of term %d", e.Index, e.Term, i+1, q.index, q.logTerm)
		}
	}
	if q.kind == kindSnapshot {
		return checkConfiguration(q.config)
	}
	return nil
}

// checkEntry returns an error if an entry, from a peer or from disk, would make Raft panic.
func checkEntry(e *raft.Log) error {
	switch e.Type {
	case raft.LogCommand:
		if len(e.Data) > maxCommand+1 {
			return malformed("a command of %d bytes, the limit is %d", len(e.Data), maxCommand)
		}
	case raft.LogNoop, raft.LogBarrier:
	case raft.LogConfiguration:
		return checkConfiguration(e.Data)
	default:
		return malformed("an entry of type %d", e.Type)
	}
	return nil
}

// checkConfiguration returns an error if b is too large, or would make raft.DecodeConfiguration panic.
func checkConfiguration(b []byte) (err error) {
	if len(b) > maxConfig {
		return malformed("a configuration of %d bytes, the limit is %d", len(b), maxConfig)
	}
	defer func() {
		if r := recover(); r != nil {
			err = malformed("a configuration: %v", r)
		}
	}()
	if n := len(raft.DecodeConfiguration(b).Servers); n > maxServers {
		return malformed("a configuration of %d servers, the limit is %d", n, maxServers)
	}
	return nil
}

func (a *answer) fields(c *wire.Codec) {
	wire.Uint(c, 1, &a.term)
	wire.Uint(c, 2, &a.lastIndex)
	wire.Bool(c, 3, &a.granted)
	wire.Bool(c, 4, &a.noBackoff)
	reasonField(c, 15, &a.reason)
}

func (a *answer) encode() []byte { return wire.Append(nil, a.fields) }

func decodeAnswer(b []byte) (answer, error) {
	var a answer
	if err := format.Decode(b, a.fields); err != nil {
		return answer{}, fmt.Errorf("read answer: %w", err)
	}
	return a, nil
}

func clip(s string, n int) string { return s[:min(len(s), n)] }

// A mark is a position in a log's history: its term and its last entry. Nodes remember the furthest mark that they have
// seen of each other's logs. A log that is behind its own mark has been restored from an old copy.
type mark struct {
	term    uint64 // the highest term in which it has voted or followed
	logTerm uint64 // of its last entry
	index   uint64 // of its last entry
}

// behind reports whether m is before other. A log at m that was earlier seen at other has lost data.
func (m mark) behind(other mark) bool {
	return m.term < other.term || m.logTerm < other.logTerm || m.logTerm == other.logTerm && m.index < other.index
}

// join combines two positions of one log into the furthest known: the higher term, and the later last entry.
func (m mark) join(other mark) mark {
	m.term = max(m.term, other.term)
	if other.logTerm > m.logTerm || other.logTerm == m.logTerm && other.index > m.index {
		m.logTerm, m.index = other.logTerm, other.index
	}
	return m
}

// A greeting is the first message in each direction of a stream. It names the table and the sender's log, and says what
// the sender has seen of the receiver's log, so that a log restored from an old copy is detected before it votes.
type greeting struct {
	table   TableID
	log     LogID
	seenLog LogID // the receiver's log as last seen, or zero
	seen    mark

	refusal string // if set, nothing else follows
	removed bool   // the leader refuses because the receiver is no longer a voter
}

func (g *greeting) fields(c *wire.Codec) {
	wire.FullArray(c, 1, g.table[:])
	wire.FullArray(c, 2, g.log[:])
	wire.Array(c, 3, g.seenLog[:])
	if !c.Writing() || g.seenLog != (LogID{}) {
		markField(c, 4, &g.seen)
	}
	wire.Bool(c, 14, &g.removed)
	reasonField(c, 15, &g.refusal)
}

func (g *greeting) encode() []byte { return wire.Append(nil, g.fields) }

func decodeGreeting(b []byte) (greeting, error) {
	var g greeting
	if err := format.Decode(b, g.fields); err != nil {
		return greeting{}, fmt.Errorf("read greeting: %w", err)
	}
	return g, nil
}

func (m *mark) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.term)
	wire.Uint(c, 2, &m.logTerm)
	wire.Uint(c, 3, &m.index)
}

// markField defines a field that holds a mark. If it occurs twice, the second replaces all of the first.
func markField(c *wire.Codec, n wire.Number, m *mark) {
	if c.Next() == n {
		*m = mark{}
	}
	wire.Message(c, n, m.fields)
}
