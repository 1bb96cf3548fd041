package node

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/pkg/fs/pathwatch"
)

// A user's daemons on one machine may listen only on loopback. Such addresses mean nothing to other machines, so they
// are not announced to the members. Instead each daemon writes a file to its state directory, where the others find it.
// The first line identifies the machine, and each further line is a HOST:PORT, or socketWord and the quoted path of the
// control socket, through which the others pass on connections.
const socketWord = "socket "

// thisMachine identifies the machine, its boot and this process's network namespace. Several machines may share a home
// directory, and a container has its own loopback.
func thisMachine() string {
	host, _ := os.Hostname()
	boot, network := bootAndNetwork()
	return strings.Join(append(strings.Fields(host+" "+boot), network), " ")
}

// bootAndNetwork returns two IDs that only Linux has.
var bootAndNetwork = sync.OnceValues(func() (string, string) {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	network, _ := os.Readlink("/proc/self/ns/net")
	return string(boot), network
})

// loopbacks returns the lines of this node's file: its loopback addresses, and its socket. The node of a login has no
// address: a session that came by one would replace that of the login, with which the node ends.
func (n *Node) loopbacks() []string {
	var out []string
	for _, a := range slices.Concat(n.listensAt(), n.sharedAt()) {
		if a.Addr().IsLoopback() && !n.o.OverSSH {
			out = append(out, a.String())
		}
	}
	return append(out, socketWord+strconv.Quote(n.replica.SocketPath()))
}

// publishLoopbacks publishes this node's addresses to the user's other daemons on this machine. No addresses mean that
// it is unreachable there.
func (n *Node) publishLoopbacks(addresses []string) error {
	return publishLines(statefile.Loopback, n.replica.State(), addresses)
}

// publishLines writes a file for the other processes of this machine. Without lines it removes the file.
func publishLines(file *statefile.File, dir string, lines []string) error {
	if len(lines) > 0 {
		return file.Write(dir, []byte(strings.Join(append([]string{thisMachine()}, lines...), "\n")+"\n"))
	}
	return file.Remove(dir)
}

// neighbourAt returns a member's loopback addresses, if it is a daemon of the same user on this machine. state is this
// node's state directory.
func neighbourAt(state string, id members.ID, machine string) []string {
	text, err := pathwatch.ReadFile(statefile.Loopback.Path(filepath.Join(filepath.Dir(state), id.String())))
	if err != nil {
		return nil
	}
	return neighbourAddresses(string(text), machine)
}

// neighbourAddresses parses such a file. It ignores one that another machine wrote.
func neighbourAddresses(text, machine string) []string {
	return slices.DeleteFunc(linesFor(text, machine), func(addr string) bool {
		a, err := netip.ParseAddrPort(addr)
		return err != nil || !a.Addr().IsLoopback()
	})
}

// linesFor returns the lines that publishLines has written, if that was on this machine.
func linesFor(text, machine string) []string {
	if lines := strings.Split(text, "\n"); lines[0] == machine {
		return lines[1:]
	}
	return nil
}

// neighbourSocket returns the control socket of the running node with this state directory, or "". It need not check
// the machine, whose name may have changed: another machine's socket does not answer here.
func neighbourSocket(state string) string {
	text, _ := pathwatch.ReadFile(statefile.Loopback.Path(state)) // a stopped node has none
	_, rest, _ := strings.Cut(string(text), "\n"+socketWord)
	quoted, _, _ := strings.Cut(rest, "\n")
	socket, _ := strconv.Unquote(quoted)
	return socket
}
