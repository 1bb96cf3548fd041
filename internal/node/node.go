// Package node runs one folder on one machine. It connects a folder's replica, the network, the members and the locks.
//
// It decides who may open a session: members, and the same user's daemons on this machine. It dials the members at
// their announced addresses, announces its own, and admits machines that present an invitation code. Membership is
// decided in package members, sessions are in sshconn, and syncing is in replica.
//
// Each of these rules has one place:
//
//   - Which node gets an incoming connection: router.go, and allows in listen.go.
//   - Whether a folder has a port of its own, and which: port.go. The host's port: sharedport.go.
//   - What a node does before a sleep: sleep.go. How it applies the removal of a machine: machines.go.
//   - How a removal reaches the members: memberexchange.go and exchange.go. What their other folders do then:
//     suspended.go.
//   - What a guest may do: guests.go. What a disposable node is: disposable.go.
//   - Codes for many machines: reusable.go. When an ephemeral one is forgotten: ephemerals.go.
//   - What becomes of a folder whose machine was cloned: clones.go.
//   - Who may use a store: openStore in store.go. Which peers a pass then waits for: store_sync.go.
package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/discover"
	"resonate/internal/network/members"
	"resonate/internal/network/sshlogin"
	"resonate/internal/node/userlocks"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// Options select the folder, and how it connects.
type Options struct {
	Folder     replica.Options // without Network, MembersChanged, Resumed and Reverted
	ConfigHome string          // $XDG_CONFIG_HOME
	Listen     string          // the address without port; "": loopback until another machine is invited or joined, then all
	Port       int             // 0: any
	AnyPort    bool            // if Port is in use, take another and keep it
	Peers      []string        // HOST:PORT, ssh://USER@HOST/PATH, exec:PATH, or file:///PATH for Sync in the resonate program
	MaxSend    int64           // bytes a second, for all sessions together; 0: no limit
	MaxRecv    int64
	Session    time.Duration // this node's locks expire after it is silent for this long; 0: 30 s
	MarkLocked bool          // make files that others have locked read-only
	Discover   bool          // look for members on the local network, and let them find this node
	// DiscoverLost does that only while a member on another machine does not answer, if the system supports it.
	DiscoverLost bool

	// Shared is the port of the process. The node is reached there, and opens one of its own only if it needs that. It
	// may be nil.
	Shared *Port
	// Limit is a further limit of rates and dials, which this node shares with others. It may be nil.
	Limit *sshconn.Limit
	// Metered is asked before downloads, from several goroutines. It may be nil.
	Metered func() Metered

	// Relay is the address of the relay to use and remember, RelayOff, or "" for the remembered one.
	Relay string
	// RelayConfigured marks a Relay from a configuration file: see ConfigureRelay.
	RelayConfigured bool
	// MachineRelay is that of the machine's settings. A node without a relay sends only removals through it.
	MachineRelay string

	// Made is the folder's directory, if it was created for a Join. It adopts the mode of the inviter's.
	Made *topdir.New

	// StoreProxy returns the proxy for the next request to an S3 store, or nil for none. It may be nil itself.
	StoreProxy func() *url.URL
	// CheckStoreDisk may refuse the directory of a new store. It may be nil.
	CheckStoreDisk func(dir string) error

	// OverSSH marks a node that runs only for one incoming ssh login. It does not dial remembered ssh:// addresses:
	// two such nodes could start each other.
	OverSSH bool
	// Passive marks a node that runs only to answer a login or a command. It dials nobody and uses no relay, except for
	// Sync. It keeps announcing the addresses at which the folder's daemon is reached.
	Passive bool
	// Inviting marks a node that is started to invite another machine. It listens on all addresses from the start.
	Inviting bool
	// Joining marks a node that is started to join with a code. A clone then leaves its admission to that.
	Joining bool
}

