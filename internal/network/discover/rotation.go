package discover

import (
	"crypto/sha256"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"resonate/pkg/sys/localnet"
)

// maxSearchers is how many folders of a process announce themselves to one machine at a time. An earlier release looks
// only for these, so they have to be picked as it does.
const maxSearchers = 4

// A Contact is a member of a folder, on another machine.
type Contact struct {
	Key     Key
	Machine string // its ID
	Answers bool
}

// rotation decides which folders of a process search for lost machines. The zero value is ready, and is safe for
// concurrent use.
type rotation struct {
	mu       sync.Mutex
	contacts map[Key][]Contact // by the folder's node
}

// due replaces the contacts of the node own, and reports whether it is to search now: a machine answers no folder, and
// it is this one's turn. That machine picks the same folders. They change each minute, since it may not run them all.
func (t *rotation) due(own Key, contacts []Contact, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.contacts == nil {
		t.contacts = make(map[Key][]Contact)
	}
	if t.contacts[own] = contacts; len(contacts) == 0 {
		delete(t.contacts, own)
	}
	return slices.ContainsFunc(contacts, func(c Contact) bool { return !c.Answers && t.isTurnOf(own, c, now) })
}

func (t *rotation) isTurnOf(own Key, lost Contact, now time.Time) bool {
	mine, ahead := rank(own, lost.Key, now), 0
	for node, contacts := range t.contacts {
		for _, c := range contacts {
			if c.Machine != lost.Machine {
				continue
			}
			if rank(node, c.Key, now) < mine {
				ahead++
			}
			if c.Answers || ahead == maxSearchers {
				return false
			}
		}
	}
	return true
}

// rank is the same at both ends of a pair.
func rank(a, b Key, now time.Time) uint64 {
	for i := range a {
		a[i] ^= b[i]
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(a[:], uint64(now.Unix()/60)))
	return binary.BigEndian.Uint64(sum[:])
}

// IsElsewhere reports whether IP:PORT is an address of another machine.
func IsElsewhere(address string) bool {
	at, err := netip.ParseAddrPort(address)
	if err != nil || at.Addr().IsLoopback() || at.Addr().IsUnspecified() {
		return false
	}
	devices, err := net.Interfaces()
	return err == nil && !slices.ContainsFunc(devices, func(dev net.Interface) bool {
		return link{dev, localnet.Prefixes(dev)}.has(at.Addr().Unmap())
	})
}
