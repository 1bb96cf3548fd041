package sshconn

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"resonate/pkg/sys/errkind"
)

// maxRemotePause is the longest pause between two dials of a private address that is out of reach.
const maxRemotePause = 5 * time.Minute

// carrierRange is used by providers behind their NAT, and by some VPNs (RFC 6598).
var carrierRange = netip.MustParsePrefix("100.64.0.0/10")

// remoteAddresses spaces out the dials of private addresses outside the machine's networks, such as those at home for a
// laptop in a hotel. A router or a VPN may lead there, so each is tried, and one that has answered is not delayed. All
// is forgotten when the machine's addresses change. It is safe for concurrent use, and the zero value is ready.
type remoteAddresses struct {
	mu     sync.Mutex
	byName map[string]remoteAddress
}

type remoteAddress struct {
	answered    bool
	err         error     // of the last dial
	first, next time.Time // the start of the first dial that failed, and when to dial again
}

// postponed returns the last error of an address that is not to be dialled yet, or nil.
func (r *remoteAddresses) postponed(a Address) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.byName[a.Name]; time.Now().Before(known.next) {
		return PostponedError{known.err, known.next}
	}
	return nil
}

// note records the result of a dial. The pause is as long as the address has been failing, so it doubles.
func (r *remoteAddresses) note(a Address, began time.Time, err error, read func() netState) {
	at, _ := netip.ParseAddrPort(a.Name)
	if ip := at.Addr().Unmap(); a.Dial != nil || !ip.IsPrivate() && !carrierRange.Contains(ip) || read().mayHave(ip) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.byName[a.Name]
	if known.answered || err == nil || errkind.Is(err, syscall.ECONNREFUSED) {
		known = remoteAddress{answered: true}
	} else {
		known.first = cmp.Or(known.first, began)
		known.err, known.next = err, time.Now().Add(min(time.Since(known.first), maxRemotePause))
	}
	if r.byName == nil {
		r.byName = make(map[string]remoteAddress)
	}
	r.byName[a.Name] = known
}

func (r *remoteAddresses) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byName = nil
}

// mayHave reports whether ip is in the network of any interface, even a VPN's, or the system lists none.
func (s netState) mayHave(ip netip.Addr) bool {
	for a := range s.addrs {
		if p, err := netip.ParsePrefix(a); err == nil && p.Contains(ip) {
			return true
		}
	}
	return len(s.addrs) == 0
}

// open connects to an address for a dialler. One that has only waited for its pause to end skips a postponed address.
func (e *Endpoint) open(ctx context.Context, a Address, r retry) (net.Conn, error) {
	if err := e.remote.postponed(a); err != nil && r.routine {
		return nil, err
	}
	began := time.Now()
	conn, err := e.dials.open(ctx, a, e.timing.connect, r)
	if err == nil || ctx.Err() == nil {
		e.remote.note(a, began, err, e.readNetState)
		err = cmp.Or(e.remote.postponed(a), err)
	}
	return conn, err
}
