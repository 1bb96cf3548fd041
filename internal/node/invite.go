package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/members"
	"resonate/syncproto/sshconn"
)

// Invite implements control.Cluster. From the first invitation on, this node listens beyond its machine.
func (n *Node) Invite(ctx context.Context, ttl time.Duration) (control.Invitation, error) {
	return n.invite(ctx, ttl, false)
}

func (n *Node) invite(ctx context.Context, ttl time.Duration, readOnly bool) (control.Invitation, error) {
	set := n.replica.Members()
	if err := cmp.Or(n.replica.Refuses(set.Key().ID()), refuseGuest(set, "invite another machine")); err != nil {
		return control.Invitation{}, err
	}
	now, create := time.Now(), n.invitation.New
	if readOnly {
		create = n.invitation.NewForGuest
	}
	code := create(set.Key(), ttl, now)
	err := n.listenPublicly("", members.Key{})
	if err == nil {
		err = statefile.Invitation.Write(n.replica.State(), n.invitation.Encode())
	}
	if err != nil {
		n.invitation.Cancel(now)
		return control.Invitation{}, errors.Join(err, EraseInvitations(n.replica.State()))
	}
	n.o.Folder.Log.Info("invitation created: one machine can join", "until", now.Add(ttl).Format(time.DateTime))
	return withAddresses(ctx, n, control.Invitation{ID: n.invitation.ID(), Code: code.String(), Until: now.Add(ttl), ReadOnly: readOnly}), nil
}

// withAddresses adds to an invitation where a joiner reaches n.
func withAddresses(ctx context.Context, n *Node, made control.Invitation) control.Invitation {
	made.Addresses, made.OwnPort = n.invitationAddresses()
	if made.Public = fromOutside(n); len(made.Public.Addresses) == 0 && isOnlyLocal(n.announcedAddresses()) {
		made.OnlyLocal, made.PublicMember = true, publicMember(n.replica.Members())
	}
	if c := n.relay.client.Load(); c != nil {
		if err := c.Await(ctx); err != nil {
			made.RelayError = err.Error()
		} else { // the relay comes first, since it works from anywhere
			made.Addresses = slices.Insert(made.Addresses, 0, c.Address().Text())
		}
	}
	return made
}

func restoreInvitation(i *members.Invitation, state string) {
	data, _ := statefile.Invitation.Read(state) // without it, none is open
	i.Restore(data)
}

// EraseInvitations removes the invitations from a node's state directory, so that no later start opens them again.
func EraseInvitations(state string) error { return statefile.Invitation.Remove(state) }

// StoredInvitations returns the invitations in a node's state directory that are open whenever the node runs.
func StoredInvitations(state string) []control.OpenInvitation {
	var i members.Invitation
	restoreInvitation(&i, state)
	list := describeOpen(&i)
	if c, err := ReadContacts(state, ""); err == nil { // the node's next start reports the error
		list = append(list, describeReusables(c.set)...)
	}
	return list
}

func describeOpen(i *members.Invitation) []control.OpenInvitation {
	until := i.Open(time.Now())
	if until.IsZero() {
		return nil
	}
	return []control.OpenInvitation{{ID: i.ID(), ReadOnly: i.ForGuest(), Until: until}}
}

// redeem uses up the invitation or the offer whose secret a joiner has presented, if it is as readOnly says. A reusable
// code only has to be still open.
func (n *Node) redeem(key members.Key, ticket members.Ticket, code members.Reusable, readOnly bool) error {
	switch {
	case slices.Contains(n.reusables.open(), code):
		return nil
	case n.invitation.ForGuest() == readOnly && n.invitation.Use(ticket):
		return EraseInvitations(n.replica.State())
	case n.offers.agent.Redeem(key, readOnly):
		return nil
	}
	return errors.New("the invitation was cancelled or already used")
}

// invitedUntil returns when the open invitation expires, or the zero time if there is none.
func (n *Node) invitedUntil() time.Time { return n.invitation.Open(time.Now()) }

// invitationAddresses returns where a joiner reaches this node. The machine's port comes first, because it stays open
// and a firewall lets it through. The node's own port is then returned too.
func (n *Node) invitationAddresses() (addresses []string, ownPort int) {
	own, shared := n.named(public(n.listensAt())), public(n.sharedAt())
	switch {
	case len(shared) > 0:
		addresses = n.named(shared)
	case n.sharesPort(): // on loopback
		addresses = []string{onThisMachine(n.o.Shared.Addr())}
	default:
		return own, 0
	}
	if ownPort = portOf(n.endpoint); ownPort != 0 {
		addresses = append(addresses, own[0])
	}
	return addresses, ownPort
}

