package session

import (
	"net/netip"
	"sync/atomic"
	"time"

	"resonate/merkle"
	"resonate/pkg/encoding/delta"
)

// This file estimates how far away a peer is. For a peer on the same machine, compression and differences within blocks
// would only cost processor time.

// distance is what is known of how far away a peer is. Any goroutine may use it.
type distance struct {
	onDisk   atomic.Bool  // one of the two nodes has started the other, for a folder on its own machine
	shortest atomic.Int64 // the shortest round trip so far, in nanoseconds
}

// leadsToDisk reports whether this node has started the peer, for a folder on this machine.
func leadsToDisk(l Link) bool {
	local, ok := l.(interface{ LeadsToDisk() bool })
	return ok && local.LeadsToDisk()
}

// leastRTT returns the shortest round trip of the session, or 0 before the first. A busy peer answers late, however
// near it is.
func (p *Peer) leastRTT() time.Duration {
	if rtt, least := int64(p.Link.RTT()), p.shortest.Load(); rtt > 0 && (least == 0 || rtt < least) {
		p.shortest.CompareAndSwap(least, rtt)
	}
	return time.Duration(p.shortest.Load())
}

// isLocal reports whether the peer runs on this machine: then the processors are the limit, never the line. A local
// address may lead to a tunnel, so the round trip must be short, too.
func (p *Peer) isLocal() bool {
	if p.onDisk.Load() {
		return true
	}
	at, err := netip.ParseAddrPort(p.Link.Addr())
	return err == nil && at.Addr().Unmap().IsLoopback() && p.leastRTT() < distantRTT
}

// usesDifferences reports whether the two nodes send each other only what has changed within a block.
func (p *Peer) usesDifferences() bool { return !p.IsStore && !p.isLocal() }

// fetchesDifference reports whether a peer with an older version gets e cheaper by fetching the difference than by
// being sent the whole content.
func (p *Peer) fetchesDifference(e *merkle.Entry) bool {
	return p.usesDifferences() && e.Live() && e.Size >= delta.MinSize
}