// A Node runs one folder on one machine. Create it with Open, and call Run once.
type Node struct {
	o           Options
	replica     *replica.Replica
	trust       sshconn.TrustFile
	endpoint    *sshconn.Endpoint
	ports       ports
	mesh        atomic.Pointer[sshconn.Mesh]
	relay       relayState
	invitation  members.Invitation
	seen        *lastSeen
	remote      remoteNodes
	tickets     tickets
	reusables   reusables
	ephemerals  ephemerals
	recreated   recreatedPeer
	offers      offerState
	store       folderStore
	machines    machines
	local       localPeers
	programs    loginPrograms
	disposables disposables
	metering    metering
	carried     bool // see folder.IsPortable
	lockService *lockservice.Service
	locks       *userlocks.Locker
	notes       *userlocks.Notes
	changed     chan struct{} // the set of members has changed, or this node's addresses may have

	roleChanged context.Context // see RoleChanged
	changeRole  func()

	mayBeMember atomic.Bool // see MayHaveJoined

	mu    sync.Mutex
	reach listenState
	peers []string                  // as configured
	found map[discover.Key][]string // addresses found on the local network; not stored

	routed       atomic.Bool  // the machine had a default route at the last round of maintain
	syncs        atomic.Int32 // the calls of Sync in progress
	relayForSync func() error // opens the relay of a passive node, once
}

var _ control.Cluster = (*Node)(nil)

