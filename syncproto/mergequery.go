package syncproto

import "resonate/wire"

// A MergeQuery asks the author of one of two conflicting versions whether it merges them. The sender cannot, and has
// announced its own version before. The answer is the same message with Done, behind the announcement of the result, if
// there is one. Only a peer whose hello has MergeQueries is asked.
type MergeQuery struct {
	ID   uint64 // the asker's
	Path string
	// Author is set if the asker has made one of the two versions. The peer may be asking it in turn, and so answers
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
