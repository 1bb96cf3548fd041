package portmap

import (
	"bufio"
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/huin/goupnp"
	"github.com/huin/goupnp/soap"
)

const (
	maxAnswer  = 256 << 10 // bytes of an HTTP answer
	portsTried = 8         // other machines may have the first ones

	// Error codes of the service WANIPConnection.
	upnpNoEntry       = refusal(714)
	upnpConflict      = refusal(718)
	upnpOnlyPermanent = refusal(725)
)

// upnp speaks to an internet gateway device. The library's own search would believe any host in the network, and its
// default client would follow any address.
type upnp struct {
	service string // its type; "" until it is found, and after an error
	control url.URL
}

func (u *upnp) protocol() protocol { return protocol{"UPnP", u.open, u.close} }

// httpClient returns a client that connects to the router, whatever host a URL names.
func (r router) httpClient() *http.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(addr)
		conn, err := new(net.Dialer).DialContext(ctx, "tcp4", net.JoinHostPort(r.addr.String(), port))
		if err != nil {
			return nil, err
		}
		return boundedConn{conn, io.LimitReader(conn, maxAnswer)}, nil
	}
	return &http.Client{
		Transport:     &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       3 * time.Second,
	}
}

type boundedConn struct {
	net.Conn
	limited io.Reader
}

func (c boundedConn) Read(b []byte) (int, error) { return c.limited.Read(b) }

const searchRequest = "M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\n" +
	"ST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\n\r\n"

// search finds the router's service, unless that is known. Routers with UPnP 1.0 answer only at the multicast address.
func (u *upnp) search(ctx context.Context, r router) error {
	if u.service != "" {
		return nil
	}
	var location *url.URL
	group := netip.MustParseAddrPort("239.255.255.250:1900")
	err := r.exchange([]byte(searchRequest), func(answer []byte) bool {
		location = locationIn(answer)
		return location != nil
	}, netip.AddrPortFrom(r.addr, group.Port()), group, group)
	if err != nil {
		return err
	}
	return u.describe(ctx, r, location)
}

// locationIn returns the address of the description in the answer to a search, or nil.
func locationIn(answer []byte) *url.URL {
	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(answer)), nil)
	if err != nil {
		return nil
	}
	location, _ := response.Location()
	return location
}

// describe picks the service from the router's description. Of several, it takes the first that has an address.
func (u *upnp) describe(ctx context.Context, r router, location *url.URL) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location.String(), nil)
	if err != nil {
		return err
	}
	response, err := r.httpClient().Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var root goupnp.RootDevice
	if err := xml.NewDecoder(response.Body).Decode(&root); err != nil {
		return err
	}
	if base, err := location.Parse(root.URLBaseStr); err == nil {
		root.SetURLBase(base)
	}
	result := errNoAnswer
	for _, kind := range []string{"WANIPConnection:2", "WANIPConnection:1", "WANPPPConnection:1"} {
		services := root.Device.FindService("urn:schemas-upnp-org:service:" + kind)
		for _, s := range services[:min(len(services), 4)] {
			found := upnp{s.ServiceType, s.ControlURL.URL}
			if _, result = found.outerAddress(ctx, r); result == nil {
				*u = found
				return nil
			}
		}
	}
	return result
}

func (u *upnp) call(ctx context.Context, r router, action string, in, out any) error {
	client := soap.SOAPClient{EndpointURL: u.control, HTTPClient: *r.httpClient()}
	err := client.PerformActionCtx(ctx, u.service, action, in, out)
	if fault, ok := errors.AsType[*soap.SOAPFaultError](err); ok {
		return refusal(fault.Detail.UPnPError.Errorcode)
	}
	return err
}

func (u *upnp) outerAddress(ctx context.Context, r router) (netip.Addr, error) {
	var out struct{ NewExternalIPAddress string }
	if err := u.call(ctx, r, "GetExternalIPAddress", nil, &out); err != nil {
		return netip.Addr{}, err
	}
	ip, _ := netip.ParseAddr(strings.TrimSpace(out.NewExternalIPAddress)) // it is empty if the router has none
	return ip, checkPublic(ip)
}

func (u *upnp) open(ctx context.Context, r router, m mapping) (at netip.AddrPort, err error) {
	if u.service != "" {
		if at, err = u.openAny(ctx, r, m); err == nil {
			return at, nil
		}
		u.service = "" // after a restart, the router may serve it at another port
	}
	if err := u.search(ctx, r); err != nil {
		return at, err
	}
	return u.openAny(ctx, r, m)
}

// openAny opens the outer port of a mapping, or one of the following ones if that is taken.
func (u *upnp) openAny(ctx context.Context, r router, m mapping) (at netip.AddrPort, _ error) {
	ip, err := u.outerAddress(ctx, r)
	if err != nil {
		return at, err
	}
	for range portsTried {
		if err = u.add(ctx, r, m); err != upnpConflict {
			break
		}
		m.Outer = max(m.Outer+1, 1024)
	}
	return netip.AddrPortFrom(ip, m.Outer), err
}

// portKey names an entry in the router's table.
type portKey struct{ NewRemoteHost, NewExternalPort, NewProtocol string }

func keyOf(m mapping) *portKey { return &portKey{"", strconv.Itoa(int(m.Outer)), "TCP"} }

// lookUp returns the seconds for which a mapping lasts, where 0 is forever. The error is upnpConflict if its outer
// port leads elsewhere: some routers would let this machine replace or delete that entry.
func (u *upnp) lookUp(ctx context.Context, r router, m mapping) (left int64, _ error) {
	var out struct {
		NewInternalClient string
		NewInternalPort   uint16
		NewLeaseDuration  int64
	}
	err := u.call(ctx, r, "GetSpecificPortMappingEntry", keyOf(m), &out)
	if err == nil && (out.NewInternalClient != r.local.String() || out.NewInternalPort != m.Inner) {
		err = upnpConflict
	}
	return out.NewLeaseDuration, err
}

// add makes an entry, unless it lasts long enough: routers log each one, or write it to their flash memory.
func (u *upnp) add(ctx context.Context, r router, m mapping) error {
	const lease = int64(leaseTime / time.Second)
	left, err := u.lookUp(ctx, r, m)
	if err == upnpConflict || err == nil && (left == 0 || left > lease/2) {
		return err
	}
	in := struct {
		NewRemoteHost, NewExternalPort, NewProtocol, NewInternalPort, NewInternalClient string
		NewEnabled, NewPortMappingDescription, NewLeaseDuration                         string
	}{
		"", keyOf(m).NewExternalPort, "TCP", strconv.Itoa(int(m.Inner)), r.local.String(),
		"1", "resonate", strconv.FormatInt(lease, 10),
	}
	if err = u.call(ctx, r, "AddPortMapping", &in, nil); err == upnpOnlyPermanent {
		in.NewLeaseDuration = "0"
		err = u.call(ctx, r, "AddPortMapping", &in, nil)
	}
	return err
}

func (u *upnp) close(ctx context.Context, r router, m mapping) error {
	if err := u.search(ctx, r); err != nil {
		return err
	}
	if _, err := u.lookUp(ctx, r, m); err == upnpConflict || err == upnpNoEntry {
		return nil
	}
	return u.call(ctx, r, "DeletePortMapping", keyOf(m), nil)
}
