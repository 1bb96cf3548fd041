package discover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/pion/logging"
	"github.com/pion/mdns/v2"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// silence discards the library's log, which is about other hosts' packets.
var silence = &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}

// errNoSocket means that neither IPv4 nor IPv6 is available.
var errNoSocket = errors.New("cannot open UDP port 5353 for multicast DNS: another program may be using it exclusively")

// listenMulticast opens a socket whose port other programs can share.
func listenMulticast(network, addr string) (*net.UDPConn, error) {
	at, err := net.ResolveUDPAddr(network, addr)
	if err != nil {
		return nil, err
	}
	return net.ListenUDP(network, at) // a multicast address makes the port shared
}

// sockets are the part of *mdns.Conn that a responder uses.
type sockets interface {
	Register(mdns.ServiceInstance) error
	Unregister(instance, service string)
	OnServiceDiscovered(func(mdns.ServiceEvent))
	Browse(ctx context.Context, service string) error
	Close() error
}

// open opens the multicast DNS sockets on all links of the place. All that they announce is at the host with that name.
func (p interfaces) open(host string) (sockets, error) {
	var v4 *ipv4.PacketConn // nil if the machine lacks that IP version
	var v6 *ipv6.PacketConn
	udp4, err4 := listenMulticast("udp4", mdns.DefaultAddressIPv4)
	if err4 == nil {
		v4 = ipv4.NewPacketConn(udp4)
	}
	udp6, err6 := listenMulticast("udp6", mdns.DefaultAddressIPv6)
	if err6 == nil {
		v6 = ipv6.NewPacketConn(udp6)
	}
	if v4 == nil && v6 == nil {
		return nil, fmt.Errorf("%w: %w; %w", errNoSocket, err4, err6)
	}
	options := []mdns.ServerOption{
		mdns.WithInterfaces(p.interfaces()...), mdns.WithLoggerFactory(silence), mdns.WithCacheRefresh(false),
		mdns.WithLocalNames(host + ".local"), mdns.WithQueryInterval(queryInterval),
	}
	if p.only.IsValid() {
		options = append(options, mdns.WithLocalAddress(p.only.AsSlice()))
	}
	conn, err := mdns.NewServer(v4, v6, options...)
	if err != nil {
		if v4 != nil {
			v4.Close()
		}
		if v6 != nil {
			v6.Close()
		}
		return nil, fmt.Errorf("use multicast DNS: %w", err)
	}
	return asker{conn, v4, v6, p.links}, nil
}