// onThisMachine returns the HOST:PORT at which a program on this machine reaches a listener.
func onThisMachine(listener net.Addr) string {
	if tcp, ok := listener.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		return (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: tcp.Port}).String()
	}
	return listener.String()
}

// CancelInvitation implements control.Cluster.
func (n *Node) CancelInvitation(ctx context.Context, id string) (control.Cancellation, error) {
	peers := n.mesh.Load().Peers()
	isConnected := func(key members.Key) bool {
		return slices.ContainsFunc(peers, func(p sshconn.PeerState) bool { return p.ID == meshID(key) && p.Session != nil })
	}
	single, singleErr := cancelSingle(&n.invitation, n.replica.State(), id)
	var done control.Cancellation
	err := n.replica.ChangeMembers(ctx, func(set *members.Set) (err error) {
		done, err = cancelReusables(set, id, isConnected)
		return err
	})
	if err != nil { // the change may still be running
		return control.Cancellation{}, errors.Join(err, singleErr)
	}
	done.Cancelled = done.Cancelled || single
	return done, singleErr
}

// cancelSingle cancels the code for one machine, if id is its ID or "", and reports whether it was open.
func cancelSingle(i *members.Invitation, state, id string) (bool, error) {
	if id != "" && id != i.ID() {
		return false, nil
	}
	return i.Cancel(time.Now()), EraseInvitations(state)
}

// inviting reports whether an invitation or an offer is open.
func (n *Node) inviting() bool {
	return !n.invitation.Open(time.Now()).IsZero() || n.offers.agent.Open() || len(n.reusables.open()) > 0
}

// invited checks the secret of a code.
func (n *Node) invited(key sshconn.PublicKey, secret []byte, remote net.Addr) error {
	if err := n.replica.Refuses(keyOf(key).ID()); err != nil {
		return err
	}
	if n.offers.agent.Present(keyOf(key), secret) || n.reusables.present(keyOf(key), secret, remote) {
		return nil
	}
	var s members.Secret
	right := len(secret) == copy(s[:], secret) && len(secret) == len(s)
	if !right {
		s = members.Secret{} // counts as a guess, and takes as long
	}
	if earlier, ticket := n.tickets.of(keyOf(key)); earlier == s { // the same node again, whose connection broke
		n.invitation.GiveBack(ticket)
	}
	ticket, pause := n.invitation.Take(s, time.Now())
	if ticket == 0 || !right {
		return &sshconn.GuessError{Err: errors.New("the code is wrong or no longer valid"), Pause: pause}
	}
	n.tickets.note(keyOf(key), s, ticket)
	return nil
}

// tickets remembers the last node that presented the secret.
type tickets struct {
	mu     sync.Mutex
	key    members.Key
	secret members.Secret
	ticket members.Ticket
}

func (t *tickets) note(key members.Key, secret members.Secret, ticket members.Ticket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.key, t.secret, t.ticket = key, secret, ticket
}

// of returns the secret that a key's owner presented, and its ticket. Both are zero if another node has presented one
// since.
func (t *tickets) of(key members.Key) (secret members.Secret, ticket members.Ticket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.key == key {
		secret, ticket = t.secret, t.ticket
	}
	return secret, ticket
}

// nameTime limits the DNS lookups of this machine's own names.
const nameTime = 300 * time.Millisecond

// named returns addresses of this node, with a host name before them if one leads there.
func (n *Node) named(own []string) []string {
	if len(own) == 0 { // -listen is a loopback address, or the machine has no other
		return []string{onThisMachine(n.Addr())}
	}
	_, port, _ := net.SplitHostPort(own[0])
	host, err := os.Hostname()
	if err != nil || host == "" {
		return own
	}
	ctx, cancel := context.WithTimeout(context.Background(), nameTime)
	defer cancel()
	for _, name := range []string{host, strings.TrimSuffix(host, ".local") + ".local"} {
		ips, err := net.DefaultResolver.LookupHost(ctx, name)
		leadsHere := func(ip string) bool { return slices.Contains(own, net.JoinHostPort(ip, port)) }
		if err == nil && slices.ContainsFunc(ips, leadsHere) {
			return append([]string{net.JoinHostPort(name, port)}, own...)
		}
	}
	return own
}
