package control

import (
	"context"
	"fmt"
	"net"
	"time"
)

// Cluster is a node's API for the folder's members, and the ways to reach them. A node is named by its ID, the start of
// its ID, or its name. The error is ErrNotFound if none matches, and ErrBadArgument if several do.
type Cluster interface {
	// Members lists the members, this node first, and the forgotten ones last.
	Members(ctx context.Context) ([]Member, error)
	// Invite creates a code with which one machine can join within ttl. It invalidates any earlier code.
	Invite(ctx context.Context, ttl time.Duration) (Invitation, error)
	// InviteGuest is Invite for a code that admits a guest, which may only read the folder.
	InviteGuest(ctx context.Context, ttl time.Duration) (Invitation, error)
	// InviteReusable creates a code with which any number of machines can join, at any member.
	InviteReusable(ctx context.Context, t InviteOptions) (Invitation, error)
	// CancelInvitation cancels the code with an ID, or with "" the open invitation and all reusable codes.
	CancelInvitation(ctx context.Context, id string) (Cancellation, error)
	// Forget removes a member permanently, tells the others, and returns it.
	Forget(ctx context.Context, node string) (Member, error)
	// Rename gives a member a name, on all nodes.
	Rename(ctx context.Context, node, name string) (Member, error)
	// Trust admits the owners of keys, which are lines of authorized_keys(5).
	Trust(ctx context.Context, keys string) ([]Member, error)
	// Leave removes this node from the members, and notifies the others.
	Leave(ctx context.Context) error
	// LastCopies asks the connected members what they would lack without a node, or with "" without this one.
	LastCopies(ctx context.Context, node string) (LastCopies, error)
	// UseRelay connects to the relay at an address, and remembers it. If that fails, nothing changes. The address
	// "off" stops the use of a relay.
	UseRelay(ctx context.Context, address string) error
	// RefreshOffers has the node act on the user's stored offers now, rather than within a few seconds.
	RefreshOffers() error
	// RefreshMachines does the same for the user's list of machines. It does not wait.
	RefreshMachines()
	// TakeConnection prepares to serve c. It returns the function that gets the caller's connection, and must close it.
	// The error is ErrNotFound if this is another node, or one that does not listen on that address.
	TakeConnection(c Connection) (func(net.Conn), error)
	// CarryConnection likewise prepares to pass a connection to the machine of a peer that has offered a folder. The
	// error is ErrNotFound if the peer is not connected.
	CarryConnection(ctx context.Context, peer string) (func(net.Conn), error)
	// AddStatus adds the relay, the offers, the open invitations, the port and the machines' names to a status.
	AddStatus(*Status)
	Syncer
}

// Member is a current or forgotten member of the cluster, or a guest.
type Member struct {
	ID               string     `json:"id"`
	Short            string     `json:"short"`
	Name             string     `json:"name"`
	Label            string     `json:"label,omitempty"`             // as in Peer
	Key              string     `json:"key"`                         // as a line of authorized_keys(5)
	Self             bool       `json:"self"`                        // this node
	Witness          bool       `json:"witness,omitempty"`           // it has no files, and only votes on locks
	Store            bool       `json:"store,omitempty"`             // it is the folder's encrypted store
	Guest            bool       `json:"guest,omitempty"`             // it may only read the folder
	EphemeralSeconds float64    `json:"ephemeral_seconds,omitempty"` // as in Reuse
	Addresses        []string   `json:"addresses"`                   // HOST:PORT, as the node announces them
	State            string     `json:"state"`                       // as Peer.State; "this node", "store", "forgotten", or "" if it was never reached
	Since            *time.Time `json:"since,omitempty"`             // as Peer.Since; nil if that is unknown
	Lacks            Work       `json:"lacks"`                       // still to send to it
	Gives            Work       `json:"gives"`                       // still to receive from it
	InSync           bool       `json:"in_sync"`
	Error            string     `json:"error,omitempty"` // why it is not connected

	AdmittedBy  string     `json:"admitted_by,omitempty"` // name
	Admitted    *time.Time `json:"admitted,omitempty"`
	ForgottenBy string     `json:"forgotten_by,omitempty"` // name
	Forgotten   *time.Time `json:"forgotten,omitempty"`

	// Only Forget sets these.
	Locks         string `json:"locks,omitempty"`           // Quorum.Line, if locks are unavailable afterwards
	NeedsTakeOver bool   `json:"needs_take_over,omitempty"` // as in Quorum
	// Unreached has the names of the members' machines that have not confirmed the removal.
	Unreached []string `json:"unreached,omitempty"`
}

