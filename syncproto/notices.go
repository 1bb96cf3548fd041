package syncproto

import (
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// Notices tell a peer of changes whose announcements come later than those of changes made after them. A node sends
// them only to a peer that has asked for them.
type Notices struct {
	List   []Notice
	More   bool // the list goes on in the next Notices; all of it takes effect together
	Wanted bool // the sender asks for notices, for the rest of the session
	// With Wanted: requests for entries follow. The receiver announces nothing until the next Notices with Wanted.
	Asking bool
}

// A Notice describes the next version of a path. It holds until a later one for that path replaces or ends it.
type Notice struct {
	Path     string
	Kind     merkle.Kind // 0: the notice has ended, and the other fields are empty
	Mode     uint32
	Size     int64
	MTime    int64
	Owner    string
	Replaces bool             // it is another file than the one that has the name, and no edit of that
	Change   merkle.Component // a version whose vector has this stamp of this node, or a later one, has the change
	Relayed  bool             // the sender knows of it only by a notice
}

// The limits of Notices.
const (
	MaxNotices     = 256  // in one message
	MaxOpenNotices = 8192 // that hold at one time in a session; the receiver ignores further ones
	maxNoticePath  = 4096 // bytes
)

func (m *Notices) kind() Kind { return KindNotices }

func (m *Notices) fields(c *wire.Codec) {
	wire.List(c, 1, &m.List, MaxNotices, (*Notice).fields)
	wire.Bool(c, 2, &m.More)
	wire.Bool(c, 3, &m.Wanted)
	wire.Bool(c, 4, &m.Asking)
}

func (n *Notice) fields(c *wire.Codec) {
	wire.String(c, 1, &n.Path)
	wire.Uint(c, 2, &n.Kind)
	wire.Uint(c, 3, &n.Mode)
	wire.Uint(c, 4, &n.Size)
	wire.Fixed(c, 5, &n.MTime)
	wire.String(c, 6, &n.Owner)
	wire.Bool(c, 7, &n.Replaces)
	wire.Array(c, 8, n.Change.Node[:])
	wire.Uint(c, 9, &n.Change.Stamp)
	wire.Bool(c, 10, &n.Relayed)
}

func (m *Notices) check() error {
	if len(m.List) > MaxNotices {
		return malformed("more than %d notices", MaxNotices)
	}
	for i := range m.List {
		n := &m.List[i]
		if err := checkPath(n.Path); err != nil {
			return err
		}
		if !n.Fits() || n.Size < 0 {
			return malformed("notice of %.200q: its path or owner is too long, or its size is negative", n.Path)
		}
	}
	return nil
}

// Fits reports whether n is within the limits of a message.
func (n *Notice) Fits() bool { return len(n.Path) <= maxNoticePath && len(n.Owner) <= MaxText }

// NoticeOf returns the notice of the version e of a path.
func NoticeOf(path string, e *merkle.Entry) Notice {
	v := e.Version
	change := merkle.Component{Node: v.Author, Stamp: v.Stamp}
	return Notice{
		Path: path, Kind: e.Kind, Mode: e.Mode, Size: e.Size, MTime: e.MTime, Owner: e.Owner,
		Replaces: v.Replaced == change, Change: change,
	}
}

// In reports whether the version e has the change of n. e may be nil.
func (n *Notice) In(e *merkle.Entry) bool {
	return e != nil && e.Version.Vector.Of(n.Change.Node) >= n.Change.Stamp
}
