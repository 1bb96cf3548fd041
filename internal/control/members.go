package control

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// Cluster is a node's API for the folder's members. A node is named by its ID, the start of its ID, or its name. The
// error is ErrNotFound if none matches, and ErrBadArgument if several do.
type Cluster interface {
	// Members lists the members, this node first, and the forgotten ones last.
	Members(ctx context.Context) ([]Member, error)
	// Invite creates a code with which one machine can join within ttl. It invalidates any earlier code.
	Invite(ctx context.Context, ttl time.Duration) (Invitation, error)
	// CancelInvitation cancels the open invitation, and reports whether there was one.
	CancelInvitation(ctx context.Context) (bool, error)
	// Forget removes a member permanently, and returns it.
	Forget(ctx context.Context, node string) (Member, error)
	// Rename gives a member a name, on all nodes.
	Rename(ctx context.Context, node, name string) (Member, error)
	// Trust admits the owners of keys, which are lines of authorized_keys(5).
	Trust(ctx context.Context, keys string) ([]Member, error)
	// Leave removes this node from the members, and notifies the others.
	Leave(ctx context.Context) error
}

// Member is a current or forgotten member of the cluster, or a guest.
type Member struct {
	ID        string     `json:"id"`
	Short     string     `json:"short"`
	Name      string     `json:"name"`
	Key       string     `json:"key"`               // as a line of authorized_keys(5)
	Self      bool       `json:"self"`              // this node
	Witness   bool       `json:"witness,omitempty"` // it has no files, and only votes on locks
	Store     bool       `json:"store,omitempty"`   // it is the folder's encrypted store
	Guest     bool       `json:"guest,omitempty"`   // it may only read the folder
	Addresses []string   `json:"addresses"`         // HOST:PORT, as the node announces them
	State     string     `json:"state"`             // as Peer.State; "this node", "store", "forgotten", or "" if it was never reached
	Since     *time.Time `json:"since,omitempty"`   // as Peer.Since; nil if that is unknown
	Lacks     Work       `json:"lacks"`             // still to send to it
	Gives     Work       `json:"gives"`             // still to receive from it
	InSync    bool       `json:"in_sync"`
	Error     string     `json:"error,omitempty"` // why it is not connected

	AdmittedBy  string     `json:"admitted_by,omitempty"` // name
	Admitted    *time.Time `json:"admitted,omitempty"`
	ForgottenBy string     `json:"forgotten_by,omitempty"` // name
	Forgotten   *time.Time `json:"forgotten,omitempty"`

	// Only Forget sets these.
	Locks         string `json:"locks,omitempty"`           // Quorum.Line, if locks are unavailable afterwards
	NeedsTakeOver bool   `json:"needs_take_over,omitempty"` // as in Quorum
}

// Invitation is a code that is valid once.
type Invitation struct {
	Code      string    `json:"code"`
	Until     time.Time `json:"until"`
	Addresses []string  `json:"addresses"`           // HOST:PORT of this node, the likeliest first; before them, the address of its relay
	ReadOnly  bool      `json:"read_only,omitempty"` // it admits a guest
	// OwnPort is set if Addresses begin with the machine's port. An earlier release can join only at this one.
	OwnPort int `json:"own_port,omitempty"`
	// RelayError is why the node's relay is missing from Addresses.
	RelayError string `json:"relay_error,omitempty"`
}

// An Inviter is a Cluster that reports its open invitation.
type Inviter interface {
	// InvitedUntil returns when the code expires, or the zero time if none is valid.
	InvitedUntil() time.Time
}

// A GuestInviter is a Cluster that can admit guests, which may only read the folder.
type GuestInviter interface {
	// InviteGuest is Invite for a code that admits a guest.
	InviteGuest(ctx context.Context, ttl time.Duration) (Invitation, error)
}

const (
	routeMembers     = "/v1/members"
	routeForget      = "/v1/members/forget"
	routeRename      = "/v1/members/rename"
	routeTrust       = "/v1/members/trust"
	routeLeave       = "/v1/leave"
	routeInvite      = "/v1/invite"
	routeInviteGuest = "/v1/invite/read-only" // a daemon of an earlier release would ignore a parameter
	routeCancel      = "/v1/invite/cancel"
)

// cancelled is the response to cancel.
type cancelled struct {
	Cancelled bool `json:"cancelled"`
}

// withTTL returns the handler of a call that creates an invitation.
func withTTL(invite func(context.Context, time.Duration) (Invitation, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		ttl, err := time.ParseDuration(r.Form.Get("ttl"))
		if err != nil || ttl <= 0 {
			return nil, fmt.Errorf("read ttl %q: want a time above 0: %w", r.Form.Get("ttl"), ErrBadArgument)
		}
		return invite(r.Context(), ttl)
	}
}

// clusterRoutes adds the calls of a Cluster.
func (s *server) clusterRoutes(c Cluster) {
	s.get(routeMembers, without(c.Members))
	s.post(routeInvite, withTTL(c.Invite))
	if g, ok := c.(GuestInviter); ok {
		s.post(routeInviteGuest, withTTL(g.InviteGuest))
	}
	s.post(routeCancel, func(r *http.Request) (any, error) {
		there, err := c.CancelInvitation(r.Context())
		return cancelled{there}, err
	})
	if f, ok := c.(CopyFinder); ok {
		s.get(routeLastCopies, with("node", f.LastCopies))
	}
	s.post(routeForget, with("node", c.Forget))
	s.post(routeRename, func(r *http.Request) (any, error) {
		return c.Rename(r.Context(), r.Form.Get("node"), r.Form.Get("name"))
	})
	s.post(routeTrust, with("keys", c.Trust))
	s.post(routeLeave, func(r *http.Request) (any, error) {
		return struct{}{}, c.Leave(r.Context())
	})
}

var _ Cluster = (*Client)(nil)

// Members implements [Cluster].
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return get[[]Member](ctx, c, routeMembers, nil)
}

// Invite implements [Cluster].
func (c *Client) Invite(ctx context.Context, ttl time.Duration) (Invitation, error) {
	return post[Invitation](ctx, c, routeInvite, url.Values{"ttl": {ttl.String()}})
}

// InviteGuest implements [GuestInviter].
func (c *Client) InviteGuest(ctx context.Context, ttl time.Duration) (Invitation, error) {
	return post[Invitation](ctx, c, routeInviteGuest, url.Values{"ttl": {ttl.String()}})
}

// CancelInvitation implements [Cluster].
func (c *Client) CancelInvitation(ctx context.Context) (bool, error) {
	a, err := post[cancelled](ctx, c, routeCancel, nil)
	return a.Cancelled, err
}

// Forget implements [Cluster].
func (c *Client) Forget(ctx context.Context, node string) (Member, error) {
	return post[Member](ctx, c, routeForget, url.Values{"node": {node}})
}

// Rename implements [Cluster].
func (c *Client) Rename(ctx context.Context, node, name string) (Member, error) {
	return post[Member](ctx, c, routeRename, url.Values{"node": {node}, "name": {name}})
}

// Trust implements [Cluster].
func (c *Client) Trust(ctx context.Context, keys string) ([]Member, error) {
	return post[[]Member](ctx, c, routeTrust, url.Values{"keys": {keys}})
}

// Leave implements [Cluster].
func (c *Client) Leave(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeLeave, nil, nil)
}
