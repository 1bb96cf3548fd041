package node

import (
	"sync/atomic"

	"resonate/internal/engine/replica"
)

// Metered says which connections are metered.
type Metered int32

// The values of Metered.
const (
	MeteredNone    Metered = iota
	MeteredOutside         // those that leave the local networks
	MeteredAll
)

// metering tells the replica which of its links are metered, and when that has ended.
type metering struct {
	n    *Node
	most atomic.Int32 // the highest Metered that a download has met since the last retry
}

// applies implements replica.Options.Metered.
func (m *metering) applies(l replica.Link) bool {
	session, isSession := l.(link)
	if m.n.o.Metered == nil || !isSession && m.n.store.client.IsOnDisk() {
		return false
	}
	now := m.n.o.Metered()
	if now == MeteredNone || now == MeteredOutside && isSession && session.IsLocal() {
		return false
	}
	m.most.Store(max(m.most.Load(), int32(now)))
	return true
}

// retryIfEnded has the waiting downloads tried again if fewer connections are metered than they have met.
func (m *metering) retryIfEnded() {
	if most := Metered(m.most.Load()); most != MeteredNone && m.n.o.Metered() < most {
		m.most.Store(int32(MeteredNone))
		m.n.replica.RetryDownloads()
		m.n.store.client.Wake()
	}
}
