package node

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/discover"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// remoteContacts returns the members that were on other machines when they were last connected.
func (n *Node) remoteContacts() (list []discover.Contact) {
	set, remote := n.replica.Members(), n.remote.list()
	if len(remote) == 0 || set.Forgotten(set.Key().ID()) {
		return nil
	}
	peers := n.mesh.Load().Peers()
	for _, m := range set.List() {
		if m.Forgotten || !slices.Contains(remote, m.ID.String()) {
			continue
		}
		c := discover.Contact{Key: discover.Key(m.Key), Machine: m.ID.String()}
		if claim, ok := set.Claim(m.ID); ok {
			c.Machine = claim.Machine.ID().String()
		}
		c.Answers = slices.ContainsFunc(peers, func(p sshconn.PeerState) bool { return p.ID == meshID(m.Key) && answers(p) })
		list = append(list, c)
	}
	return list
}

// answers reports whether a peer is connected, or its last session was refused, as during a pause.
func answers(p sshconn.PeerState) bool {
	return p.Session != nil || errors.Is(p.Err, sshconn.ErrForgotten) || errors.Is(p.Err, replica.ErrPaused) ||
		errors.As(p.Err, new(*replica.ByeError)) || errors.As(p.Err, new(*sshconn.DisconnectError))
}

// noteRemote records whether the peer of a session is on another machine. Behind a relay or a login, the addresses
// that it announces show that.
func (n *Node) noteRemote(s *sshconn.Session) {
	id, at := members.ID(shortID(s.Peer())), []string{s.Addr()}
	if _, err := netip.ParseAddrPort(s.Addr()); err != nil {
		m, _ := n.replica.Members().Member(id)
		at = m.Addresses
	}
	if err := n.remote.set(id.String(), slices.ContainsFunc(at, discover.IsElsewhere)); err != nil {
		n.o.Folder.Log.Warn("cannot save which members are on other machines", "cause", err)
	}
}

// remoteNodes is the stored list of the nodes on other machines. Their last addresses do not show that: a new router
// may have given one of them to this machine.
type remoteNodes struct {
	state string // the state directory

	mu  sync.Mutex
	ids []string // only ever replaced
}

func (r *remoteNodes) load(state string) {
	r.state, r.ids = state, strings.Fields(statefile.Remote.Text(state))
}

func (r *remoteNodes) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids
}

func (r *remoteNodes) set(id string, remote bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch i := slices.Index(r.ids, id); {
	case remote && i < 0:
		r.ids = slices.Concat(r.ids, []string{id})
	case !remote && i >= 0:
		r.ids = slices.Concat(r.ids[:i], r.ids[i+1:])
	default:
		return nil
	}
	return statefile.Remote.Write(r.state, []byte(strings.Join(r.ids, "\n")+"\n"))
}
