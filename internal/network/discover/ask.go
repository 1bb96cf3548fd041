package discover

import (
	"context"
	"net"

	"github.com/pion/mdns/v2"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// The groups of multicast DNS.
var (
	group4 = &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}
	group6 = &net.UDPAddr{IP: net.ParseIP("ff02::fb"), Port: 5353}
)

// An asker repeats the library's first query from port 5353, so that they are answered by multicast to that port
// (RFC 6762, 5.2). The library asks from a random port, and a stateful firewall drops the answers to that.
type asker struct {
	*mdns.Conn
	v4    *ipv4.PacketConn // the library's sockets at that port; nil if the machine lacks that IP version
	v6    *ipv6.PacketConn
	links []link
}

// Browse searches until ctx is done.
func (a asker) Browse(ctx context.Context, service string) error {
	name := dnsmessage.MustNewName(service + ".local.")
	query := dnsmessage.Message{Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}}}
	packet, err := query.Pack()
	if err == nil {
		err = a.Conn.Browse(ctx, service)
	}
	if err != nil {
		return err
	}
	a.send(packet)
	return nil
}

// send ignores errors: a link may lack an IP version, or have gone.
func (a asker) send(packet []byte) {
	for _, l := range a.links {
		if a.v4 != nil && a.v4.SetMulticastInterface(&l.dev) == nil {
			_, _ = a.v4.WriteTo(packet, nil, group4)
		}
		if a.v6 != nil && a.v6.SetMulticastInterface(&l.dev) == nil {
			_, _ = a.v6.WriteTo(packet, nil, group6)
		}
	}
}