// InviteOptions are those of a reusable code.
type InviteOptions struct {
	TTL       time.Duration
	ReadOnly  bool          // it admits guests
	Ephemeral time.Duration // see Reuse
}

// Reuse says whether a code admits any number of machines.
type Reuse struct {
	Reusable bool `json:"reusable,omitempty"`
	// EphemeralSeconds is the absence after which such a machine is forgotten. If it is set, the machine never votes.
	EphemeralSeconds float64 `json:"ephemeral_seconds,omitempty"`
}

// Ephemeral returns EphemeralSeconds as a duration.
func (r Reuse) Ephemeral() time.Duration {
	return time.Duration(r.EphemeralSeconds * float64(time.Second))
}

// Invitation is a code, which is valid once unless it is reusable.
type Invitation struct {
	ID        string    `json:"id"` // names the code, without revealing it
	Code      string    `json:"code"`
	Until     time.Time `json:"until"`
	Addresses []string  `json:"addresses"`           // HOST:PORT of this node, the likeliest first; before them, the address of its relay
	ReadOnly  bool      `json:"read_only,omitempty"` // it admits a guest
	// OwnPort is the folder's own port, if it has one and Addresses begin with the machine's port.
	OwnPort int `json:"own_port,omitempty"`
	// RelayError is why the node's relay is missing from Addresses.
	RelayError string `json:"relay_error,omitempty"`
	// Public has further addresses, for a machine in another network.
	Public Public `json:"public,omitzero"`
	// OnlyLocal says that all addresses are private. PublicMember then names a member that has a public one, if any.
	OnlyLocal    bool   `json:"only_local,omitempty"`
	PublicMember string `json:"public_member,omitempty"`
	Reuse
}

// An OpenInvitation describes a code that is still valid, without revealing it.
type OpenInvitation struct {
	ID       string    `json:"id"`
	ReadOnly bool      `json:"read_only"` // it admits a guest
	Until    time.Time `json:"until"`
	By       string    `json:"by,omitempty"` // the label of the member that has made a reusable code
	Reuse
}

// A Cancellation is the result of cancelling codes.
type Cancellation struct {
	Cancelled bool `json:"cancelled"` // there was such a code
	// Unheard has the labels of the members that are not connected, if a reusable code was cancelled. They accept it
	// until they hear of that.
	Unheard []string `json:"unheard,omitempty"`
}

// A lifetime is how long an invitation is valid.
type lifetime time.Duration

func (ttl *lifetime) fields(f *form) {
	if f.field("ttl", (*time.Duration)(ttl)); f.reading && *ttl <= 0 {
		f.fail(fmt.Errorf("read ttl %q: want a time above 0: %w", f.Get("ttl"), ErrBadArgument))
	}
}

func (o *InviteOptions) fields(f *form) {
	if f.field("ephemeral", &o.Ephemeral); f.reading && o.Ephemeral != 0 && o.Ephemeral < time.Second {
		f.fail(fmt.Errorf("read ephemeral %q: want 0s, or a time of at least 1s: %w",
			f.Get("ephemeral"), ErrBadArgument))
	}
	(*lifetime)(&o.TTL).fields(f)
	f.field("read_only", &o.ReadOnly)
}

func (s *server) invite(ctx context.Context, ttl lifetime) (Invitation, error) {
	return s.Invite(ctx, time.Duration(ttl))
}

func (s *server) inviteGuest(ctx context.Context, ttl lifetime) (Invitation, error) {
	return s.InviteGuest(ctx, time.Duration(ttl))
}
