package offers

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

const (
	exchangeTimeout = 30 * time.Second
	firstRetry      = 50 * time.Millisecond // the peer may not have set its handler yet
	lastRetry       = time.Minute
)

// receipt is the answer to a message, once it is stored.
const receipt = "ok\n"

// An Agent handles the offers of one node. Set its exported fields before use. It is safe for concurrent use.
type Agent struct {
	Store Store
	Key   members.Key
	Log   *slog.Logger
	// Member returns the name of a node, and false if it is forgotten.
	Member func(node string) (name string, ok bool)
	// Machine returns the name and ID of a node's machine, or "".
	Machine func(node string) (name, id string)
	// Paired records that an offer to peer has admitted node, which is therefore on the same machine.
	Paired func(node, peer string) error
	// Listen makes the node reachable for an invited machine, and returns its addresses. relay is Offer.Relay.
	Listen func(relay string) ([]string, error)
	// Relay returns the address of the node's relay, or "".
	Relay func() string
	// Members returns the members of the node's folder. It may be nil.
	Members func() []string
	// Size returns the size of the node's folder, and false while that is unknown. It may be nil.
	Size func() (Size, bool)
	// IsGuest reports whether a node may only read the folder. Its own offers are then dropped. It may be nil.
	IsGuest func(node string) bool
	// Expelled has the nodes that were removed. A restored Store may still have offers to them.
	Expelled map[string]time.Time
	// Suspended reports whether a node is refused for now. Offers to it stay, but admit nobody. It may be nil.
	Suspended func(node string) bool

	mu      sync.Mutex
	changed chan struct{}          // closed when the store may have changed
	joiners map[string]members.Key // who has last presented the code of an offer, by its ID
}

func (a *Agent) node() string { return a.Key.ID().String() }

// admits reports whether o is an offer of this node's folder that can still be accepted.
func (a *Agent) admits(o Offer) bool {
	return o.Node == a.node() && !o.Answered() && a.Expelled[o.Peer].IsZero() && (a.Suspended == nil || !a.Suspended(o.Peer))
}

// hasArrived reports whether the machine has got the offered folder in another way since the offer was made.
func (a *Agent) hasArrived(o *Offer) bool {
	if a.Members == nil || o.MachineID == "" {
		return false
	}
	if o.Members == nil {
		o.Members = a.Members()
	}
	return slices.ContainsFunc(a.Members(), func(node string) bool {
		if slices.Contains(o.Members, node) { // the offer may be meant to replace it
			return false
		}
		_, machine := a.Machine(node)
		return machine == o.MachineID
	})
}

// List returns the offers of this node's folder, and those that it has received.
func (a *Agent) List() []control.Offer {
	all, _ := a.Store.Load() // Refresh reports the error
	var list []control.Offer
	for _, o := range all {
		if o.Shown() && (o.Node == a.node() || o.Received() && o.Carrier == a.node()) {
			list = append(list, o.Describe())
		}
	}
	return list
}

// Refresh completes the offers of this node's folder with their codes and its current addresses and size, removes the
// offers to and from forgotten peers, and has changes sent. Call it periodically, since other processes change the
// store.
func (a *Agent) Refresh() error {
	all, err := a.Store.Load()
	defer a.notify()
	if !slices.ContainsFunc(all, func(o Offer) bool { return o.Node == a.node() || o.Carrier == a.node() }) {
		return err
	}
	var addresses []string
	size, sized := Size{}, false
	if i := slices.IndexFunc(all, a.admits); i >= 0 {
		relay := ""
		if i = slices.IndexFunc(all, func(o Offer) bool { return a.admits(o) && o.Code == "" }); i >= 0 {
			relay = all[i].Relay
		}
		if addresses, err = a.Listen(relay); err != nil {
			return err
		}
		if a.Size != nil {
			size, sized = a.Size()
		}
	}
	complete := func(o *Offer) bool {
		if a.admits(*o) && a.hasArrived(o) {
			return false
		}
		if a.admits(*o) && sized && !o.isNear(size) {
			o.Size = size
		}
		if a.admits(*o) && addresses != nil {
			o.Addresses = addresses[:min(len(addresses), maxAddresses)]
			o.Code = cmp.Or(o.Code, members.NewCode(a.Key).String())
		}
		if o.Carrier != a.node() {
			return true
		}
		if !o.Received() && a.IsGuest != nil && a.IsGuest(o.Carrier) { // the peer would drop it
			return false
		}
		if !o.Received() && o.Code == "" {
			o.Relay = a.Relay()
		}
		return a.describePeer(o)
	}
	if bytes.Equal(encode(all), encode(edited(all, complete))) { // the usual case, which needs no lock
		return nil
	}
	return a.Store.Edit(complete)
}

