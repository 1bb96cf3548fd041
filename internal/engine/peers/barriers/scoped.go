package barriers

import (
	"resonate/internal/engine/peers/session"
	"resonate/locking"
)

// AskAbout begins a persistent barrier that asks one peer to announce all that it has in a scope.
func (bs *Set) AskAbout(p *session.Peer, about locking.Scope) *Barrier {
	b := bs.begin(Barrier{about: about, only: true}, p)
	b.Persist()
	return b
}
