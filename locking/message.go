package locking

import (
	"fmt"
	"time"

	"resonate/wire"
)

// A Message goes between a node's Holder and the leader's Keeper: one of the structs below, as a pointer. It is the field of its
// kind's number in a protobuf message that has no other. Messages may be lost, come twice or come late; what has to arrive is said
// again until it is answered.
type Message interface {
	messageKind() messageKind
	fields(c *wire.Codec)
}

type messageKind wire.Number

// The kinds of messages. Their numbers are part of the format.
const (
	kindRequest   messageKind = 1
	kindKeepAlive messageKind = 2
	kindRenew     messageKind = 3

	kindAnswer  messageKind = 16
	kindAlive   messageKind = 17
	kindRenewed messageKind = 18
	kindTold    messageKind = 19
	kindGone    messageKind = 20
	kindRecall  messageKind = 21
	kindState   messageKind = 22
)

// MaxMessage is the longest message in bytes.
const MaxMessage = MaxResult + 4096

// A Request asks the leader to put a command into the log.
type Request struct {
	Number  uint64 // of the holder's messages; the same when it is sent again
	Command []byte
}

// An Answer is what came of a Request.
type Answer struct {
	Number uint64
	Index  uint64 // of the log, at which this was so
	Result []byte
}

// A KeepAlive says that a node is there.
type KeepAlive struct {
	Number  uint64
	Session Session
	Digest  uint64 // over the claims that the node believes it has
}

// An Alive answers a KeepAlive: from when that was sent, the session will not be ended for its length.
type Alive struct {
	Number  uint64
	Session Session
	Over    bool // there is no such session
}

// A Renew begins a claim's TTL anew, or another one.
type Renew struct {
	Number  uint64
	Request RequestID
	TTL     time.Duration // 0: as it was
}

// A Renewed answers a Renew.
type Renewed struct {
	Number  uint64
	Request RequestID
	TTL     time.Duration // from when the Renew was sent; 0: it is not held
}

// A Told says that a claim was granted after a wait, or begins to wait, or is so still.
type Told struct {
	Request   RequestID
	Index     uint64 // of the log, at which this was so
	Number    uint64 // the last message of the holder that came before
	Remaining time.Duration
	Result    []byte
}

// A Gone says that a claim ended otherwise than by its holder's End.
type Gone struct {
	Request RequestID
	Token   Token // of what was held; zero: it waited
	Cause   Cause
	By      string // of Forced: who did it, and why
}

// A Recall asks for parts of a delegation back.
type Recall struct {
	Request RequestID
	Token   Token
	Needed  []Scope
}

// A State lists all claims of a node, for one whose digest differs.
type State struct {
	Session Session
	Index   uint64
	Claims  []ClaimState
}

// A ClaimState is one claim in a State.
type ClaimState struct {
	Request RequestID
	Token   Token   // zero: it waits
	Free    []Scope // the scopes of a free claim, which the node may not know any more; as many as have room
	Mode    Mode    // of a free claim
}

const (
	maxNeeded     = 64
	maxStateBytes = 256 << 10 // of the scopes of free claims
)

func newMessage(k messageKind) Message {
	switch k {
	case kindRequest:
		return new(Request)
	case kindKeepAlive:
		return new(KeepAlive)
	case kindRenew:
		return new(Renew)
	case kindAnswer:
		return new(Answer)
	case kindAlive:
		return new(Alive)
	case kindRenewed:
		return new(Renewed)
	case kindTold:
		return new(Told)
	case kindGone:
		return new(Gone)
	case kindRecall:
		return new(Recall)
	case kindState:
		return new(State)
	}
	return nil
}

// EncodeMessage returns the bytes of m, without a length in front.
func EncodeMessage(m Message) []byte {
	return wire.AppendEnvelope(nil, wire.Number(m.messageKind()), m.fields)
}

// DecodeMessage reads what EncodeMessage wrote. A kind that is not known gives nil and no error: it is skipped.
func DecodeMessage(b []byte) (Message, error) {
	f, err := openEnvelope(b, MaxMessage)
	m := newMessage(messageKind(f.Number))
	if m != nil {
		err = decodeContent(f, m.fields)
	}
	if err != nil {
		return nil, fmt.Errorf("decode lock message: %w", err)
	}
	return m, nil
}

func (m *Request) messageKind() messageKind   { return kindRequest }
func (m *KeepAlive) messageKind() messageKind { return kindKeepAlive }
func (m *Renew) messageKind() messageKind     { return kindRenew }
func (m *Answer) messageKind() messageKind    { return kindAnswer }
func (m *Alive) messageKind() messageKind     { return kindAlive }
func (m *Renewed) messageKind() messageKind   { return kindRenewed }
func (m *Told) messageKind() messageKind      { return kindTold }
func (m *Gone) messageKind() messageKind      { return kindGone }
func (m *Recall) messageKind() messageKind    { return kindRecall }
func (m *State) messageKind() messageKind     { return kindState }

func (m *Request) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Bytes(c, 2, &m.Command)
}

func (m *Answer) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Uint(c, 2, &m.Index)
	wire.Bytes(c, 3, &m.Result)
}

func (m *KeepAlive) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Always(c, 2, m.Session.fields)
	wire.Uint(c, 3, &m.Digest)
}

func (m *Alive) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Always(c, 2, m.Session.fields)
	wire.Bool(c, 3, &m.Over)
}

func (m *Renew) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Array(c, 2, m.Request[:])
	durationField(c, 3, &m.TTL)
}

func (m *Renewed) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Array(c, 2, m.Request[:])
	durationField(c, 3, &m.TTL)
}

func (m *Told) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Number)
	wire.Array(c, 2, m.Request[:])
	wire.Uint(c, 3, &m.Index)
	durationField(c, 4, &m.Remaining)
	wire.Bytes(c, 5, &m.Result)
}

func (m *Gone) fields(c *wire.Codec) {
	wire.Array(c, 2, m.Request[:])
	wire.Message(c, 3, m.Token.fields)
	wire.Uint(c, 4, &m.Cause)
	wire.String(c, 5, &m.By)
}

func (m *Recall) fields(c *wire.Codec) {
	wire.Array(c, 2, m.Request[:])
	wire.Message(c, 3, m.Token.fields)
	checked := len(m.Needed)
	scopesField(c, 4, &m.Needed, maxNeeded)
	for _, s := range m.Needed[checked:] {
		c.Fail(s.check())
	}
}

func (m *State) fields(c *wire.Codec) {
	wire.Always(c, 2, m.Session.fields)
	wire.Uint(c, 3, &m.Index)
	wire.List(c, 4, &m.Claims, maxNodeClaims, (*ClaimState).fields)
}

func (s *ClaimState) fields(c *wire.Codec) {
	wire.Array(c, 1, s.Request[:])
	wire.Message(c, 2, s.Token.fields)
	scopesField(c, 3, &s.Free, MaxScopes)
	wire.Uint(c, 6, &s.Mode)
}

// digest is one claim's part of the digest over a node's claims: these parts are joined by exclusive or.
func digest(id RequestID, t Token) uint64 {
	h := uint64(14695981039346656037) // FNV-1a
	mix := func(v uint64) {
		for range 8 {
			h = (h ^ v&0xff) * 1099511628211
			v >>= 8
		}
	}
	for _, b := range id {
		h = (h ^ uint64(b)) * 1099511628211
	}
	mix(t.Generation)
	mix(t.Index)
	return h
}
