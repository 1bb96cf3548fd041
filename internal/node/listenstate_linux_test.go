package node

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"resonate/internal/test/level"
	"resonate/syncproto/sshconn"
)

// TestManyAddresses checks that a machine with a dozen container networks announces its reachable address first.
func TestManyAddresses(t *testing.T) {
	level.E2E(t)
	var own []string
	done := make(chan error)
	go func() { // whose thread has a network of its own, and ends with it
		runtime.LockOSThread()
		done <- func() error {
			if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
				return fmt.Errorf("make a network: %w", err)
			}
			s := "set -e; ip link set lo up; ip link add eth0 type veth peer name far; ip link set far up; ip link set eth0 up\n"
			for i := range 12 {
				s += fmt.Sprintf("ip link add br%[1]d type bridge; ip addr add 172.%[2]d.0.1/16 dev br%[1]d; ip link set br%[1]d up\n", i, i+17)
			}
			s += "ip addr add 192.168.1.20/24 dev eth0; ip route add default via 192.168.1.1"
			if out, err := exec.Command("sh", "-c", s).CombinedOutput(); err != nil {
				return fmt.Errorf("make a network: %w: %s", err, out)
			}
			e, err := sshconn.Listen([]string{":7373"}, sshconn.Config{})
			if err != nil {
				return err
			}
			n := &Node{endpoint: e}
			n.ports.allowed.Store(new(netip.Addr)) // all addresses
			own = n.ownAddresses()
			return e.Close()
		}()
	}()
	if err := <-done; err != nil && strings.HasPrefix(err.Error(), "make a network") && os.Getenv("RESONATE_CI") != "1" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	if want := "192.168.1.20:7373"; len(own) != maxOfOnePort || own[0] != want {
		t.Fatalf("got %q, want %d with %s first", own, maxOfOnePort, want)
	}
	if rest := own[1:]; !slices.IsSorted(rest) {
		t.Errorf("got %q, want the others in order: else each look finds news", own)
	}
}
