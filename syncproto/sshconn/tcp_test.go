package sshconn

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

// slowResolver answers each query for IPv4 addresses with ips, after a delay.
func slowResolver(delay time.Duration, ips ...[4]byte) *net.Resolver {
	answer := func(conn net.Conn) {
		defer conn.Close()
		var size uint16
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		query := make([]byte, size)
		if _, err := io.ReadFull(conn, query); err != nil {
			return
		}
		end := 12 + slices.Index(query[12:], 0) + 5 // of the question
		reply := slices.Concat(query[:2], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[12:end])
		for _, ip := range ips {
			if query[end-3] == 1 {
				reply[7]++
				reply = slices.Concat(reply, []byte{0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4}, ip[:])
			}
		}
		<-time.After(delay)
		conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
	}
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go answer(theirs)
		return ours, nil
	}}
}

// The look-up takes longer than a connection may, and nothing listens at the name's first address.
func TestSlowLookupIsNoTimeout(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	const limit = time.Second
	dialer := net.Dialer{Timeout: limit, Resolver: slowResolver(limit*5/4, [4]byte{127, 0, 0, 2}, [4]byte{127, 0, 0, 1})}
	conn, err := DialTCP(t.Context(), dialer, "server.test.:"+port)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
