package syncproto

import "resonate/pkg/encoding/wire"

// An Undelete says that the sender's whole folder was moved away or removed, and that its deletions of these paths were
// only a part of that. The receiver restores them from the history.
type Undelete struct{ Paths []string }

// MaxUndelete is the most paths in an Undelete. So many of the longest fit into a frame.
const MaxUndelete = 60

func (m *Undelete) kind() Kind { return KindUndelete }

func (m *Undelete) fields(c *wire.Codec) { wire.Strings(c, 1, &m.Paths, MaxUndelete) }

func (m *Undelete) check() error {
	if len(m.Paths) > MaxUndelete {
		return malformed("more than %d paths to undelete", MaxUndelete)
	}
	return checkEach(m.Paths, func(path *string) error { return checkPath(*path) })
}
