package manage

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
	"resonate/folder"
	"resonate/internal/offers"
	"resonate/internal/sleep"
	"resonate/members"
	"resonate/node"
	"resonate/web"
)

// deliveryWait is how long Offer waits for a connected peer to confirm.
const deliveryWait = 10 * time.Second

func (m *Manager) store() offers.Store {
	return offers.Store{Dir: filepath.Join(m.homes.State, "resonate")}
}

// nodeOf returns the node ID of the folder top, or "" if it has none.
func (m *Manager) nodeOf(top string) string {
	state, err := folder.StateOf(top, m.homes.State)
	if err != nil {
		return ""
	}
	return filepath.Base(state)
}

// Machines implements web.Manager.
func (m *Manager) Machines(ctx context.Context, path string) ([]web.Machine, error) {
	peers, err := m.pairedPeers(ctx, path)
	return distinct(peers, m.store().Origins()), err
}

// distinct keeps one of the peers that are known to be on the same machine, a connected one if possible.
func distinct(peers []web.Machine, origins offers.Origins) []web.Machine {
	kept := []web.Machine{}
	for _, p := range peers {
		i := slices.IndexFunc(kept, func(k web.Machine) bool { return origins.Machine(k.ID) == origins.Machine(p.ID) })
		if i < 0 {
			kept = append(kept, p)
		} else if p.Connected && !kept[i].Connected {
			kept[i] = p
		}
	}
	return kept
}

// pairedPeers returns the peers of the user's running folders, except those of the folder at path.
func (m *Manager) pairedPeers(ctx context.Context, path string) ([]web.Machine, error) {
	top, err := m.known(path)
	if err != nil {
		return nil, err
	}
	machines := []web.Machine{}
	for _, via := range locate.Folders(m.homes.State) {
		if via == top {
			continue
		}
		for _, peer := range membersOf(ctx, via) {
			if peer.Forgotten == nil && !peer.Witness && !m.store().Has(peer.ID) {
				name := cmp.Or(peer.Name, peer.Short)
				machines = append(machines, web.Machine{ID: peer.ID, Name: name, Via: via, Connected: peer.State == "connected"})
			}
		}
	}
	return machines, nil
}

// membersOf returns the members of the folder top, or none if its daemon does not answer.
func membersOf(ctx context.Context, top string) (list []control.Member) {
	_ = locate.WithDaemon(ctx, top, func(client *control.Client) (err error) {
		list, err = client.Members(ctx)
		return err
	})
	return list
}

// pick returns the one machine that the user means by a name, the host in a name, an ID or the start of one. Nodes
// choose their own names, so two with the same host need not belong to the same machine or user.
func pick(machines []web.Machine, origins offers.Origins, wanted string) (web.Machine, error) {
	var found []web.Machine
	for _, m := range machines {
		if m.ID == wanted {
			return m, nil
		}
		if host, _, _ := strings.Cut(m.Name, ":"); m.Name == wanted || host == wanted || len(wanted) >= 4 && strings.HasPrefix(m.ID, wanted) {
			found = append(found, m)
		}
	}
	what := "offer to " + display.Name(wanted)
	switch found = distinct(found, origins); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return web.Machine{}, failure.New(what, errors.New("several peers match, and they may belong to different users"),
			"give the full name or the ID: "+listed(found))
	case len(machines) > 0:
		return web.Machine{}, failure.New(what, errors.New("no paired machine has that name"), "choose from: "+listed(machines))
	}
	return web.Machine{}, failure.New(what, errors.New("no other running folder is paired with a machine"),
		"start the folder that you already share with it, or pair this one with: resonate invite")
}

func listed(machines []web.Machine) string {
	var names []string
	for _, m := range machines {
		names = append(names, fmt.Sprintf("%s (%.7s)", display.Name(m.Name), m.ID))
	}
	return strings.Join(names, ", ")
}

// Offer implements web.Manager.
func (m *Manager) Offer(ctx context.Context, path, machine string) (made control.Offer, err error) {
	top, err := m.absolute(path)
	if err != nil {
		return made, err
	}
	if !locate.Running(ctx, top) {
		return made, locate.StoppedError{Folder: top}
	}
	machines, err := m.pairedPeers(ctx, top)
	if err != nil {
		return made, err
	}
	to, err := pick(machines, m.store().Origins(), machine)
	if err != nil {
		return made, err
	}
	o := offers.Offer{State: offers.Queued, Node: m.nodeOf(top), Path: top, Carrier: m.nodeOf(to.Via), Peer: to.ID, PeerName: to.Name}
	o.Folder = cmp.Or(strings.Trim(filepath.Base(top), "/"), "root")
	o.ID, o.Until = strings.ToLower(rand.Text()[:8]), time.Now().Add(offers.Lifetime).Truncate(time.Second)
	err = m.act(top, func(steps *rollback) error {
		if err := m.record(&o, steps); err != nil {
			return err
		}
		for _, at := range []string{to.Via, top, to.Via} { // to add the relay, to add the code, and to send it
			if err := refresh(ctx, at); err != nil {
				return fmt.Errorf("offer %s: the daemon of %s: %w", display.Name(top), display.Name(at), err)
			}
		}
		if to.Connected {
			o.State = m.awaitDelivery(ctx, o.ID)
		}
		if o.State == offers.Unsupported {
			return failure.New("offer to "+display.Name(to.Name), errors.New("its version of resonate is too old for offers"),
				"upgrade resonate there, or pair this folder with a code: resonate invite")
		}
		return nil
	})
	return o.Describe(), err
}

