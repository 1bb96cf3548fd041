package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"resonate/internal/folder/statefile"
	"resonate/internal/network/discover"
	"resonate/internal/network/machine"
	"resonate/syncproto/sshconn"
)

// PortOptions say where a Port listens.
type PortOptions struct {
	StateHome string
	Listen    string   // the address without port; "": loopback until one of its nodes listens beyond it
	Port      int      // 0: any
	AnyPort   bool     // take the previous port, or else Port or the next free one, and keep it
	Folders   []string // the paths of the folders that will share it, one of which may have had Port
	Log       *slog.Logger
}

// A Port is one port for all nodes of a process: see Options.Shared. Like the port of a node, it also leads to the
// user's nodes in other processes. A caller that names none of them is refused under the machine's key.
type Port struct {
	o        PortOptions
	dir      string // the machine's state directory
	router   router
	searcher discover.Searcher
	endpoint *sshconn.Endpoint
	owner    atomic.Pointer[Node] // the node whose own port this is, if any; it gets the callers that name no other

	mu   sync.Mutex // held while the address changes
	host string     // where it listens
}

var errNoFolder = errors.New("it names no running folder; if it runs an old resonate, upgrade that")

// OpenPort listens. The error may be a *ListenError. Call Run or Close afterwards.
func OpenPort(o PortOptions) (*Port, error) {
	store := machine.Store{StateHome: o.StateHome}
	id, err := store.Identity()
	if err != nil {
		return nil, err
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	p := &Port{o: o, dir: store.Dir(), host: cmp.Or(o.Listen, loopbackHost)}
	p.router.states = filepath.Dir(p.dir)
	nobody := func(sshconn.PublicKey) error { return errNoFolder }
	c := sshconn.Config{Identity: id, Trusted: nobody, Route: p.route, Devices: p.router.devices(o.StateHome), Log: o.Log}
	if p.endpoint, err = sshconn.Listen(nil, c); err != nil {
		return nil, err
	}
	if err := p.listen(); err != nil {
		return nil, errors.Join(&ListenError{err}, p.endpoint.Close())
	}
	if err := p.publish(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// listen opens the port, and remembers one that it has chosen.
func (p *Port) listen() error {
	if !p.o.AnyPort {
		return p.listenOn(p.host, p.o.Port)
	}
	r, err := loadReach(statefile.Reach, p.dir)
	if err != nil {
		return err
	}
	choice := portChoice{states: p.router.states, wanted: p.o.Port, last: r.port}
	choice.reserved = r.port == 0 && isDialledAt(p.o.StateHome, p.o.Port, p.o.Folders...)
	if err := choice.open(func(port int) error { return p.listenOn(p.host, port) }); err != nil || p.number() == r.port {
		return err
	}
	if taken := cmp.Or(r.port, p.o.Port); p.number() != taken {
		p.o.Log.Warn(fmt.Sprintf("port %d is in use: this machine uses port %d from now on, unless port is set", taken, p.number()))
	}
	return listenState{port: p.number()}.save(p.dir)
}

func (p *Port) listenOn(host string, port int) error {
	return p.endpoint.ListenOn([]string{net.JoinHostPort(host, strconv.Itoa(port))})
}

// widen listens on all addresses from now on, unless PortOptions.Listen is set.
func (p *Port) widen() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.host == p.o.Listen {
		return nil
	}
	if err := p.listenOn("", 0); err != nil {
		return err
	}
	p.host = ""
	return p.publish()
}

// publish lets the nodes in other processes know where the port listens.
func (p *Port) publish() error {
	var lines []string
	for _, a := range boundBy(p.endpoint) {
		lines = append(lines, a.String())
	}
	return publishLines(statefile.Listening, p.dir, lines)
}

// route is a sshconn.Router.
func (p *Port) route(ctx context.Context, c sshconn.Caller) sshconn.Destination {
	to := p.router.route(ctx, c)
	if owner := p.owner.Load(); to == (sshconn.Destination{}) && owner != nil {
		return owner.destination(c.Local)
	}
	return to
}

// Announce has the nodes of this process check their addresses now, and tell their members of a change.
func (p *Port) Announce() {
	for _, n := range p.router.nodes.Range {
		n.(*Node).wake()
	}
}

// Addr returns the address that the port listens on.
func (p *Port) Addr() net.Addr { return p.endpoint.Addr() }

func (p *Port) number() int { return portOf(p.endpoint) }

// Run serves the port until ctx is done, which is no error, and closes it.
func (p *Port) Run(ctx context.Context) error {
	mesh, err := sshconn.NewMesh(p.endpoint, nil, nil) // nobody is trusted, so there is no session to serve
	if err == nil {
		err = mesh.Run(ctx)
	}
	return errors.Join(err, p.Close())
}

// Close stops listening.
func (p *Port) Close() error {
	_ = publishLines(statefile.Listening, p.dir, nil) // a stale address only causes a failed dial
	return p.endpoint.Close()
}

// sharedPort returns where the user's Port listens, in this process or another.
func (n *Node) sharedPort() (bound []netip.AddrPort) {
	if p := n.o.Shared; p != nil {
		return boundBy(p.endpoint)
	}
	if n.carried {
		return nil
	}
	for _, line := range linesFor(statefile.Listening.Text(n.machines.store.Dir()), thisMachine()) {
		if a, err := netip.ParseAddrPort(line); err == nil {
			bound = append(bound, a)
		}
	}
	return bound
}
