package node

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/relay"
	"resonate/internal/network/sshlogin"
	"resonate/syncproto/sshconn"
)

// listenState is the node's stored connection state: whether it listens on all addresses because it has invited or
// joined, its port, the addresses through which it joined, and the nodes that it has met through logins.
type listenState struct {
	open   bool
	port   int               // the port that was picked for it; 0: none yet
	joined []string          // HOST:PORT
	logins []string          // ssh:// and file:// addresses that are dialled even without -peer; one for each node
	relay  string            // the address of its relay, with the secret; "": none
	met    map[string]string // for these, the ID of the node that is expected there
	last   map[string]string // for configured addresses, the ID of the node that was last there
}

// RememberedRelay returns the relay that the node with this state directory remembers, or "".
func RememberedRelay(state string) string {
	r, _ := loadReach(statefile.Reach, state) // the node's next start reports the error
	return r.relay
}

func loadReach(file *statefile.File, state string) (listenState, error) {
	text, err := file.Read(state)
	return parseReach(text), err
}

// parseReach ignores unknown lines, which another version may have written.
func parseReach(text []byte) (r listenState) {
	r.met, r.last = map[string]string{}, map[string]string{}
	for line := range strings.Lines(string(text)) {
		switch word, rest, hasRest := strings.Cut(strings.TrimRight(line, "\r\n"), " "); word {
		case "open":
			r.open = r.open || !hasRest
		case "port":
			r.port = parsePort(rest, r.port)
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
		case "last":
			if id, addr, ok := strings.Cut(rest, " "); ok {
				r.last[addr] = id
			}
		}
	}
	return r
}

func parsePort(text string, fallback int) int {
	if p, err := strconv.ParseUint(text, 10, 16); err == nil {
		return int(p)
	}
	return fallback
}

// isCommandAddress reports whether addr is a valid ssh://, exec: or file:// address.
func isCommandAddress(addr string) bool {
	_, err := LocalPath(addr)
	return err == nil || IsLogin(addr) && sshlogin.Check(addr) == nil
}

func (r listenState) text() []byte {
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
	for _, addr := range slices.Sorted(maps.Keys(r.last)) {
		fmt.Fprintln(&b, "last", r.last[addr], addr)
	}
	return b.Bytes()
}

func (r listenState) save(state string) error { return statefile.Reach.Write(state, r.text()) }

// remember changes the reach, and saves it.
func (n *Node) remember(change func(*listenState)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.reach
	r.joined, r.logins, r.met = slices.Clone(r.joined), slices.Clone(r.logins), maps.Clone(r.met)
	change(&r)
	if err := r.save(n.replica.State()); err != nil {
		return err
	}
	n.reach = r
	return nil
}

// rememberLast saves which nodes are at the configured addresses. After a restart, an address that does not answer and
// its member then count as one peer.
func rememberLast(n *Node, peers []sshconn.PeerState) error {
	n.mu.Lock()
	last := maps.Clone(n.reach.last)
	for _, p := range peers {
		isPeer := slices.Contains(n.peers, p.Address) && p.ID != (sshconn.NodeID{}) && p.State != sshconn.Self
		if isPeer && !isCommandAddress(p.Address) {
			last[p.Address] = shortID(p.ID).String()
		}
	}
	same := maps.Equal(last, n.reach.last)
	n.mu.Unlock()
	if same {
		return nil
	}
	return n.remember(func(r *listenState) { r.last = last })
}