// record stores a new offer. If the same offer is open already, it sets o to that one.
func (m *Manager) record(o *offers.Offer, steps *rollback) error {
	var full error
	err := m.store().Update(func(all []offers.Offer) []offers.Offer {
		same := func(p offers.Offer) bool { return p.Node == o.Node && p.Peer == o.Peer }
		open := 0
		for _, p := range all {
			if p.Received() || p.Answered() || p.Peer != o.Peer {
				continue
			}
			if open++; same(p) {
				*o = p
				return all
			}
		}
		if open >= offers.MaxOpen {
			full = failure.New("offer to "+display.Name(o.PeerName), fmt.Errorf("it has not answered %d earlier offers", open), "withdraw some of them first")
			return all
		}
		steps.add(func() error { return m.store().Edit(func(p *offers.Offer) bool { return p.ID != o.ID }) })
		return append(slices.DeleteFunc(all, same), *o)
	})
	return cmp.Or(err, full)
}

// awaitDelivery returns the state of an offer once it is no longer queued, or after a while.
func (m *Manager) awaitDelivery(ctx context.Context, id string) string {
	ctx, cancel := context.WithTimeout(ctx, deliveryWait)
	defer cancel()
	for {
		if o, err := m.find(id, false); err == nil && o.State != offers.Queued {
			return o.State
		}
		if sleep.For(ctx, pollInterval) != nil {
			return offers.Queued
		}
	}
}

// refresh has the daemon of the folder top act on the stored offers.
func refresh(ctx context.Context, top string) error {
	return locate.WithDaemon(ctx, top, func(client *control.Client) error { return client.RefreshOffers(ctx) })
}

// Offers implements web.Manager.
func (m *Manager) Offers(context.Context) ([]control.Offer, error) {
	all, err := m.store().Load()
	list := []control.Offer{}
	for _, o := range all {
		if o.Shown() {
			list = append(list, o.Describe())
		}
	}
	return list, err
}

// find returns the one received, or made, offer that has this ID or folder name.
func (m *Manager) find(name string, received bool) (offers.Offer, error) {
	all, err := m.store().Load()
	if err != nil {
		return offers.Offer{}, err
	}
	all = slices.DeleteFunc(all, func(o offers.Offer) bool {
		return !o.Shown() || o.Received() != received || o.ID != name && o.Folder != name
	})
	switch len(all) {
	case 1:
		return all[0], nil
	case 0:
		return offers.Offer{}, failure.New("offer "+display.Name(name), control.ErrNotFound, "it may have been withdrawn or answered; list the offers with: resonate offers")
	}
	return offers.Offer{}, failure.New("offer "+display.Name(name), errors.New("several offers match"), "give the ID that resonate offers shows")
}

// settle gives an offer a state, or removes it if state is "", and has the peer notified.
func (m *Manager) settle(ctx context.Context, o offers.Offer, state string) error {
	err := m.store().Edit(func(p *offers.Offer) bool {
		if p.ID == o.ID && p.Peer == o.Peer && p.Node == o.Node {
			p.State = state
		}
		return p.State != ""
	})
	for _, top := range locate.Folders(m.homes.State) {
		if m.nodeOf(top) == o.Carrier {
			_ = refresh(ctx, top) // a stopped daemon notifies the peer when it next connects
		}
	}
	return err
}

// Decline implements web.Manager.
func (m *Manager) Decline(ctx context.Context, offer string) error {
	o, err := m.find(offer, true)
	if err != nil {
		return err
	}
	return m.settle(ctx, o, offers.Declined)
}

// Withdraw implements web.Manager.
func (m *Manager) Withdraw(ctx context.Context, offer string) error {
	o, err := m.find(offer, false)
	if err != nil {
		return err
	}
	return m.settle(ctx, o, "")
}

// Accept implements web.Manager.
func (m *Manager) Accept(ctx context.Context, f web.NewFolder, offer string) (web.Joined, error) {
	return m.joinForPage(ctx, f, m.acceptor(offer))
}

// AcceptAsking is Accept for a terminal. It asks decide whether a folder that is not empty may be merged, and returns
// the peer's name.
func (m *Manager) AcceptAsking(ctx context.Context, top string, exclude []string, offer string, decide func(node.Preview) (bool, error)) (string, error) {
	return m.join(ctx, top, exclude, m.acceptor(offer), decide)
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
		peer, err := joinOffered(ctx, n, o, code, decide)
		if err == nil {
			// Without this record, the user has to name the peer in full for a further offer.
			_ = m.store().RecordAccepted(filepath.Base(n.Replica().State()), code, o.Peer)
			_ = m.settle(ctx, o, offers.Accepted) // otherwise the offer disappears when the peer next sends its list
		}
		return peer, err
	}
}

// joinOffered tries the addresses of an offer until the offering node answers at one.
func joinOffered(ctx context.Context, n *node.Node, o offers.Offer, code members.Code, decide decider) (string, error) {
	var first error
	for _, address := range addressesOf(o) {
		peer, err := n.Join(ctx, address, code, decide)
		failed, unreached := errors.AsType[*node.JoinError](err)
		if !unreached || ctx.Err() != nil {
			return peer, err
		}
		if errors.Is(err, node.ErrUninvited) {
			return "", failure.New("accept "+display.Name(o.Folder), errors.New("the offer is no longer valid"), "ask for a new offer")
		}
		first = cmp.Or(first, failed.Unwrap())
	}
	return "", failure.New(fmt.Sprintf("cannot reach %s on %s", display.Name(o.Folder), display.Name(o.PeerName)), cmp.Or(first, errors.New("the offer has no valid address")),
		"the offer stays valid; check that the folder is running there, and that its port is open or it has a relay")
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
