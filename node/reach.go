package node

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"resonate/durable"
	"resonate/internal/relay"
	"resonate/members"
)

// reach is the node's stored connection state: whether it listens on all addresses because it has invited or joined,
// its port, the addresses through which it joined, and the nodes that it has met through logins.
type reach struct {
	open   bool
	port   int               // the port that was picked for it; 0: none yet
	joined []string          // HOST:PORT
	logins []string          // ssh:// and file:// addresses that are dialled even without -peer; one for each node
	relay  string            // the address of its relay, with the secret; "": none
	met    map[string]string // for these, the ID of the node that is expected there
}

const reachFile = "reach"

func (n *Node) reachPath() string { return filepath.Join(n.replica.State(), reachFile) }

// RememberedRelay returns the relay that the node with this state directory remembers, or "".
func RememberedRelay(state string) string {
	r, _ := loadReach(filepath.Join(state, reachFile)) // the node's next start reports the error
	return r.relay
}

func loadReach(path string) (reach, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return reach{}, fmt.Errorf("read this node's saved addresses: %w", err)
	}
	return parseReach(text)
}

// parseReach ignores unknown lines, which a newer version may have written.
func parseReach(text []byte) (r reach, err error) {
	r.met = map[string]string{}
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		switch word, rest, hasRest := strings.Cut(lines.Text(), " "); word {
		case "open":
			r.open = r.open || !hasRest
		case "port":
			if p, err := strconv.ParseUint(rest, 10, 16); err == nil {
				r.port = int(p)
			}
		case "relay":
			if _, err := relay.ParseAddress(rest); err == nil {
				r.relay = rest
			}
		case "joined":
			if _, _, err := net.SplitHostPort(rest); err == nil && !slices.Contains(r.joined, rest) {
				r.joined = append(r.joined, rest)
			}
		case "login":
			if isCommandAddress(rest) && !slices.Contains(r.logins, rest) {
				r.logins = append(r.logins, rest)
			}
		case "met":
			if id, addr, ok := strings.Cut(rest, " "); ok {
				r.met[addr] = id
			}
		}
	}
	return r, lines.Err()
}

// isCommandAddress reports whether addr is a valid ssh:// or file:// address.
func isCommandAddress(addr string) bool {
	_, err := LocalPath(addr)
	return err == nil || IsLogin(addr) && CheckLogin(addr) == nil
}

func (r reach) text() []byte {
	var b bytes.Buffer
	if r.open {
		fmt.Fprintln(&b, "open")
	}
	if r.port != 0 {
		fmt.Fprintln(&b, "port", r.port)
	}
	if r.relay != "" {
		fmt.Fprintln(&b, "relay", r.relay)
	}
	for _, addr := range r.joined {
		fmt.Fprintln(&b, "joined", addr)
	}
	for _, addr := range r.logins {
		fmt.Fprintln(&b, "login", addr)
	}
	for _, addr := range slices.Sorted(maps.Keys(r.met)) {
		fmt.Fprintln(&b, "met", r.met[addr], addr)
	}
	return b.Bytes()
}

// save replaces the file atomically.
func (r reach) save(path string) error {
	if err := durable.ReplaceFile(path, r.text()); err != nil {
		return fmt.Errorf("save this node's addresses: %w", err)
	}
	return nil
}

// remember changes the reach, and saves it.
func (n *Node) remember(change func(*reach)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.reach
	r.joined, r.logins, r.met = slices.Clone(r.joined), slices.Clone(r.logins), maps.Clone(r.met)
	change(&r)
	if err := r.save(n.reachPath()); err != nil {
		return err
	}
	n.reach = r
	return nil
}

// listenPublicly makes this node listen on all addresses from now on, unless -listen is set. After a join it also
// stores the address, and the node that answered there.
func (n *Node) listenPublicly(joined string, inviter members.Key) error {
	err := n.remember(func(r *reach) {
		r.open = true
		if joined == "" {
			return
		}
		if r.met[joined] = inviter.ID().String(); !slices.Contains(r.joined, joined) {
			r.joined = append(r.joined, joined)
		}
	})
	if err != nil {
		return err
	}
	if err := n.endpoint.ListenOn(n.listenAt()); err != nil {
		return fmt.Errorf("%w; name an address of this machine with -listen", err)
	}
	n.wake()
	return n.mesh.Load().SetPeers(n.dialled())
}

// ownAddresses returns the HOST:PORT addresses at which other machines may reach this node; none while it listens on
// loopback. The source addresses of its routes come first, because it may have hundreds of useless ones for containers.
func (n *Node) ownAddresses() []string {
	var out []string
	for _, a := range n.listensAt() {
		if addr := a.String(); !a.IP.IsLoopback() && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	slices.Sort(out)
	if len(out) > 1 {
		ways := routeSources()
		slices.SortStableFunc(out, func(a, b string) int { return cmp.Compare(rankOf(ways, a), rankOf(ways, b)) })
	}
	return out[:min(len(out), maxOwnAddresses)]
}

// maxOwnAddresses is how many addresses this node announces.
const maxOwnAddresses = 8

// listensAt returns where this node listens. It expands a wildcard to loopback and the addresses that others may reach.
func (n *Node) listensAt() []*net.TCPAddr {
	var out []*net.TCPAddr
	for _, a := range n.endpoint.Addrs() {
		tcp, ok := a.(*net.TCPAddr)
		switch {
		case !ok:
		case !tcp.IP.IsUnspecified():
			out = append(out, tcp)
		default:
			for _, ip := range machineAddresses() {
				out = append(out, &net.TCPAddr{IP: ip, Port: tcp.Port})
			}
		}
	}
	return out
}

// machineAddresses returns this machine's addresses, except link-local ones.
func machineAddresses() []net.IP {
	all, _ := net.InterfaceAddrs() // on failure, none is announced
	var out []net.IP
	for _, a := range all {
		if ip, ok := a.(*net.IPNet); ok && (ip.IP.IsGlobalUnicast() || ip.IP.IsLoopback()) {
			out = append(out, ip.IP)
		}
	}
	return out
}

// routeSources returns the source addresses of this machine's default routes. It sends no packets.
func routeSources() []net.IP {
	var out []net.IP
	for _, far := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} { // reserved for documentation (RFC 5737, RFC 3849)
		if conn, err := net.Dial("udp", far); err == nil {
			out = append(out, conn.LocalAddr().(*net.UDPAddr).IP)
			conn.Close()
		}
	}
	return out
}

// rankOf returns the position of a HOST:PORT among ways, or the position after the last.
func rankOf(ways []net.IP, addr string) int {
	host, _, _ := net.SplitHostPort(addr)
	if i := slices.IndexFunc(ways, func(ip net.IP) bool { return ip.String() == host }); i >= 0 {
		return i
	}
	return len(ways)
}
