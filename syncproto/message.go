package syncproto

import (
	"fmt"

	"resonate/wire"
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

func newControl(k Kind) Message {
	switch k {
	case KindHello:
		return new(Hello)
	case KindAccept:
		return new(Accept)
	case KindAnnouncements:
		return new(Announcements)
	case KindMove:
		return new(Move)
	case KindRemoveAll:
		return new(RemoveAll)
	case KindExpand:
		return new(Expand)
	case KindAck:
		return new(Ack)
	case KindRoot:
		return new(Root)
	case KindAskLevels:
		return new(AskLevels)
	case KindLevels:
		return new(Levels)
	case KindAskEntries:
		return new(AskEntries)
	case KindAskSubtrees:
		return new(AskSubtrees)
	case KindBye:
		return new(Bye)
	case KindOffer:
		return new(Offer)
	case KindMembers:
		return new(Members)
	case KindBarrier:
		return new(Barrier)
	case KindBatch:
		return new(Batch)
	case KindSite:
		return new(Site)
	case KindLoan:
		return new(Loan)
	case KindMergeQuery:
		return new(MergeQuery)
	case KindTotal:
		return new(Total)
	case KindAudience:
		return new(Audience)
	}
	return &Unknown{k}
}

func newBlock(k Kind) Message {
	switch k {
	case KindListRequest:
		return new(ListRequest)
	case KindListReply:
		return new(ListReply)
	case KindBlockRequest:
		return new(BlockRequest)
	case KindBlockReply:
		return new(BlockReply)
	}
	return &Unknown{k}
}

// appendFrame appends m as a frame of at most limit bytes, not counting the length prefix.
func appendFrame(b []byte, m Message, limit int) ([]byte, error) {
	if err := m.check(); err != nil {
		return b, fmt.Errorf("encode %v: %w", m.kind(), err)
	}
	start := len(b)
	b = wire.AppendEnvelope(b, wire.Number(m.kind()), m.fields)
	if size := len(b) - start; size > limit {
		return b[:start], &TooLong{m.kind(), uint64(size), uint64(limit)}
	}
	return insertUvarint(b, start), nil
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
	if err := format.Decode(f.Bytes, m.fields); err != nil {
		return nil, fmt.Errorf("decode %v: %w", m.kind(), err)
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("decode %v: %w", m.kind(), err)
	}
	return m, nil
}
