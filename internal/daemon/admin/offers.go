package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/offers"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
	"resonate/pkg/timers"
)

// deliveryWait is how long Offer waits for a connected peer to confirm.
const deliveryWait = 10 * time.Second

func offerStore(h config.Homes) offers.Store {
	return offers.Store{Dir: filepath.Join(h.State, "resonate")}
}

// nodeOf returns the node ID of the folder top, or "" if it has none.
func nodeOf(h config.Homes, top string) string {
	state, err := folder.StateOf(top, h.State)
	if err != nil {
		return ""
	}
	return filepath.Base(state)
}

// Machines implements web.Manager.
func (m *Manager) Machines(ctx context.Context, path string) ([]web.Machine, error) {
	top, err := m.known(path)
	if err != nil {
		return nil, err
	}
	all, err := m.machines.List(ctx)
	lacking := []web.Machine{}
	for _, other := range all {
		if carriers := other.Carriers(); len(carriers) > 0 && !m.isSharedWith(top, other) {
			c := carriers[0]
			lacking = append(lacking, web.Machine{ID: c.Node, Name: other.Name, Via: c.Folder, Connected: c.State == machine.Connected, Guest: other.Guest})
		}
	}
	return lacking, err
}

// isSharedWith reports whether a machine has the folder top.
func (m *Manager) isSharedWith(top string, other machine.Summary) bool {
	node := nodeOf(m.homes, top)
	return slices.ContainsFunc(other.Folders, func(s machine.Share) bool { return s.Via == node && !s.Witness })
}

// carrierTo returns the share through which to send an offer of the node own, which may be "", to a machine. If the
// user has named one of the machine's nodes, that gets it.
func carrierTo(to machine.Summary, wanted, own string) (machine.Share, error) {
	if len(to.Folders) == 0 {
		return machine.Share{}, failure.New("offer to "+display.Name(to.Name), errors.New("it no longer shares any folder with this machine"),
			"if another machine has replaced it, find the name of that with: resonate machines")
	}
	if !slices.ContainsFunc(to.Folders, func(s machine.Share) bool { return !s.Hosts }) {
		return machine.Share{}, failure.New("offer to "+display.Name(to.Name), errors.New("this machine is only its guest, and a guest cannot offer folders"),
			"give it a code instead: resonate invite")
	}
	carriers := slices.DeleteFunc(to.Carriers(), func(s machine.Share) bool { return s.Via == own })
	if len(carriers) == 0 {
		return machine.Share{}, failure.New("offer to "+display.Name(to.Name), errors.New("no other running folder is paired with it"),
			"start a folder that you already share with it, or pair this one with: resonate invite")
	}
	named := slices.IndexFunc(carriers, func(s machine.Share) bool { return s.Node == wanted || s.NodeName == wanted })
	return carriers[max(named, 0)], nil
}

// Offer implements web.Manager.
func (m *Manager) Offer(ctx context.Context, path, wanted string, access web.Access) (made control.Offer, err error) {
	top, err := m.absolute(path)
	if err != nil {
		return made, err
	}
	if !locate.Running(ctx, top) {
		return made, locate.StoppedError{Folder: top}
	}
	to, err := m.machines.Find(ctx, wanted)
	if err != nil {
		return made, err
	}
	carrier, err := carrierTo(to, wanted, nodeOf(m.homes, top))
	if err != nil {
		return made, err
	}
	return m.offer(ctx, top, to, carrier, access)
}

// Offered is the result of OfferAll for one folder.
type Offered struct {
	Path  string
	Offer control.Offer
	Err   error // why it was not offered
}

// A Batch is the folders that "offer all" means for one machine. The caller may shorten Folders.
type Batch struct {
	To      machine.Summary
	Folders []string
	LeftOut []string // the machine was removed from these, so only an offer of the folder itself brings it back

	carrier machine.Share
}

// Lacking returns the user's folders that a machine does not have.
func (m *Manager) Lacking(ctx context.Context, wanted string) (b Batch, err error) {
	if b.To, err = m.machines.Find(ctx, wanted); err != nil {
		return b, err
	}
	if b.carrier, err = carrierTo(b.To, wanted, ""); err != nil {
		return b, err
	}
	for _, top := range folder.Folders(m.homes.State) {
		if _, witness := locate.Below(m.homes.WitnessDir(), top); witness || m.isRemoved(top) || m.isSharedWith(top, b.To) {
			continue
		}
		if st := locate.Daemon(ctx, top); st != nil && st.ReadOnly { // it is another person's
			continue
		}
		if slices.Contains(b.To.RemovedFrom, top) {
			b.LeftOut = append(b.LeftOut, top)
		} else {
			b.Folders = append(b.Folders, top)
		}
	}
	return b, ctx.Err()
}

