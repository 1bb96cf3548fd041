//go:build unix

package discover

import (
	"net"
	"testing"
)

func TestIsElsewhere(t *testing.T) {
	want := map[string]bool{"127.0.0.9:1": false, "[::1]:1": false, "[::ffff:127.0.0.1]:1": false, "ssh://a/b": false, "198.51.100.77:1": true}
	own, _ := net.InterfaceAddrs()
	for _, a := range own {
		if ip, ok := a.(*net.IPNet); ok {
			want[net.JoinHostPort(ip.IP.String(), "1")] = false
		}
	}
	for address, want := range want {
		if IsElsewhere(address) != want {
			t.Errorf("%s: want %v", address, want)
		}
	}
}
