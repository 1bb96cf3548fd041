package barriers

import (
	"resonate/internal/engine/peers/session"
	"resonate/locking"
)

// This file has the barriers that ask one peer about one scope. Some changes are of use only together, but are
// announced one by one. With these barriers, a caller makes sure that a peer has announced all of a git repository, a
// database or a renamed directory. They are persistent: they wait for as long as bytes come from the peer, and not for
// a fixed time. barriers.go describes the whole.

// AskAbout begins a barrier that asks one peer to announce all that it has in a scope. It waits for as long as the peer
// keeps sending.
func (bs *Set) AskAbout(p *session.Peer, about locking.Scope) *Barrier {
	b := bs.begin(Barrier{about: about, only: true}, p)
	b.Persist()
	return b
}

// AskForNewEntries begins a barrier that asks one peer to publish the new entries that it now has at and below path,
// and to announce all that it has there. It waits for as long as the peer keeps sending.
func (bs *Set) AskForNewEntries(p *session.Peer, path string) *Barrier {
	b := bs.begin(Barrier{about: locking.Scope{Kind: locking.Tree, Path: path}, only: true, newEntries: true}, p)
	b.Persist()
	return b
}
