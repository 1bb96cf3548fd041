package syncproto

import (
	"strings"

	"resonate/merkle"
	"resonate/wire"
)

// A FolderID names a folder.
type FolderID [16]byte

// A Hello is the first message of either side.
type Hello struct {
	Protocol uint32
	Node     merkle.NodeID
	Instance [16]byte // drawn at every start: two of one node are two live instances of one key
	Name     string   // for people, at most MaxText bytes
	Software string   // for people, at most MaxText bytes
	Folder   FolderID
	Shared   bool         // whether Folder is final
	SharedAt int64        // seconds since 1970
	Highest  merkle.Stamp // the highest stamp seen of the receiver
	Members  []Known
	Horizon  merkle.Vector
	Root     merkle.Hash

	SendsOnly bool // the sender takes nothing: it need not be told of changes
	Lazy      bool // the sender has the content of a file when somebody there has read it, and perhaps no more later
	Bundles   bool // the sender understands announcements of directories that have files with them
	History   bool // the sender serves history streams

	MergeQueries bool // the sender answers a MergeQuery

	Time int64 // the sender's clock, in microseconds since 1970; 0: not told

	Site string // where the sender is, at most MaxText bytes; "": it exchanges with everybody
}

// A Known is what a member is known to have seen.
type Known struct {
	Node merkle.NodeID
	Seen merkle.Vector
}

// An Accept confirms the folder ID that follows from both hellos.
type Accept struct{ Folder FolderID }

// A Root tells what the tree of the sender has come to, and what the members have seen.
type Root struct {
	State, Content merkle.Hash
	Members        []Known
	Horizon        merkle.Vector
	Time           int64 // as in Hello
}

// A Bye is the last message of a side that leaves. A Reason of more than MaxReason bytes is cut when sent.
type Bye struct{ Reason string }

// frameAround is more than is around a message in its frame, in bytes.
const frameAround = 16

// Fit leaves out what the last members have seen, as far as the hello would be too long with it. Where what the sender alone has seen is too much, that and
// the horizon are left out, and Fit returns false: a Root, which has room for all, is to follow at once.
func (m *Hello) Fit() bool {
	members, size := fitting(m.Members, helloMember, len(wire.Append(nil, m.fields)), MaxHello)
	if m.Members = members; size <= MaxHello {
		return true
	}
	m.Members, m.Horizon = nil, nil
	return false
}

// Fit leaves out what the last members have seen, as far as the message would be too long with it. They tell it themselves, the sender's own comes first.
func (m *Root) Fit() {
	m.Members, _ = fitting(m.Members, rootMember, len(wire.Append(nil, m.fields)), MaxFrame)
}

// fitting returns as many members, but at least one, as leave a message that has size bytes with all of them within the limit, and the size of its frame then.
func fitting(members []Known, number wire.Number, size, limit int) ([]Known, int) {
	size += frameAround
	for size > limit && len(members) > 1 {
		last := len(members) - 1
		size -= len(wire.AppendEnvelope(nil, number, members[last].fields))
		members = members[:last]
	}
	return members, size
}

// The fields in which a hello and a root tell what the members have seen.
const helloMember, rootMember = 10, 3

func (m *Hello) kind() Kind { return KindHello }

func (m *Hello) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Protocol)
	wire.Array(c, 2, m.Node[:])
	wire.Array(c, 3, m.Instance[:])
	wire.String(c, 4, &m.Name)
	wire.String(c, 5, &m.Software)
	wire.Array(c, 6, m.Folder[:])
	wire.Bool(c, 7, &m.Shared)
	wire.Uint(c, 8, &m.SharedAt)
	wire.Uint(c, 9, &m.Highest)
	wire.CheckedList(c, helloMember, &m.Members, (*Known).fields, (*Known).check)
	merkle.VectorField(c, 11, &m.Horizon)
	wire.Array(c, 12, m.Root[:])
	wire.Bool(c, 13, &m.SendsOnly)
	wire.Bool(c, 14, &m.Lazy)
	wire.String(c, 15, &m.Site)
	wire.Bool(c, 16, &m.Bundles)
	wire.Bool(c, 17, &m.History)
	wire.Fixed(c, 18, &m.Time)
	wire.Bool(c, 19, &m.MergeQueries)
}

func (m *Hello) check() error {
	switch {
	case m.Node.IsZero():
		return malformed("hello of no node")
	case max(len(m.Name), len(m.Software), len(m.Site)) > MaxText:
		return malformed("name, software or site of more than %d bytes", MaxText)
	}
	return checkKnown(m.Members)
}

func (k *Known) fields(c *wire.Codec) {
	wire.Array(c, 1, k.Node[:])
	merkle.VectorField(c, 2, &k.Seen)
}

func (k *Known) check() error {
	if k.Node.IsZero() {
		return malformed("member without ID")
	}
	return nil
}

func checkKnown(members []Known) error {
	for i := range members {
		if err := members[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func (m *Accept) kind() Kind { return KindAccept }

func (m *Accept) fields(c *wire.Codec) { wire.Array(c, 1, m.Folder[:]) }

func (m *Accept) check() error { return nil }

func (m *Root) kind() Kind { return KindRoot }

func (m *Root) fields(c *wire.Codec) {
	wire.Array(c, 1, m.State[:])
	wire.Array(c, 2, m.Content[:])
	wire.CheckedList(c, rootMember, &m.Members, (*Known).fields, (*Known).check)
	merkle.VectorField(c, 4, &m.Horizon)
	wire.Fixed(c, 5, &m.Time)
}

func (m *Root) check() error { return checkKnown(m.Members) }

func (m *Bye) kind() Kind { return KindBye }

func (m *Bye) fields(c *wire.Codec) {
	if b, read := c.Read(1); len(b) > MaxReason {
		c.Fail(malformed("reason of %d bytes", len(b)))
	} else if read {
		m.Reason = string(b)
	} else if c.Writing() {
		reason := m.Reason
		if len(reason) > MaxReason {
			reason = strings.ToValidUTF8(reason[:MaxReason], "")
		}
		wire.String(c, 1, &reason)
	}
}

func (m *Bye) check() error { return nil }
