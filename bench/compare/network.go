//go:build unix

package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"strconv"
)

// A meter returns how many bytes were sent between the two sides so far. ok is false if that is unknown.
type meter func() (sent int64, ok bool)

func noTraffic() (int64, bool) { return 0, false }

// privateTraffic reads the counter of the loopback interface, of which this program and its tools are the only users.
func privateTraffic() (int64, bool) {
	received, _, err := readDevice("lo")
	return received, err == nil
}

// readDevice returns the bytes that a network interface has received and sent.
func readDevice(name string) (received, sent int64, err error) {
	text, err := os.ReadFile("/proc/self/net/dev")
	if err != nil {
		return 0, 0, err
	}
	return parseDevice(text, name)
}

// parseDevice finds the bytes of an interface in the text of /proc/net/dev: proc_pid_net(5).
func parseDevice(text []byte, name string) (received, sent int64, err error) {
	for line := range bytes.Lines(text) {
		device, counters, _ := bytes.Cut(line, []byte(":"))
		if fields := bytes.Fields(counters); string(bytes.TrimSpace(device)) == name && len(fields) > 8 {
			_, err = fmt.Sscan(string(fields[0])+" "+string(fields[8]), &received, &sent)
			return received, sent, err
		}
	}
	return 0, 0, fmt.Errorf("no interface %s in /proc/net/dev", name)
}

// freePorts returns n unused ports. It holds them all at once, so that they differ.
func freePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// listening reports whether something accepts connections on a port.
func listening(host string, port int) bool {
	c, err := net.Dial("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return false
	}
	c.Close()
	return true
}
