package format

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/store/backend"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/syncproto"
)

// The most items in the lists of a head.
const (
	maxSegments = 1 << 16
	MaxDamaged  = 1 << 12
	maxKnown    = 1 << 16
)

// headContext precedes what is signed, so that a node's signature on anything else cannot pass for that of a head.
const headContext = "resonate 2026 store: head\x00"

// A Head is a signed snapshot of one machine's tree.
type Head struct {
	Name    Name
	Writer  members.Key // set by SealHead
	Folder  [16]byte
	Time    time.Time // of the snapshot, by the writer's clock, in microseconds
	Members []byte    // from members.Set.Encode

	Root     merkle.Hash       // the state hash of the tree
	Known    []syncproto.Known // what each member has seen, the writer first
	Horizon  merkle.Vector
	Segments []SegmentRef
	StandIns []SegmentRef // the earlier versions of paths whose new ones are not completely uploaded
	Withheld []SegmentRef // the paths that the writer ignores, and will not upload

	Damaged []Name        // objects that the writer could not read; SealHead keeps the first MaxDamaged
	Last    bool          // the writer has stopped using the store, and this head has only the members
	Final   []merkle.Hash // SHA-256 of the stored heads of removed writers that still count

	KeepsHistory bool  // the writer records earlier versions, and its collection keeps their contents
	HistoryRoom  int64 // if positive: the store is full, and the history so far may keep only this many bytes

	store merkle.NodeID
}

func (h *Head) fields(c *wire.Codec) {
	h.Name.field(c, 1)
	wire.Array(c, 2, h.store[:])
	wire.Array(c, 3, h.Writer[:])
	wire.Array(c, 4, h.Folder[:])
	if micros, read := c.Varint(5, uint64(max(0, h.Time.UnixMicro()))); read {
		h.Time = time.UnixMicro(int64(micros))
	}
	wire.Bytes(c, 7, &h.Members)
	wire.Array(c, 8, h.Root[:])
	wire.List(c, 9, &h.Known, maxKnown, knownFields)
	merkle.VectorField(c, 10, &h.Horizon)
	wire.List(c, 11, &h.Segments, maxSegments, (*SegmentRef).fields)
	wire.List(c, 12, &h.Damaged, MaxDamaged, func(n *Name, c *wire.Codec) { n.field(c, 1) })
	wire.Bool(c, 13, &h.Last)
	wire.List(c, 14, &h.Final, maxKnown, func(hash *merkle.Hash, c *wire.Codec) { wire.Array(c, 1, hash[:]) })
	wire.List(c, 15, &h.StandIns, maxSegments, (*SegmentRef).fields)
	wire.List(c, 16, &h.Withheld, maxSegments, (*SegmentRef).fields)
	wire.Bool(c, 20, &h.KeepsHistory)
	wire.Uint(c, 21, &h.HistoryRoom)
}

// AllSegments returns every segment that a head names.
func (h *Head) AllSegments() []SegmentRef { return slices.Concat(h.Segments, h.StandIns, h.Withheld) }

func knownFields(k *syncproto.Known, c *wire.Codec) {
	wire.Array(c, 1, k.Node[:])
	merkle.VectorField(c, 2, &k.Seen)
}

// field defines a field that has a name as text.
func (n *Name) field(c *wire.Codec, number wire.Number) {
	if c.Writing() {
		wire.String(c, number, new(n.String()))
	} else if text, read := c.Read(number); read {
		var ok bool
		if *n, ok = ParseName(string(text)); !ok {
			c.Fail(errors.New("it has an invalid name of an object"))
		}
	}
}

// A signedHead is the message of a head's object.
type signedHead struct {
	head      []byte
	signature [ed25519.SignatureSize]byte
}

func (s *signedHead) fields(c *wire.Codec) {
	wire.Alias(c, 1, &s.head)
	wire.Array(c, 2, s.signature[:])
}

func (s *signedHead) signed() []byte { return append([]byte(headContext), s.head...) }

// SealHead signs a head with the key of its writer, and returns its object.
func (k *Keys) SealHead(h *Head, private ed25519.PrivateKey) ([]byte, error) {
	h.Writer = members.Key(private.Public().(ed25519.PublicKey))
	if !h.namedForWriter() || max(len(h.Segments), len(h.StandIns), len(h.Withheld)) > maxSegments || len(h.Known) > maxKnown {
		return nil, backend.Put.Failed(h.Name.String(), errors.New("the head has a wrong name, or is too large"))
	}
	own := *h
	own.store, own.Damaged = k.ID(), h.Damaged[:min(len(h.Damaged), MaxDamaged)]
	s := signedHead{head: wire.Append(nil, own.fields)}
	copy(s.signature[:], ed25519.Sign(private, s.signed()))
	return k.seal(h.Name.String(), wire.Append(nil, s.fields))
}

func (h *Head) namedForWriter() bool {
	return h.Name == HeadName(merkle.NodeID(h.Writer.ID()), h.Name.Number)
}

// OpenHead reads a head, and checks that the node in its name has signed it, for this name and this store. The caller
// must check that this node is a member.
func (k *Keys) OpenHead(n Name, sealed []byte) (h *Head, err error) {
	message, err := k.open(n.String(), sealed)
	if err == nil {
		h, err = k.decodeHead(n, message)
	}
	return h, backend.Get.Failed(n.String(), err)
}

func (k *Keys) decodeHead(n Name, message []byte) (*Head, error) {
	s, h := new(signedHead), new(Head)
	if err := decode(message, s.fields); err != nil {
		return nil, err
	}
	switch err := decode(s.head, h.fields); {
	case err != nil:
		return nil, err
	case !h.namedForWriter() || !ed25519.Verify(h.Writer[:], s.signed(), s.signature[:]):
		return nil, altered("its writer has not signed it")
	case h.Name != n || h.store != k.ID():
		return nil, altered("it was signed for another name or store")
	}
	h.store = merkle.NodeID{}
	return h, nil
}
