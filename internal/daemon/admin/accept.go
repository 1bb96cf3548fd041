package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
)

// Accept implements web.Manager.
func (m *Manager) Accept(ctx context.Context, f web.NewFolder, offer string) (web.Joined, error) {
	return m.joinForPage(ctx, f, m.acceptor(offer))
}

// Questions are what a terminal asks about the directory top, which is to accept an offer.
type Questions struct {
	Sending func(top string) error                         // before it is scanned, unless the offer is read-only
	Merge   func(top string, p node.Preview) (bool, error) // if it is not empty
}

// AcceptAsking is Accept for a terminal, where f.Path is absolute.
func (m *Manager) AcceptAsking(ctx context.Context, f web.NewFolder, offer string, ask Questions) Accepted {
	o, err := m.find(offer, true)
	if err == nil && !o.ReadOnly {
		err = ask.Sending(f.Path)
	}
	a := Accepted{Path: f.Path, ReadOnly: o.ReadOnly, Err: err}
	if err == nil {
		a.Peer, a.Note, a.Err = m.join(ctx, f, m.acceptor(offer), func(p node.Preview) (bool, error) { return ask.Merge(f.Path, p) })
	}
	return a
}

// Accepted is the result for one offer.
type Accepted struct {
	ReadOnly bool // this machine has become a guest

	Offer      control.Offer // set by AcceptAll
	Path, Peer string
	Note       string // as in web.Joined
	Err        error  // wraps node.ErrDeclined if the directory is not empty, and was not to be merged
}

// AcceptAll accepts each received offer into a directory of the offered name in f.Path. done, unless it is nil, gets
// each result at once.
func (m *Manager) AcceptAll(ctx context.Context, f web.NewFolder, ask Questions, done func(Accepted)) (all []Accepted, err error) {
	parent, err := m.absolute(f.Path)
	list, listErr := m.Offers(ctx)
	if err := cmp.Or(err, listErr); err != nil {
		return nil, err
	}
	for _, o := range list {
		if !o.Received || ctx.Err() != nil {
			continue
		}
		var a Accepted
		if a.Path, a.Err = m.placeFor(parent, o); a.Err == nil {
			f.Path = a.Path
			a = m.AcceptAsking(ctx, f, o.ID, ask)
		}
		a.Offer = o
		if all = append(all, a); done != nil {
			done(a)
		}
	}
	return all, ctx.Err()
}

// PlaceAtHome returns the directory for a received offer whose user has named none.
func (m *Manager) PlaceAtHome(offer string) (string, error) {
	o, err := m.find(offer, true)
	home, homeErr := m.absolute("~")
	if err := cmp.Or(err, homeErr); err != nil {
		return "", err
	}
	return m.placeFor(home, o.Describe())
}

// placeFor returns the directory in parent for an offer, and creates parent. The peer has chosen the name, so it must
// not lead to a place that the user has not meant: a hidden directory such as .ssh, a link, or another synced folder.
func (m *Manager) placeFor(parent string, o control.Offer) (string, error) {
	top, cause := filepath.Join(parent, o.Folder), ""
	switch info, err := os.Lstat(top); {
	case strings.HasPrefix(o.Folder, ".") || !filepath.IsLocal(o.Folder) || filepath.Base(top) != o.Folder:
		cause = "it would be a hidden directory"
	case err == nil && !info.IsDir():
		cause = display.Name(top) + " is a file or a link"
	case locate.HasMarker(top) && !m.isEnded(top):
		return "", failure.New("accept "+display.Name(o.Folder), errors.New(display.Name(top)+" is already a synced folder"),
			"if it is the same folder, run: resonate offers accept "+o.ID+" -dir "+display.ShellPath(top))
	default:
		return top, os.MkdirAll(parent, 0o755)
	}
	return "", failure.New("accept "+display.Name(o.Folder), errors.New(cause), "choose its place: resonate offers accept "+o.ID+" -dir DIR")
}

