package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/folder/samefile"
	"resonate/internal/network/devices"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// Devices is a node's control.Devices.
type Devices struct{ Node *Node }

func (d Devices) store() devices.Store { return devices.Store{StateHome: d.Node.o.Folder.StateHome} }

func (d Devices) logins() []devices.Login { return devices.Of(d.Node.replica.State()) }

// List implements control.Devices.
func (d Devices) List(context.Context) (all []control.Device, _ error) {
	for _, l := range d.logins() {
		l.ReadOnly = l.ReadOnly || d.onlyReceives()
		all = append(all, l.Describe())
	}
	return all, nil
}

// onlyReceives reports whether the node sends no changes, so that its devices can make none.
func (d Devices) onlyReceives() bool {
	return d.Node.replica.IsGuest() || d.Node.o.Folder.Mode == replica.Receive
}

// refusal returns why the node serves no device, or nil.
func (d Devices) refusal() error {
	switch o := d.Node.o; {
	case o.Folder.Witness:
		return errors.New("a witness has no files for a device: use a machine that has the folder")
	case o.Folder.Lazy:
		return errors.New("a folder with -lazy lacks files that a device would ask for: use a machine that stores all of them")
	case o.Passive || o.Folder.OnePass:
		return fmt.Errorf("the folder runs only for resonate sync or an SSH login: %w", control.ErrNoDaemon)
	}
	return nil
}

// Add implements control.Devices.
func (d Devices) Add(ctx context.Context, q control.DeviceRequest) (_ control.NewDevice, err error) {
	n, name := d.Node, q.Name
	if err := d.refusal(); err != nil {
		return control.NewDevice{}, err
	}
	if q.TTL < 0 || !utf8.ValidString(q.Dir) {
		return control.NewDevice{}, fmt.Errorf("want a time above 0, and a directory whose name is UTF-8: %w", control.ErrBadArgument)
	}
	var part samefile.Directory
	if q.Dir != "" {
		if part, err = n.replica.Devices.Identify(ctx, q.Dir); err != nil {
			return control.NewDevice{}, fmt.Errorf("give a device the directory %q: %w", q.Dir, err)
		}
	}
	q.ReadOnly = q.ReadOnly || d.onlyReceives() // for good: a later mode must not grant what the user has not seen
	made, err := d.store().Add(n.replica.State(), q, part)
	if err != nil {
		return control.NewDevice{}, err
	}
	if l, err := devices.Find(d.logins(), name); err == nil {
		d.watch(l)
	}
	if err := n.listenPublicly("", members.Key{}); err != nil {
		return control.NewDevice{}, errors.Join(err, devices.Login{Name: name, State: n.replica.State()}.Remove())
	}
	made.Public = fromOutside(n)
	addresses, _ := n.invitationAddresses()
	for _, a := range addresses {
		host, text, _ := net.SplitHostPort(a)
		if port, _ := strconv.Atoi(text); made.Port == 0 || made.Port == port {
			made.Hosts, made.Port = append(made.Hosts, host), port
		}
	}
	n.o.Folder.Log.Info("device added", "device", name, "read_only", q.ReadOnly, "dir", q.Dir, "ttl", q.TTL)
	return made, nil
}

// watch ends a login when it loses its directory, so that it stays ended whatever has that name later.
func (d Devices) watch(l devices.Login) {
	if l.Part.Path == "" || l.HasEnded() {
		return
	}
	go func() {
		if d.Node.replica.Devices.AwaitGone(l.Part) != nil {
			return
		}
		log := d.Node.o.Folder.Log.With("device", l.Name, "dir", l.Part.Path)
		if ended, err := d.store().End(l); err != nil {
			log.Warn("cannot end the login of a device whose directory is gone: run resonate devices remove", "cause", err)
		} else if ended {
			log.Warn("the login of a device has ended, because its directory was renamed or removed: add the device again")
		}
	}()
}

// Remove implements control.Devices.
func (d Devices) Remove(_ context.Context, name string) error {
	l, err := devices.Find(d.logins(), name)
	if err != nil {
		return err
	}
	return l.Remove()
}

// Take implements control.Devices.
func (d Devices) Take(name string, local netip.AddrPort) (func(net.Conn), error) {
	serve, err := d.open(context.Background(), name, local) // the session ends with the replica
	return func(conn net.Conn) { serve(conn) }, err
}

