package syncproto

import "resonate/wire"

// A MergeQuery asks the author of one of two conflicting versions to merge them. The sender cannot merge them, and has
// already announced its own version. The reply is the same message with Done set. It follows the announcement of the
// merged version, if there is one. Only peers whose Hello has MergeQueries are asked.
type MergeQuery struct {
	ID   uint64 // chosen by the requester
	Path string
	// Author is set if the requester made one of the two versions. The peer may be asking it in turn, and so answers
	// without waiting for answers of its own.
	Author bool
	Done   bool
}

func (m *MergeQuery) kind() Kind { return KindMergeQuery }

func (m *MergeQuery) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.String(c, 2, &m.Path)
	wire.Bool(c, 3, &m.Author)
	wire.Bool(c, 4, &m.Done)
}

func (m *MergeQuery) check() error { return checkPath(m.Path) }