// Open claims the folder, registers this node with the user's other daemons, and listens.
func Open(o Options) (_ *Node, err error) {
	if err := discover.Available(); o.Discover && err != nil {
		return nil, err
	}
	o.Folder.ConfigHome = o.ConfigHome
	n := &Node{o: o, peers: o.Peers, changed: make(chan struct{}, 1)}
	n.disposables = disposables{n, make(chan renewal), make(chan greeted)}
	n.reusables.n, n.ephemerals.n, n.ephemerals.changed = n, n, make(chan struct{}, 1)
	n.recreated = recreatedPeer{n, make(chan struct{}, 1)}
	n.roleChanged, n.changeRole = context.WithCancel(context.Background())
	if err := RefusePortable(o.Folder.Dir, o.Folder.Fresh); err != nil && !o.Passive {
		return nil, err
	}
	if err := splitClone(o); err != nil {
		return nil, err
	}
	n.trust.Path = filepath.Join(o.ConfigHome, "resonate", sshconn.TrustedKeys)
	n.o.Folder.Network, n.o.Folder.MembersChanged, n.o.Folder.Resumed, n.o.Folder.Met = n.network, n.wake, n.resumed, n.met
	n.o.Folder.Restoring, n.o.Folder.Store = n.openDisks, n.store.status
	n.metering.n, n.o.Folder.Metered = n, n.metering.applies
	n.o.Folder.JoinsOnContact = !o.Folder.Witness
	n.o.Folder.Reverted = func() { n.store.client.Wake() }
	if n.replica, err = replica.Open(n.o.Folder); err != nil {
		return nil, err
	}
	n.carried = folder.IsPortable(o.Folder.Dir)
	n.openMachines()
	n.remote.load(n.replica.State())
	n.openOffers()
	if err = n.openStore(); err == nil {
		err = n.openLockService()
	}
	if err == nil {
		err = n.connect()
	}
	if err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// connect adds this node to the user's trusted keys, and opens the port.
func (n *Node) connect() (err error) {
	id := n.replica.Identity()
	if !n.carried { // a key that may get lost must not open the user's other folders
		if err := n.trust.Add(id.PublicKey(), "resonate "+n.replica.Node().Short()+" "+n.o.Folder.Dir); err != nil {
			return fmt.Errorf("trust this node's key: %w", err)
		}
	}
	if n.reach, err = loadReach(statefile.Reach, n.replica.State()); err != nil {
		return err
	}
	if err := n.takeAccepted(); err != nil {
		return err
	}
	n.warnOfLocalPeers()
	if n.seen, err = loadSeen(n.replica.State()); err != nil {
		return err
	}
	err = n.openPorts(sshconn.Config{
		Identity: id, Trusted: n.trusted, MayDial: n.mayDial, Log: n.o.Folder.Log, MaxSend: n.o.MaxSend, MaxRecv: n.o.MaxRecv,
		Limit:   n.o.Limit,
		Joining: &sshconn.Joining{Open: n.inviting, Vouch: n.reusables.vouch, NeedsCode: n.needsCode, Check: n.invited, Serve: n.serveJoin},
		List:    n.list, MayList: n.mayList, Members: exchanger{n}.answer,
	})
	if err != nil {
		return &ListenError{err}
	}
	mesh, err := sshconn.NewMesh(n.endpoint, n.dialled(), n.serve)
	if err != nil {
		return err
	}
	n.mesh.Store(mesh)
	n.share()
	if n.o.Passive {
		n.relayForSync = sync.OnceValue(n.openRelay)
		return nil
	}
	return n.openRelay()
}

// A ListenError reports that the port cannot be opened.
type ListenError struct{ error }

func (e *ListenError) Unwrap() error { return e.error }

// Replica returns the folder's replica.
func (n *Node) Replica() *replica.Replica { return n.replica }

// Run syncs the folder until ctx is done, which is no error, or until it is unsafe to change the folder. When ctx is
// done, it first releases the node's locks, while the sessions are still open, and uploads its last changes to the
// store.
func (n *Node) Run(ctx context.Context) error {
	defer n.closeRelay()
	defer n.unshare()
	n.dialMembers() // a configured address may have to be tried for each of them
	asked := ctx
	ctx, cancel := context.WithCancel(sshlogin.WithState(context.WithoutCancel(asked), n.replica.State()))
	defer cancel()
	var parts errgroup.Group
	parts.Go(func() error {
		defer cancel()
		select {
		case <-asked.Done():
			n.prepareForStop(ctx)
		case <-ctx.Done():
		}
		return nil
	})
	runs := []func(context.Context) error{n.replica.Run, n.runMesh, n.maintain, n.notes.Run, n.locks.ResumeBatches, n.runLockService, n.store.client.Run}
	runs = append(runs, Devices{n}.run, n.disposables.run, n.ephemerals.run, n.recreated.run, clones{n}.run, func(ctx context.Context) error { return n.seen.refresh(ctx, n.replica.AwaitChange) })
	if n.o.MarkLocked && !n.o.Folder.Witness && !n.replica.IsGuest() {
		runs = append(runs, n.locks.MarkLocked)
	}
	if n.o.Discover || n.o.DiscoverLost && discover.Available() == nil {
		runs = append(runs, n.discover)
	}
	for _, run := range runs {
		parts.Go(func() error {
			defer cancel() // the first to return stops the others
			return run(ctx)
		})
	}
	return parts.Wait()
}

// Close releases the resources of a node that was never run.
func (n *Node) Close() error {
	n.closeRelay()
	n.unshare()
	var err error
	if n.endpoint != nil {
		err = n.endpoint.Close()
	}
	if n.lockService != nil {
		err = errors.Join(err, n.lockService.Close())
	}
	n.replica.Close()
	return err
}

// SetRates changes Options.MaxSend and MaxRecv.
func (n *Node) SetRates(send, recv int64) { n.endpoint.SetRates(send, recv) }

// SetPeers replaces the configured addresses. An ssh:// address that is removed is no longer remembered either.
func (n *Node) SetPeers(addrs []string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	peers, logins := n.peers, n.reach.logins
	removed := func(addr string) bool { return slices.Contains(peers, addr) && !slices.Contains(addrs, addr) }
	n.peers, n.reach.logins = addrs, slices.DeleteFunc(slices.Clone(logins), removed)
	if err := n.mesh.Load().SetPeers(n.dialledLocked()); err != nil {
		n.peers, n.reach.logins = peers, logins
		return err
	}
	if len(n.reach.logins) == len(logins) {
		return nil
	}
	return n.reach.save(n.replica.State())
}

// dialled returns the addresses to dial: the configured ones, and those remembered from a join or an ssh login, unless
// their node is forgotten.
func (n *Node) dialled() []sshconn.Address {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dialledLocked()
}

// dials reports whether the node dials its peers now.
func (n *Node) dials() bool { return !n.o.Passive || n.syncs.Load() > 0 }

func (n *Node) dialledLocked() []sshconn.Address {
	if !n.dials() {
		return nil
	}
	all := slices.Clone(n.peers)
	// A node that replaces a forgotten one has its addresses, but the members there refuse it until it has joined.
	if set := n.replica.Members(); !n.o.Joining || n.mayBeMember.Load() || len(set.List()) > 1 || isGuest(set) {
		all = append(all, n.reach.joined...)
	}
	if !n.o.OverSSH || n.syncs.Load() > 0 {
		all = append(all, n.reach.logins...)
	}
	var out []sshconn.Address
	for i, addr := range all {
		if IsLocal(addr) && !n.local.wanted(addr) {
			continue
		}
		a, forgotten := n.addressOf(addr)
		listed := slices.ContainsFunc(out, func(b sshconn.Address) bool { return a.Name == b.Name })
		if configured := i < len(n.peers); (configured || !forgotten) && !listed {
			out = append(out, a)
		}
	}
	return out
}

// addressOf returns how to dial an address, and whether the node first met there is forgotten. The caller holds the
// mutex.
func (n *Node) addressOf(addr string) (a sshconn.Address, forgotten bool) {
	a = sshconn.TCP(addr)
	switch {
	case IsLogin(addr):
		a.Dial = func(ctx context.Context) (net.Conn, error) {
			if sshlogin.IsDisposable(ctx, addr) {
				return n.disposables.dial(ctx, addr)
			}
			return n.logIn(ctx, addr, control.Login{})
		}
	case IsLocal(addr):
		a.Dial = func(ctx context.Context) (net.Conn, error) { return n.dialLocal(ctx, addr) }
	}
	for _, m := range n.replica.Members().List() {
		if m.ID.String() == n.reach.met[addr] {
			a.Met, forgotten = meshID(m.Key), m.Forgotten
		}
		if m.ID.String() == n.reach.last[addr] {
			a.Last = meshID(m.Key)
		}
	}
	return a, forgotten
}

// addressInterval is how often this node checks whether its addresses have changed.
const addressInterval = 8 * time.Second

// wake makes maintain, ephemerals and recreatedPeer run another round. It does not block.
func (n *Node) wake() {
	for _, changed := range []chan struct{}{n.changed, n.ephemerals.changed, n.recreated.changed} {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// resumed dials all peers after a pause or a suspension, without waiting for their back-off.
func (n *Node) resumed() {
	if mesh := n.mesh.Load(); mesh != nil { // nil: the pause was over before the start
		mesh.DialNow()
		n.store.client.Wake()
	}
}

// maintain updates the addresses to dial from the member set, and announces this node's addresses.
func (n *Node) maintain(ctx context.Context) error {
	var announced, announcedLocal []string
	first, announcedName := true, ""
	for {
		n.noteRole()
		n.routed.Store(len(routeSources()) > 0)
		if own := n.loopbacks(); !slices.Equal(own, announcedLocal) {
			if err := n.publishLoopbacks(own); err != nil {
				n.o.Folder.Log.Warn("cannot register this folder's address for other folders on this machine", "cause", err)
			}
			announcedLocal = own
		}
		if own, name := n.announcedAddresses(), n.machines.store.Name(); first || !slices.Equal(own, announced) || name != announcedName {
			if err := n.announceProfile(ctx, name, own); err == nil {
				if !first {
					n.store.client.Wake() // the network may be back
				}
				announced, announcedName, first = own, name, false
			}
		}
		n.followMachines(ctx)
		n.dialMembers()
		n.noteSeen(false)
		n.metering.retryIfEnded()
		if err := n.RefreshOffers(); err != nil {
			n.o.Folder.Log.Debug("cannot refresh the offers", "err", err) // resonate offers reports it
		}
		select {
		case <-ctx.Done():
			n.noteSeen(true)
			n.noteForgotten()
			n.learnAndPropagate(context.WithoutCancel(ctx)) // a pass may end right after it has heard of a removal
			_ = n.publishLoopbacks(nil)                     // a stale address only causes a failed dial
			return nil
		case <-n.changed:
		case <-time.After(timers.UntilTick(addressInterval)):
		}
	}
}

// noteSeen records which peers are connected.
func (n *Node) noteSeen(end bool) {
	peers := n.mesh.Load().Peers()
	if err := errors.Join(n.seen.note(peers, time.Now(), end), rememberLast(n, peers)); err != nil {
		n.o.Folder.Log.Warn("cannot save when members were last seen", "cause", err)
	}
}

// announceProfile announces this node's name and addresses to the members.
func (n *Node) announceProfile(ctx context.Context, machineName string, addresses []string) error {
	err := n.sign(ctx, func(set *members.Set) (bool, error) {
		if n.carried {
			return set.CarriedProfile(members.FitName(n.replica.Name()), time.Now())
		}
		if self, ok := set.Member(set.Key().ID()); ok && (n.o.Passive || n.ports.interim.Load()) {
			addresses = self.Addresses
		}
		return n.signProfile(set, machineName, addresses)
	})
	if err != nil && !errors.Is(err, members.ErrForgotten) && ctx.Err() == nil {
		n.o.Folder.Log.Warn("cannot announce this node's address to the members", "cause", err)
	}
	return err
}

// dialMembers has the mesh dial all members that are not forgotten.
func (n *Node) dialMembers() {
	set, mesh := n.replica.Members(), n.mesh.Load()
	own, machine := set.Key().ID(), thisMachine()
	var here []string // this node's own addresses: container networks use the same ones on many machines
	for _, a := range n.listensAt() {
		here = append(here, a.String())
	}
	n.mu.Lock()
	found, dials := n.found, n.dials() // found is only ever replaced
	n.mu.Unlock()
	known, _ := n.machines.store.Load() // followMachines reports the error
	var targets []sshconn.Target
	for _, m := range set.List() {
		switch {
		case m.ID == own:
		case m.Forgotten:
			mesh.Drop(meshID(m.Key), n.replica.Refuses(m.ID))
			n.lockService.Forget(locking.NodeID(m.ID))
		case m.Store:
			n.lockService.Forget(locking.NodeID(m.ID)) // it is neither dialled nor a voter
		case m.Portable:
			n.lockService.Forget(locking.NodeID(m.ID)) // it has no vote, so the lock service must never wait for it
			fallthrough
		case !dials:
			targets = append(targets, sshconn.Target{ID: meshID(m.Key)})
		default:
			// Recently discovered addresses come before announced ones.
			near := slices.Concat(neighbourAt(n.replica.State(), m.ID, machine), found[discover.Key(m.Key)])
			there := known.Addresses(own.String(), m.ID.String(), slices.Concat(near, m.Addresses))
			there = slices.DeleteFunc(there, func(addr string) bool { return slices.Contains(here, addr) })
			targets = append(targets, sshconn.Target{ID: meshID(m.Key), Addresses: there})
		}
	}
	for _, p := range mesh.Peers() { // guests, and ephemeral nodes of which only the ID is left
		if id := members.ID(shortID(p.ID)); set.Forgotten(id) && id != own {
			mesh.Drop(p.ID, n.replica.Refuses(id))
		}
	}
	if set.Forgotten(own) {
		n.lockService.Forget(locking.NodeID(own))
		targets = nil
	}
	mesh.SetMembers(targets)
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = mesh.SetPeers(n.dialledLocked()) // drops forgotten nodes; the other addresses were validated
}
