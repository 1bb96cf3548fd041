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

// Daemons of one user on one machine may listen on loopback alone. Such an address leads each machine to itself, so
// members are told none. The daemons find each other by a file instead, which each has in its state, beside the states
// of the others: the machine in the first line, then an address (HOST:PORT) a line.
const neighbourFile = "loopback"

// thisMachine names the machine, its boot, and the network whose loopback this process has: several machines may share a
// home, and a container has a loopback of its own.
func thisMachine() string {
	host, _ := os.Hostname()
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has these two
	network, _ := os.Readlink("/proc/self/ns/net")
	return strings.Join(append(strings.Fields(host+" "+string(boot)), network), " ")
}

// loopbacks returns at which addresses only processes of this machine reach this node.
func (n *Node) loopbacks() []string {
	var out []string
	for _, a := range n.listensAt() {
		if a.IP.IsLoopback() {
			out = append(out, a.String())
		}
	}
	return out
}

// tellNeighbours lets the other daemons of this user on this machine know where this one is; without addresses, that
// it is not to be reached there.
func (n *Node) tellNeighbours(addresses []string) error {
	path := filepath.Join(n.replica.State(), neighbourFile)
	if len(addresses) > 0 {
		return durable.ReplaceFile(path, []byte(strings.Join(append([]string{thisMachine()}, addresses...), "\n")+"\n"))
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// neighbourAt returns where a member is reached on this machine: nowhere, unless it is a daemon of the same user here.
func (n *Node) neighbourAt(id members.ID, machine string) []string {
	return neighbourIn(n.replica.State(), id, machine)
}

// neighbourIn is neighbourAt for the node with that state directory.
func neighbourIn(state string, id members.ID, machine string) []string {
	text, err := os.ReadFile(filepath.Join(filepath.Dir(state), id.String(), neighbourFile))
	if err != nil {
		return nil
	}
	return neighbourAddresses(string(text), machine)
}

// neighbourAddresses reads such a file on a machine: what was written on another one counts for nothing there.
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
