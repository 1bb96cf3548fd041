package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// Barrier asks the peer to say when all that it has agreed by now has been announced on this stream: the answer is the
// same message, as Passed. Who was granted a lock asks so, to have the newest version of what it changes. Where it
// names a path, what is on its way to the peer there is to have been announced, too: then an answer that has to wait
// for that is said to come, at once. Where it names who is asked already, the peer asks the others that it is connected
// with first.
type Barrier struct {
	ID     uint64 // the asker's
	Passed bool
	Path   string // "", unless Below: nothing is waited for
	Below  bool   // all below Path is meant, too; below "", everything
	Comes  bool
	Asked  []merkle.NodeID // at most MaxAsked; none: the peer answers for itself alone

	// Fence says that the last holder of the lock may have gone without releasing it. The peer first closes its
	// connections to the nodes that do not answer: what these have sent under the lock must not arrive late.
	Fence bool
	// Lost is the token under which the asker has held the lock of Path, if it has lost that lock. Later, in the answer,
	// says that the peer has lost it under a later token, and still withholds its changes.
	Lost  merkle.Token
	Later bool
}

// MaxAsked is how many nodes a barrier names.
const MaxAsked = 256

func (m *Barrier) kind() Kind { return KindBarrier }

func (m *Barrier) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.Bool(c, 2, &m.Passed)
	wire.String(c, 3, &m.Path)
	wire.Bool(c, 4, &m.Below)
	wire.Bool(c, 5, &m.Comes)
	if c.Next() == 6 && len(m.Asked) == MaxAsked {
		c.Fail(malformed("more than %d nodes that are asked", MaxAsked))
	} else if c.Next() == 6 {
		m.Asked = append(m.Asked, merkle.NodeID{})
		wire.FullArray(c, 6, m.Asked[len(m.Asked)-1][:])
	}
	for i := 0; c.Writing() && i < len(m.Asked); i++ {
		wire.FullArray(c, 6, m.Asked[i][:])
	}
	wire.Bool(c, 7, &m.Fence)
	wire.Uint(c, 8, &m.Lost.Generation)
	wire.Uint(c, 9, &m.Lost.Index)
	wire.Bool(c, 10, &m.Later)
}

func (m *Barrier) check() error {
	if m.Path == "" {
		return nil
	}
	return checkPath(m.Path)
}