// describePeer fills in what the carrier knows of the peer of an offer. It returns false if that is forgotten.
func (a *Agent) describePeer(o *Offer) (ok bool) {
	if o.PeerName, ok = a.Member(o.Peer); ok {
		o.Machine, o.MachineID = a.Machine(o.Peer)
	}
	return ok
}

// notify wakes the senders of all sessions.
func (a *Agent) notify() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *Agent) nextChange() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.changed
}

// Open reports whether this node's folder has an offer that can be accepted.
func (a *Agent) Open() bool {
	all, _ := a.Store.Load() // a damaged store admits nobody
	return slices.ContainsFunc(all, a.admits)
}

// OpenToGuest reports whether such an offer is read-only.
func (a *Agent) OpenToGuest() bool {
	all, _ := a.Store.Load() // a damaged store admits nobody
	return slices.ContainsFunc(all, func(o Offer) bool { return a.admits(o) && o.ReadOnly })
}

// IsReadOnly reports whether joiner has presented the secret of an open offer that is read-only.
func (a *Agent) IsReadOnly(joiner members.Key) bool {
	all, _ := a.Store.Load() // a damaged store admits nobody
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(all, func(o Offer) bool { return a.admits(o) && o.ReadOnly && a.joiners[o.ID] == joiner })
}

// Present reports whether secret belongs to an open offer of this node's folder. If so, joiner can Redeem that offer.
func (a *Agent) Present(joiner members.Key, secret []byte) bool {
	all, _ := a.Store.Load() // a damaged store admits nobody
	for _, o := range all {
		if code, err := members.ParseCode(o.Code); err == nil && a.admits(o) && subtle.ConstantTimeCompare(code.Secret[:], secret) == 1 {
			a.mu.Lock()
			defer a.mu.Unlock()
			if a.joiners == nil {
				a.joiners = map[string]members.Key{}
			}
			a.joiners[o.ID] = joiner
			return true
		}
	}
	return false
}

// Redeem removes the offer whose secret joiner has presented, and reports whether it was still open. It leaves
// one of the other kind than readOnly says.
func (a *Agent) Redeem(joiner members.Key, readOnly bool) (redeemed bool) {
	a.mu.Lock()
	joiners := maps.Clone(a.joiners)
	a.mu.Unlock()
	var peer string
	err := a.Store.Edit(func(o *Offer) bool {
		key, presented := joiners[o.ID]
		used := presented && key == joiner && a.admits(*o) && o.ReadOnly == readOnly
		if used {
			redeemed, peer = true, o.Peer
		}
		return !used
	})
	if err != nil {
		a.Log.Warn("cannot redeem an offer", "err", err)
		return false
	}
	if redeemed {
		if err := a.Paired(joiner.ID().String(), peer); err != nil {
			a.Log.Warn("cannot record which machine accepted an offer", "err", err)
		}
	}
	return redeemed
}

