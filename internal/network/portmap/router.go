package portmap

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/jackpal/gateway"

	"resonate/internal/folder/statefile"
	"resonate/pkg/timers"
)

// A router is the default gateway.
type router struct {
	addr  netip.Addr
	local netip.Addr // this machine's address in its network
	id    string     // its IP and hardware address; the first alone is the same in many networks
}

// Allow records the present default gateway as the one router that may open a port. It changes nothing if the machine
// has none, which Run then reports. dir is the machine's state directory.
func Allow(ctx context.Context, dir string) error {
	r, err := findRouter(ctx)
	if errors.Is(err, errNoRouter) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return statefile.Router.Write(dir, []byte(r.id+"\n"))
}

// Allowed returns what Allow has recorded, or "".
func Allowed(dir string) string { return strings.TrimSpace(statefile.Router.Text(dir)) }

var errNoRouter = errors.New("this machine has no IPv4 router in its local network; if it is online, name its " +
	"address with: resonate config set -machine public=HOST:PORT")

// findRouter returns the default gateway, or errNoRouter.
func findRouter(ctx context.Context) (router, error) {
	ip, err := gateway.DiscoverGateway()
	if err != nil {
		return router{}, errNoRouter
	}
	conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: ip, Port: 9}) // the discard service
	if err != nil {
		return router{}, errNoRouter
	}
	defer conn.Close()
	addrOf := func(a net.Addr) netip.Addr { return a.(*net.UDPAddr).AddrPort().Addr().Unmap() }
	r := router{addr: addrOf(conn.RemoteAddr()), local: addrOf(conn.LocalAddr())}
	for range 10 {
		if hardware := hardwareAddress(ctx, r); hardware != "" {
			r.id = r.addr.String() + " " + hardware
			return r, nil
		}
		_, _ = conn.Write(nil) // has the system look the hardware address up
		if timers.Sleep(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	return router{}, errNoRouter
}

// answerTime is how long a router may take to answer a datagram.
const answerTime = time.Second

var errNoAnswer = errors.New("the router does not answer")

// exchange sends a datagram to each address in turn, until take accepts an answer that has come from the router.
func (r router) exchange(request []byte, take func([]byte) bool, to ...netip.AddrPort) error {
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.local, 0)))
	if err != nil {
		return err
	}
	defer conn.Close()
	answer := make([]byte, 2048)
	for _, addr := range to {
		_, _ = conn.WriteToUDPAddrPort(request, addr) // the next address may work
		if err := conn.SetReadDeadline(time.Now().Add(answerTime)); err != nil {
			return err
		}
		for {
			n, from, err := conn.ReadFromUDPAddrPort(answer)
			if err != nil {
				break
			}
			if from.Addr().Unmap() == r.addr && take(answer[:n]) {
				return nil
			}
		}
	}
	return errNoAnswer
}
