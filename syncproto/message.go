package syncproto

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A Kind says which message a frame holds: the number of the one field of its envelope.
type Kind wire.Number

// The kinds of messages. Their numbers are part of the format; those from 32 on belong to block streams.
const (
	KindHello         Kind = 1
	KindAccept        Kind = 2
	KindAnnouncements Kind = 3
	KindMove          Kind = 4
	KindRemoveAll     Kind = 5
	KindExpand        Kind = 6
	KindAck           Kind = 7
	KindRoot          Kind = 8
	KindAskLevels     Kind = 9
	KindLevels        Kind = 10
	KindAskEntries    Kind = 11
	KindAskSubtrees   Kind = 12
	KindBye           Kind = 13
	KindOffer         Kind = 14
	KindMembers       Kind = 15
	KindBarrier       Kind = 16
	KindBatch         Kind = 17
	KindSite          Kind = 18
	KindLoan          Kind = 19
	KindMergeQuery    Kind = 20
	KindTotal         Kind = 21
	kindPacked        Kind = 22 // also on block streams; it never leaves this package
	KindAudience      Kind = 23
	KindCopyQuery     Kind = 24
	KindEntryQuery    Kind = 25
	KindCopyAnswer    Kind = 26
	KindShortfall     Kind = 27
	KindNotices       Kind = 28
	KindUndelete      Kind = 31

	KindListRequest  Kind = 32
	KindListReply    Kind = 33
	KindBlockRequest Kind = 34
	KindBlockReply   Kind = 35
)

var kindNames = map[Kind]string{
	KindHello: "hello", KindAccept: "accept", KindAnnouncements: "announcements", KindMove: "move",
	KindRemoveAll: "remove all", KindExpand: "expand", KindAck: "ack", KindRoot: "root", KindAskLevels: "ask levels",
	KindLevels: "levels", KindAskEntries: "ask entries", KindAskSubtrees: "ask subtrees", KindBye: "bye", KindOffer: "offer",
	KindMembers: "members", KindBarrier: "barrier", KindBatch: "batch", KindSite: "site", KindLoan: "loan",
	KindMergeQuery: "merge query", KindTotal: "total", KindListRequest: "list request", KindListReply: "list reply",
	KindBlockRequest: "block request", KindBlockReply: "block reply", KindAudience: "audience", kindPacked: "packed",
	KindCopyQuery: "copy query", KindEntryQuery: "entry query", KindCopyAnswer: "copy answer", KindShortfall: "shortfall",
	KindNotices: "notices", KindUndelete: "undelete",
}

// String returns a readable name for k.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return fmt.Sprintf("kind %d", int32(k))
}

// A Message is a pointer to one of this package's message structs. It must not be modified after it is sent.
type Message interface {
	kind() Kind
	fields(c *wire.Codec) // encodes or decodes the fields; their numbers are part of the format
	check() error         // validates the message; called before sending and after decoding
}

// An Unknown is a message whose kind is unknown, or does not belong on this type of stream. The receiver can log and
// skip it.
type Unknown struct{ Kind Kind }

func (m *Unknown) kind() Kind         { return m.Kind }
func (m *Unknown) fields(*wire.Codec) {}
func (m *Unknown) check() error       { return nil }

// These return an empty message of a kind, or an Unknown if the kind does not belong on that type of stream.
var (
	newControl = byKind(
		empty[Hello], empty[Accept], empty[Announcements], empty[Move], empty[RemoveAll], empty[Expand], empty[Ack],
		empty[Root], empty[AskLevels], empty[Levels], empty[AskEntries], empty[AskSubtrees], empty[Bye], empty[Offer],
		empty[Members], empty[Barrier], empty[Batch], empty[Site], empty[Loan], empty[MergeQuery], empty[Total],
		empty[Audience], empty[CopyQuery], empty[EntryQuery], empty[CopyAnswer], empty[Shortfall], empty[Notices],
		empty[Undelete],
	)
	newBlock = byKind(empty[ListRequest], empty[ListReply], empty[BlockRequest], empty[BlockReply])
)

func empty[T any]() Message { return any(new(T)).(Message) }

func byKind(makers ...func() Message) func(Kind) Message {
	table := make(map[Kind]func() Message)
	for _, fresh := range makers {
		table[fresh().kind()] = fresh
	}
	return func(k Kind) Message {
		if fresh := table[k]; fresh != nil {
			return fresh()
		}
		return &Unknown{k}
	}
}

// appendFrame appends m as a frame of at most limit bytes, not counting the length prefix.
func appendFrame(b []byte, m Message, limit int) ([]byte, error) {
	if err := m.check(); err != nil {
		return b, fmt.Errorf("encode %v: %w", m.kind(), err)
	}
	start := len(b)
	b = wire.AppendEnvelope(b, wire.Number(m.kind()), m.fields)
	size := uint64(len(b) - start)
	if size > uint64(limit) {
		return b[:start], &TooLong{m.kind(), size, uint64(limit)}
	}
	var prefix [binary.MaxVarintLen64]byte
	return slices.Insert(b, start, binary.AppendUvarint(prefix[:0], size)...), nil
}

// decode decodes the message in a frame. fresh returns an empty message of a kind.
func decode(frame []byte, fresh func(Kind) Message) (Message, error) {
	f, err := format.Envelope(frame)
	if err == nil && !f.HasBytes() {
		err = malformed("envelope of wire type %d", f.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("decode frame: %w", err)
	}
	m := fresh(Kind(f.Number))
	if _, unknown := m.(*Unknown); unknown {
		return m, nil
	}
	if err = format.Decode(f.Bytes, m.fields); err == nil {
		err = m.check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode %v: %w", m.kind(), err)
	}
	return m, nil
}

var format = wire.Format{Err: merkle.ErrFormat}

func checkPath(path string) error {
	switch {
	case path == "":
		return malformed("empty path")
	case len(path) > MaxPath:
		return malformed("path of %d bytes", len(path))
	case strings.IndexByte(path, 0) >= 0:
		return malformed("path %.200q with a NUL", path)
	}
	return nil
}

// checkEach returns the first error that check returns for an item of list.
func checkEach[T any](list []T, check func(*T) error) error {
	for i := range list {
		if err := check(&list[i]); err != nil {
			return err
		}
	}
	return nil
}