// Serve exchanges offers with the peer of a session, whose node ID is peer, until ctx is done. route finds the
// nodes of the offered folders.
func (a *Agent) Serve(ctx context.Context, s *sshconn.Session, peer string, route sshconn.Router) {
	p := pair{a.node(), peer}
	s.Handle(sshconn.AcceptStream, func(accept func() (sshconn.Stream, error)) error {
		stream, err := accept()
		if err == nil {
			s.Forward(stream, a.offeredTo(p, route))
		}
		return err
	})
	s.Handle(sshconn.OffersStream, func(accept func() (sshconn.Stream, error)) error {
		stream, err := accept()
		if err == nil {
			err = within(ctx, stream, func() error { return a.receive(stream, p, s.Addr()) })
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) { // a paused peer ends each session at once
			a.Log.Warn("cannot receive offers", "peer", peer, "err", err)
		}
		return err
	})
	var sent []byte
	var pause timers.Backoff
	for {
		changed := a.nextChange()
		var retry <-chan time.Time
		if err := a.send(ctx, s, p, &sent); err != nil {
			a.Log.Debug("cannot send offers", "peer", peer, "err", err)
			retry = time.After(pause.Next(firstRetry, lastRetry))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// offeredTo limits route to the nodes that have an open offer to the peer. All others seem not to exist.
func (a *Agent) offeredTo(p pair, route sshconn.Router) sshconn.Router {
	return func(ctx context.Context, c sshconn.Caller) sshconn.Destination {
		all, _ := a.Store.Load() // a damaged store admits nobody
		offered := func(o Offer) bool {
			node, err := merkle.ParseNodeID(o.Node)
			return err == nil && sshconn.Tag(node[:]) == c.To && p.has(o) && !o.Answered()
		}
		if !slices.ContainsFunc(all, offered) {
			return sshconn.Destination{}
		}
		return route(ctx, c)
	}
}

// within runs an exchange on a stream, and closes the stream when it returns or takes too long.
func within(ctx context.Context, stream sshconn.Stream, exchange func() error) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	return exchange()
}

// send sends the peer its message, unless that equals the one last sent, and records which offers were delivered.
func (a *Agent) send(ctx context.Context, s *sshconn.Session, p pair, sent *[]byte) error {
	all, err := a.Store.Load()
	if err != nil {
		return err
	}
	m := p.message(all)
	data, err := json.Marshal(m)
	if err != nil || bytes.Equal(data, *sent) {
		return err
	}
	stream, err := s.Open(ctx, sshconn.OffersStream)
	if err == nil {
		err = within(ctx, stream, func() error { return deliver(stream, data) })
	}
	if err == nil && len(m.Offers) > 0 {
		err = a.Store.Edit(func(o *Offer) bool {
			if p.has(*o) && !o.Received() && !o.Answered() && slices.ContainsFunc(m.Offers, func(i Invitation) bool { return i.ID == o.ID }) {
				o.State = Pending
			}
			return true
		})
	}
	if err == nil {
		*sent = data
	}
	return err
}

func deliver(stream io.ReadWriter, data []byte) error {
	if _, err := stream.Write(data); err != nil {
		return err
	}
	if _, err := io.ReadFull(stream, make([]byte, len(receipt))); err != nil {
		return fmt.Errorf("the peer has not confirmed the offers: %w", err)
	}
	return nil
}

// receive stores one message of the peer, whose network address is remote.
func (a *Agent) receive(stream io.ReadWriter, p pair, remote string) error {
	m, err := readMessage(stream)
	if err != nil {
		return err
	}
	if a.IsGuest != nil && a.IsGuest(p.peer) { // it may only answer
		m.Offers = nil
	}
	if all, _ := a.Store.Load(); len(m.Offers) > 0 || slices.ContainsFunc(all, p.has) { // usually there is nothing to store
		if err := a.store(m, p, remote); err != nil {
			return err
		}
	}
	_, err = io.WriteString(stream, receipt)
	return err
}

func (a *Agent) store(m message, p pair, remote string) error {
	from := Offer{Peer: p.peer}
	if !a.describePeer(&from) {
		m.Offers = nil
	}
	if at, err := netip.ParseAddrPort(remote); err == nil {
		from.Host = at.Addr().String()
	}
	var added []Offer
	err := a.Store.Update(func(all []Offer) (next []Offer) {
		next, added = p.apply(all, m, from, time.Now())
		return next
	})
	if err != nil {
		return err
	}
	for _, o := range added {
		a.Log.Info("a folder is offered; see: resonate offers", "folder", o.Folder, "peer", o.PeerName)
	}
	a.notify()
	return nil
}
