package barriers

import (
	"resonate/internal/engine/peers/session"
	"resonate/locking"
)

// This file has the barriers that ask one peer about one scope. barriers.go describes the whole.

// AskAbout begins a persistent barrier that asks one peer to announce all that it has in a scope.
func (bs *Set) AskAbout(p *session.Peer, about locking.Scope) *Barrier {
	b := bs.begin(Barrier{about: about, only: true}, p)
	b.Persist()
	return b
}

// AskForNewEntries is AskAbout for a subtree, in which the peer first publishes the new entries that it has now.
func (bs *Set) AskForNewEntries(p *session.Peer, path string) *Barrier {
	b := bs.begin(Barrier{about: locking.Scope{Kind: locking.Tree, Path: path}, only: true, newEntries: true}, p)
	b.Persist()
	return b
}