// OfferAll offers each folder of a batch.
func (m *Manager) OfferAll(ctx context.Context, b Batch, access web.Access) (all []Offered, err error) {
	for _, top := range b.Folders {
		if ctx.Err() != nil {
			break
		}
		o := Offered{Path: top}
		switch {
		case !locate.HasMarker(top):
			o.Err = fmt.Errorf("offer %s: the folder is missing", display.Name(top))
		case !locate.HasDaemon(ctx, top):
			o.Err = locate.StoppedError{Folder: top}
		default:
			o.Offer, o.Err = m.offer(ctx, top, b.To, b.carrier, access)
		}
		if all = append(all, o); o.Offer.State == offers.Queued && o.Err == nil {
			b.carrier.State = machine.NotConnected // so that the next one is not awaited
		}
	}
	return all, ctx.Err()
}

// offer offers the running folder top to a machine.
func (m *Manager) offer(ctx context.Context, top string, to machine.Summary, carrier machine.Share, access web.Access) (control.Offer, error) {
	o := offers.Offer{
		State: offers.Queued, Node: nodeOf(m.homes, top), Path: top,
		Carrier: carrier.Via, Peer: carrier.Node, PeerName: to.Name, Machine: to.Name, MachineID: to.ID,

		Folder: cmp.Or(strings.Trim(filepath.Base(top), string(filepath.Separator)), "root")}
	o.ID, o.Until = strings.ToLower(rand.Text()[:8]), time.Now().Add(offers.Lifetime).Truncate(time.Second)
	o.ReadOnly = access.IsReadOnly(to.Guest)
	err := m.act(top, func(steps *rollback) error {
		if err := m.record(&o, to, steps); err != nil {
			return err
		}
		for _, at := range []string{carrier.Folder, top, carrier.Folder} { // to add the relay, to add the code, and to send it
			if err := refresh(ctx, at); err != nil {
				return fmt.Errorf("offer %s: the daemon of %s: %w", display.Name(top), display.Name(at), err)
			}
		}
		if carrier.State == machine.Connected {
			o.State = m.awaitDelivery(ctx, o.ID)
		}
		return nil
	})
	return o.Describe(), err
}

// record stores a new offer. If the folder is on offer to that machine already, it sets o to that offer, or
// replaces one of the other kind.
func (m *Manager) record(o *offers.Offer, to machine.Summary, steps *rollback) error {
	var nodes []string
	for _, s := range to.Carriers() {
		nodes = append(nodes, s.Node)
	}
	var full error
	err := m.offers.Update(func(all []offers.Offer) []offers.Offer {
		same := func(p offers.Offer) bool { return p.Node == o.Node && slices.Contains(nodes, p.Peer) }
		open := 0
		for _, p := range all {
			switch {
			case p.Received() || p.Answered():
			case same(p) && p.ReadOnly == o.ReadOnly:
				*o = p
				return all
			case p.Peer == o.Peer:
				open++
			}
		}
		if open >= offers.MaxOpen {
			full = failure.New("offer to "+display.Name(o.PeerName), fmt.Errorf("it has not answered %d earlier offers", open), "withdraw some of them first")
			return all
		}
		steps.add(func() error { return m.offers.Edit(func(p *offers.Offer) bool { return p.ID != o.ID }) })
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
		if timers.Sleep(ctx, pollInterval) != nil {
			return offers.Queued
		}
	}
}

// refresh has the daemon of the folder top act on the stored offers.
func refresh(ctx context.Context, top string) error {
	return locate.WithDaemon(ctx, top, func(client *control.Client) error { return control.RefreshOffers(ctx, client) })
}

// Offers implements web.Manager.
func (m *Manager) Offers(context.Context) ([]control.Offer, error) {
	all, err := m.offers.Load()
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
	all, err := m.offers.Load()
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
	err := m.offers.Edit(func(p *offers.Offer) bool {
		if p.ID == o.ID && p.Peer == o.Peer && p.Node == o.Node {
			p.State = state
		}
		return p.State != ""
	})
	// A stopped daemon notifies the peer when it next connects.
	_ = m.withNode(ctx, o.Carrier, func(client *control.Client) error { return control.RefreshOffers(ctx, client) })
	return err
}

// withNode calls do with the daemon of the user's node that has this ID.
func (m *Manager) withNode(ctx context.Context, id string, do func(*control.Client) error) error {
	for _, top := range locate.Folders(m.homes.State) {
		if nodeOf(m.homes, top) == id {
			return locate.WithDaemon(ctx, top, do)
		}
	}
	return fmt.Errorf("node %s: %w", id, control.ErrNoDaemon)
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
