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

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/network/devices"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// Devices is a node's control.Devices.
type Devices struct{ Node *Node }

func (d Devices) logins() []devices.Login { return devices.Of(d.Node.replica.State()) }

// List implements control.Devices.
func (d Devices) List(context.Context) (all []control.Device, _ error) {
	for _, l := range d.logins() {
		all = append(all, l.Describe())
	}
	return all, nil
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
func (d Devices) Add(_ context.Context, name, key string, readOnly bool) (control.NewDevice, error) {
	n := d.Node
	if err := d.refusal(); err != nil {
		return control.NewDevice{}, err
	}
	readOnly = readOnly || n.replica.IsGuest() || n.o.Folder.Mode == replica.Receive
	made, err := devices.Store{StateHome: n.o.Folder.StateHome}.Add(n.replica.State(), name, key, readOnly)
	if err != nil {
		return control.NewDevice{}, err
	}
	if err := n.listenPublicly("", members.Key{}); err != nil {
		return control.NewDevice{}, errors.Join(err, devices.Login{Name: name, State: n.replica.State()}.Remove())
	}
	addresses, _ := n.invitationAddresses()
	for _, a := range addresses {
		host, text, _ := net.SplitHostPort(a)
		if port, _ := strconv.Atoi(text); made.Port == 0 || made.Port == port {
			made.Hosts, made.Port = append(made.Hosts, host), port
		}
	}
	n.o.Folder.Log.Info("device added", "device", name, "read_only", readOnly)
	return made, nil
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
	if err == nil && !n.allows(local.Addr()) {
		err = fmt.Errorf("the device's folder does not listen on %s: see its setting listen", local.Addr())
	}
	if err = errors.Join(err, d.refusal()); err != nil {
		return nil, err
	}
	return func(stream io.ReadWriteCloser) {
		limited := &limitedStream{ReadWriteCloser: stream, limits: n.endpoint}
		limited.ctx, limited.cancel = context.WithCancel(ctx)
		login := replica.DeviceLogin{Name: name, Made: l.Made, ReadOnly: l.ReadOnly, State: l.Dir()}
		if err := n.replica.Devices.Serve(ctx, login, limited); err != nil && ctx.Err() == nil {
			n.o.Folder.Log.Info("the session of a device has failed", "device", name, "cause", err)
		}
	}, nil
}

// run finishes what the devices had begun when the node last stopped, and waits for the end of ctx.
func (d Devices) run(ctx context.Context) error {
	if devices.EverHad(d.Node.replica.State()) {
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

func (d deviceLogins) Any() bool { return len(d.List()) > 0 }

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
	if !d.Exists() {
		return nil, fmt.Errorf("device %s was removed", d.Name)
	}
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