// acceptor returns the joiner that accepts an offer.
func (m *Manager) acceptor(offer string) joiner {
	return func(ctx context.Context, n *node.Node, decide decider) (string, error) {
		o, err := m.find(offer, true)
		if err != nil {
			return "", err
		}
		code, err := members.ParseCode(o.Code)
		if err != nil {
			return "", err
		}
		peer, err := m.joinOffered(ctx, n, o, code, decide)
		if err != nil {
			return "", err
		}
		for _, member := range n.Replica().Members().List() {
			if code.Of(member.Key) {
				_ = m.machines.store.Link(member.ID.String(), o.Peer) // only a node without a claim needs it, and then only for its name
			}
		}
		_ = m.settle(ctx, o, offers.Accepted) // otherwise the offer disappears when the peer next sends its list
		return peer, nil
	}
}

// joinOffered joins inside the session that has brought the offer. If that fails, it tries
// the addresses of the offer until the offering node answers at one.
func (m *Manager) joinOffered(ctx context.Context, n *node.Node, o offers.Offer, code members.Code, decide decider) (string, error) {
	peer, carried, err := m.joinCarried(ctx, n, o, code, decide)
	var first error
	if carried {
		first = errors.New("the folder is stopped there, or the offer was just withdrawn")
	}
	for _, address := range addressesOf(o) {
		if !isUnreached(err) || ctx.Err() != nil {
			break
		}
		peer, err = n.Join(ctx, address, code, decide)
		first = cmp.Or(first, errors.Unwrap(err))
	}
	switch {
	case errors.Is(err, node.ErrUninvited):
		return "", failure.New("accept "+display.Name(o.Folder), errors.New("the offer is no longer valid"), "ask for a new offer")
	case !isUnreached(err) || ctx.Err() != nil:
		return peer, err
	}
	return "", failure.New(fmt.Sprintf("cannot reach %s on %s", display.Name(o.Folder), display.Name(cmp.Or(o.Machine, o.PeerName))), cmp.Or(first, errors.New("the offer has no valid address")),
		"the offer stays valid; check that the folder is running there, and that the two machines are connected in another folder")
}

// isUnreached reports whether a join has failed before the inviter has answered.
func isUnreached(err error) bool {
	return errors.As(err, new(*node.JoinError)) && !errors.Is(err, node.ErrUninvited) && !errors.Is(err, node.ErrForgotten)
}

// joinCarried joins inside the carrier's session. carried reports whether that has led to the peer's machine.
func (m *Manager) joinCarried(ctx context.Context, n *node.Node, o offers.Offer, code members.Code, decide decider) (peer string, carried bool, err error) {
	dial := func(ctx context.Context) (conn net.Conn, err error) {
		err = m.withNode(ctx, o.Carrier, func(client *control.Client) (err error) {
			conn, err = client.ConnectOffered(ctx, o.Peer)
			return err
		})
		carried = err == nil
		return conn, err
	}
	peer, err = n.JoinThrough(ctx, display.Name(o.PeerName), dial, code, decide)
	if i := slices.IndexFunc(o.Addresses, isRelay); err == nil && i >= 0 { // the two may need it from now on
		err = n.AdoptRelay(o.Addresses[i])
	}
	return peer, carried, err
}

func isRelay(address string) bool {
	return config.CheckJoinAddress(address) == nil && config.CheckAddress(address) != nil
}

// addressesOf returns where the node of a received offer may be. The host that the offer came from is tried early,
// because this machine is known to have a route to it.
func addressesOf(o offers.Offer) []string {
	valid := slices.DeleteFunc(slices.Clone(o.Addresses), func(a string) bool { return config.CheckJoinAddress(a) != nil })
	i := slices.IndexFunc(valid, func(a string) bool { return config.CheckAddress(a) == nil })
	if i < 0 || o.Host == "" {
		return valid
	}
	_, port, _ := net.SplitHostPort(valid[i])
	known := net.JoinHostPort(o.Host, port)
	return slices.Insert(slices.DeleteFunc(valid, func(a string) bool { return a == known }), i, known)
}
