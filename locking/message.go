package locking

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"time"

	"resonate/pkg/encoding/wire"
)

// This file defines the messages between a Holder and the leader's Server, and their wire format. The package comment
// shows the order in which they are sent.

// A Message is sent between a node's Holder and the leader's Server. It is a pointer to one of the structs below, and
// is encoded as a protobuf message with a single field, whose number is the message's kind. Messages may be lost,
// duplicated or delayed; those that must arrive are resent until they are answered.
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
	kindStuck     messageKind = 4

	kindAnswer      messageKind = 16
	kindAlive       messageKind = 17
	kindRenewed     messageKind = 18
	kindClaimUpdate messageKind = 19
	kindGone        messageKind = 20
	kindRecall      messageKind = 21
	kindState       messageKind = 22
)

// MaxMessage is the maximum size of a message in bytes.
const MaxMessage = maxResult + 4096

// A Request asks the leader to append a command to the log.
type Request struct {
	Number  uint64 // the holder's message number; unchanged when resent
	Command []byte
}

// An Answer is the reply to a Request.
type Answer struct {
	Number uint64
	Index  uint64 // log index at which Result was true
	Result []byte
}

// A KeepAlive asks to extend a node's session.
type KeepAlive struct {
	Number  uint64
	Session Session
	Digest  uint64 // a hash of the claims that the node believes it has
}

// An Alive answers a KeepAlive. It promises that the session lasts for its length from when the KeepAlive was sent.
type Alive struct {
	Number  uint64
	Session Session
	Over    bool // there is no such session
}

// A Renew restarts a claim's TTL, and optionally changes it.
type Renew struct {
	Number  uint64
	Request RequestID
	TTL     time.Duration // 0 keeps the current TTL
}

// A Renewed answers a Renew.
type Renewed struct {
	Number  uint64
	Request RequestID
	TTL     time.Duration // counted from when the Renew was sent; 0 if the claim is not held
}

// A WaitReport says that a program waits for a lock while it holds others: see deadlock.go. If that is a deadlock, the
// leader answers with a Gone whose Request is Wait.
type WaitReport struct {
	Wait  RequestID // identifies the wait, and not a claim
	Wants Scope
	Keeps []Scope // the locks of its node that stay until the wait ends
}

// A ClaimUpdate notifies a node that one of its queued claims has been granted.
type ClaimUpdate struct {
	Request   RequestID
	Index     uint64 // log index at which Result was true
	Number    uint64 // the number of the last message received from the holder
	Remaining time.Duration
	Result    []byte
}

// A Gone reports that a claim ended other than by its holder's End.
type Gone struct {
	Request RequestID
	Token   Token // zero if the claim was queued
	Cause   Cause
	By      string // for Forced: who did it, and why
}

// A Recall asks a holder to release parts of a delegation.
type Recall struct {
	Request RequestID
	Token   Token
	Needed  []Scope
}

// A State lists all claims of a node. It is sent when the digest in a KeepAlive does not match.
type State struct {
	Session Session
	Index   uint64
	Claims  []ClaimState
}

// A ClaimState is one claim in a State.
type ClaimState struct {
	Request RequestID
	Token   Token   // zero if the claim is queued
	Free    []Scope // the scopes, if the claim outlives sessions: the node may have forgotten it
	Mode    Mode    // set together with Free
	Omitted bool    // the claim outlives sessions, but its scopes did not fit: a later State has them
}

const (
	maxNeeded     = 64
	maxStateBytes = 256 << 10 // limit for the scopes of free claims in a State
)

var newMessage = map[messageKind]func() Message{
	kindRequest:     func() Message { return new(Request) },
	kindKeepAlive:   func() Message { return new(KeepAlive) },
	kindRenew:       func() Message { return new(Renew) },
	kindStuck:       func() Message { return new(WaitReport) },
	kindAnswer:      func() Message { return new(Answer) },
	kindAlive:       func() Message { return new(Alive) },
	kindRenewed:     func() Message { return new(Renewed) },
	kindClaimUpdate: func() Message { return new(ClaimUpdate) },
	kindGone:        func() Message { return new(Gone) },
	kindRecall:      func() Message { return new(Recall) },
	kindState:       func() Message { return new(State) },
}

// EncodeMessage encodes m, without a length prefix.
func EncodeMessage(m Message) []byte {
	return wire.AppendEnvelope(nil, wire.Number(m.messageKind()), m.fields)
}

// DecodeMessage reads what EncodeMessage wrote. For an unknown kind it returns nil and no error.
func DecodeMessage(b []byte) (Message, error) {
	f, err := openEnvelope(b, MaxMessage)
	var m Message
	if create := newMessage[messageKind(f.Number)]; create != nil {
		m = create()
		err = decodeContent(f, m.fields)
	}
	if err != nil {
		return nil, fmt.Errorf("decode lock message: %w", err)
	}
	return m, nil
}

func (m *Request) messageKind() messageKind     { return kindRequest }
func (m *KeepAlive) messageKind() messageKind   { return kindKeepAlive }
func (m *Renew) messageKind() messageKind       { return kindRenew }
func (m *WaitReport) messageKind() messageKind  { return kindStuck }
func (m *Answer) messageKind() messageKind      { return kindAnswer }
func (m *Alive) messageKind() messageKind       { return kindAlive }
func (m *Renewed) messageKind() messageKind     { return kindRenewed }
func (m *ClaimUpdate) messageKind() messageKind { return kindClaimUpdate }
func (m *Gone) messageKind() messageKind        { return kindGone }
func (m *Recall) messageKind() messageKind      { return kindRecall }
func (m *State) messageKind() messageKind       { return kindState }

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

func (m *Renewed) fields(c *wire.Codec) { (*Renew)(m).fields(c) }

func (m *WaitReport) fields(c *wire.Codec) {
	wire.Array(c, 2, m.Wait[:])
	if !c.Writing() || m.Wants != (Scope{}) {
		scopeField(c, 3, &m.Wants)
	}
	scopesField(c, 6, &m.Keeps, maxScopes)
}

func (m *ClaimUpdate) fields(c *wire.Codec) {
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
	scopesField(c, 3, &s.Free, maxScopes)
	wire.Uint(c, 6, &s.Mode)
	wire.Bool(c, 7, &s.Omitted)
}

// digest hashes one claim. The digest of a node's claims is the XOR of these hashes.
func digest(id RequestID, t Token) uint64 {
	h := fnv.New64a()
	b := append(make([]byte, 0, 32), id[:]...)
	h.Write(binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, t.Generation), t.Index))
	return h.Sum64()
}
