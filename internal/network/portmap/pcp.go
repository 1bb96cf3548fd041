package portmap

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"
)

// This file has NAT-PMP (RFC 6886), and its successor PCP (RFC 6887), of which one message is enough.

const (
	pcpPort   = 5351
	pcpSize   = 60 // of a MAP request or answer without options
	nonceSize = 12

	// The results by which a router says that it has no usable address.
	pmpNetworkFailure = 3
	pcpNetworkFailure = 7
)

func pmpClient(r router) *natpmp.Client {
	return natpmp.NewClientWithLocalAndTimeout(r.addr.AsSlice(), r.local.AsSlice(), answerTime)
}

func openPMP(_ context.Context, r router, m mapping) (at netip.AddrPort, _ error) {
	outside, err := pmpClient(r).GetExternalAddress()
	if err != nil {
		return at, pmpError(err)
	}
	ip := netip.AddrFrom4(outside.ExternalIPAddress)
	if err := checkPublic(ip); err != nil {
		return at, err
	}
	made, err := pmpClient(r).AddPortMappingWithDuration("tcp", int(m.Inner), int(m.Outer), leaseTime)
	if err != nil {
		return at, pmpError(err)
	}
	return netip.AddrPortFrom(ip, made.MappedExternalPort), nil
}

func closePMP(_ context.Context, r router, m mapping) error {
	_, err := pmpClient(r).AddPortMapping("tcp", int(m.Inner), 0, 0)
	return err
}

// pmpError extracts the router's result, which the library reports only as text.
func pmpError(err error) error {
	var code int
	if _, other := fmt.Sscanf(err.Error(), "Non-zero result code %d", &code); other != nil {
		return err
	}
	if code == pmpNetworkFailure {
		return errBehindNAT
	}
	return refusal(code)
}

func openPCP(_ context.Context, r router, m mapping) (netip.AddrPort, error) {
	return askPCP(r, m, leaseTime)
}

func closePCP(_ context.Context, r router, m mapping) error {
	_, err := askPCP(r, m, 0)
	return err
}

func askPCP(r router, m mapping, lease time.Duration) (at netip.AddrPort, result error) {
	request, to := pcpRequest(r.local, m, lease), netip.AddrPortFrom(r.addr, pcpPort)
	err := r.exchange(request, func(answer []byte) bool {
		at, result = pcpAnswer(request, answer)
		return result != errNoAnswer
	}, to, to)
	if err != nil {
		return at, err
	}
	return at, result
}

// pcpRequest returns a MAP request for TCP (sections 7.1 and 11.1).
func pcpRequest(local netip.Addr, m mapping, lease time.Duration) []byte {
	const version, opcodeMap, tcp = 2, 1, 6
	client, anyIPv4 := local.As16(), netip.IPv4Unspecified().As16()
	b := make([]byte, pcpSize)
	b[0], b[1], b[36] = version, opcodeMap, tcp
	binary.BigEndian.PutUint32(b[4:], uint32(lease/time.Second))
	copy(b[8:24], client[:])
	copy(b[24:36], m.Nonce)
	binary.BigEndian.PutUint16(b[40:], m.Inner)
	binary.BigEndian.PutUint16(b[42:], m.Outer)
	copy(b[44:], anyIPv4[:])
	return b
}

// pcpAnswer returns the outer address in the answer to a request. The error is errNoAnswer if b is something else.
func pcpAnswer(request, b []byte) (at netip.AddrPort, _ error) {
	switch {
	case len(b) < pcpSize || b[0] != request[0] || b[1] != request[1]|0x80 || !bytes.Equal(b[24:36], request[24:36]):
		return at, errNoAnswer
	case b[3] == pcpNetworkFailure:
		return at, errBehindNAT
	case b[3] != 0:
		return at, refusal(b[3])
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[44:])).Unmap(), binary.BigEndian.Uint16(b[42:])), nil
}