// open is sshconn.Device.Open.
func (d Devices) open(ctx context.Context, name string, local netip.AddrPort) (func(io.ReadWriteCloser), error) {
	n := d.Node
	l, err := devices.Find(d.logins(), name)
	if err == nil && l.HasEnded() {
		err = fmt.Errorf("the login of device %s has ended", name)
	}
	if err == nil && !n.allows(local.Addr()) {
		err = fmt.Errorf("the device's folder does not listen on %s: see its setting listen", local.Addr())
	}
	if err = errors.Join(err, d.refusal()); err != nil {
		return nil, err
	}
	return func(stream io.ReadWriteCloser) {
		limited := &limitedStream{ReadWriteCloser: stream, limits: n.endpoint}
		limited.ctx, limited.cancel = context.WithCancel(ctx)
		login := replica.DeviceLogin{Name: name, Made: l.Made, ReadOnly: l.ReadOnly, Dir: l.Part, State: l.Dir()}
		if err := n.replica.Devices.Serve(ctx, login, limited); err != nil && ctx.Err() == nil {
			n.o.Folder.Log.Info("the session of a device has failed", "device", name, "cause", err)
		}
	}, nil
}

// run finishes what the devices had begun when the node last stopped, and waits for the end of ctx.
func (d Devices) run(ctx context.Context) error {
	if devices.EverHad(d.Node.replica.State()) {
		for _, l := range d.logins() {
			d.watch(l)
		}
		_ = d.Node.replica.Devices.Recover(ctx) // fails only if the node is stopping
	}
	<-ctx.Done()
	return nil
}

// A limitedStream is subject to the bandwidth limits of a folder.
type limitedStream struct {
	io.ReadWriteCloser
	limits *sshconn.Endpoint
	ctx    context.Context
	cancel func()
}

func (s *limitedStream) Read(p []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(p)
	if err != nil {
		return n, err
	}
	return n, s.limits.WaitReceive(s.ctx, n)
}

func (s *limitedStream) Write(p []byte) (int, error) {
	if err := s.limits.WaitSend(s.ctx, len(p)); err != nil {
		return 0, err
	}
	return s.ReadWriteCloser.Write(p)
}

func (s *limitedStream) Close() error {
	s.cancel()
	return s.ReadWriteCloser.Close()
}

// deviceLogins is the sshconn.Devices of a port. Like the router, it leads to each folder of the user.
type deviceLogins struct {
	devices.Store
	router *router
}

func (r *router) devices(stateHome string) deviceLogins {
	return deviceLogins{devices.Store{StateHome: stateHome}, r}
}

func (d deviceLogins) Any() bool { return len(d.Valid()) > 0 }

func (d deviceLogins) LogIn(name string, key sshconn.PublicKey, password string) sshconn.Device {
	if l, ok := d.Store.LogIn(name, key, password); ok {
		return routedDevice{l, d.router}
	}
	return nil
}

// A routedDevice is served by the node of its folder, in this process or another.
type routedDevice struct {
	devices.Login
	router *router
}

func (d routedDevice) Open(ctx context.Context, local netip.AddrPort) (func(io.ReadWriteCloser), error) {
	serve, err := d.open(ctx, local)
	if !d.Exists() { // the node has found it by name, which a device with other rights may have taken
		return nil, fmt.Errorf("device %s was removed, or its login has ended", d.Name)
	}
	return serve, err
}

func (d routedDevice) open(ctx context.Context, local netip.AddrPort) (func(io.ReadWriteCloser), error) {
	id, _ := merkle.ParseNodeID(filepath.Base(d.State)) // else no node has it
	if n, ok := d.router.nodes.Load(sshconn.Tag(id[:])); ok {
		return Devices{n.(*Node)}.open(ctx, d.Name, local)
	}
	socket := neighbourSocket(d.State)
	if socket == "" {
		return nil, errors.New("the device's folder is not running: start it with resonate start")
	}
	call, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	conn, err := control.ConnectDevice(call, socket, d.Name, local)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return func(stream io.ReadWriteCloser) { sshconn.Splice(ctx, stream, conn) }, nil
}
