package node

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/durable"
	"resonate/members"
)

// A user's daemons on one machine may listen only on loopback. Such addresses mean nothing to other machines, so they
// are not announced to the members. Instead each daemon writes a file to its state directory, where the others find it.
// The first line identifies the machine, and each further line is a HOST:PORT.
const neighbourFile = "loopback"

// thisMachine identifies the machine, its boot and this process's network namespace. Several machines may share a home
// directory, and a container has its own loopback.
func thisMachine() string {
	host, _ := os.Hostname()
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has these two
	network, _ := os.Readlink("/proc/self/ns/net")
	return strings.Join(append(strings.Fields(host+" "+string(boot)), network), " ")
}

// loopbacks returns this node's loopback addresses.
func (n *Node) loopbacks() []string {
	var out []string
	for _, a := range n.listensAt() {
		if a.IP.IsLoopback() {
			out = append(out, a.String())
		}
	}
	return out
}

// publishLoopbacks publishes this node's addresses to the user's other daemons on this machine. No addresses mean that
// it is unreachable there.
func (n *Node) publishLoopbacks(addresses []string) error {
	path := filepath.Join(n.replica.State(), neighbourFile)
	if len(addresses) > 0 {
		return durable.ReplaceFile(path, []byte(strings.Join(append([]string{thisMachine()}, addresses...), "\n")+"\n"))
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// neighbourAt returns a member's loopback addresses, if it is a daemon of the same user on this machine. state is this
// node's state directory.
func neighbourAt(state string, id members.ID, machine string) []string {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(state), id.String(), neighbourFile))
	if err != nil {
		return nil
	}
	return neighbourAddresses(string(text), machine)
}

// neighbourAddresses parses such a file. It ignores one that another machine wrote.
func neighbourAddresses(text, machine string) []string {
	lines := strings.Split(text, "\n")
	if lines[0] != machine {
		return nil
	}
	return slices.DeleteFunc(lines[1:], func(addr string) bool {
		a, err := netip.ParseAddrPort(addr)
		return err != nil || !a.Addr().IsLoopback()
	})
}
