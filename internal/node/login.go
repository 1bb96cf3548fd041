package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/network/sshlogin"
	"resonate/syncproto/sshconn"
)

// A peer at ssh://[USER@]HOST[:PORT]/PATH is reached with the ssh program and the user's configuration, and one at
// exec:PATH with a command of the user's. Either runs `resonate serve` there, and a connection is a stream of that
// login: see package sshlogin. First each side sends its node's key (loginhello.go). The first login replaces an
// invitation; afterwards only a member, or a node that the user accepts, may answer at that address.

// IsLogin reports whether an address is reached by a login.
func IsLogin(addr string) bool { return sshlogin.IsAddress(addr) }

// Scripts for sh on the other machine: see sshlogin.Address.Script.
const (
	// remoteServe runs "resonate serve" with the flags that follow it. The echo ends a line that a login script has
	// begun.
	remoteServe = `command -v resonate >/dev/null || { echo "resonate is not found there: install it, or link to it in ~/.local/bin" >&2; exit 127; }; ` +
		`echo; exec resonate serve `
	// remoteProgram prints which program that is, so that a refusal can name the one to upgrade.
	remoteProgram = `p=$(command -v resonate) && echo && echo "` + programWord + `$p"; `
	programWord   = "resonate-program "
)

// nodeRequest returns the request for a connection to the node at an address.
func nodeRequest(addr string) sshlogin.Request {
	return sshlogin.Request{Address: addr, Kind: sshlogin.Node, Script: remoteProgram + remoteServe + `-stdio -dir "$1"`}
}

// greetingTime bounds the exchange of keys, the login included.
const greetingTime = 30 * time.Second

var errSilentLogin = fmt.Errorf("no answer from the other side for %v", greetingTime)

// logIn connects to the node at the address of a login. own has what this node asks of it.
func (n *Node) logIn(ctx context.Context, addr string, own control.Login) (net.Conn, error) {
	opening, cancel := context.WithTimeoutCause(ctx, greetingTime, errSilentLogin)
	defer cancel()
	conn, err := sshlogin.Open(opening, nodeRequest(addr))
	if err != nil {
		return nil, err
	}
	if conn, err = n.introduce(ctx, conn, namedAddr{"ssh", addr}, own, sshconn.EarlyVersion); err != nil {
		return nil, err
	}
	return sshconn.AfterEarlyVersion(conn), nil
}

// dialLocal connects to the node of a folder on this machine.
func (n *Node) dialLocal(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.local.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return n.introduce(ctx, conn, namedAddr{"file", addr}, control.Login{}, "")
}

// introduce exchanges keys with "resonate serve", and meets its node. On error it closes conn.
func (n *Node) introduce(ctx context.Context, conn net.Conn, addr namedAddr, own control.Login, next string) (net.Conn, error) {
	g, err := n.greet(ctx, conn, own, next)
	if err == nil && g.Established {
		err = n.replica.YieldTo(ctx, g.key.ID())
	}
	if err == nil {
		n.programs.Store(addr.name, g.program)
		err = n.meet(ctx, addr.name, g.key)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &greetedConn{conn, g.rest, addr}, nil
}

// loginPrograms has the path of the program that the last login at each address has run.
type loginPrograms struct{ sync.Map }

// at returns the path for an address, or "".
func (p *loginPrograms) at(addr string) string {
	stored, _ := p.Load(addr)
	program, _ := stored.(string)
	return program
}

// greet completes own, and exchanges the greetings.
func (n *Node) greet(ctx context.Context, conn io.ReadWriteCloser, own control.Login, next string) (peerGreeting, error) {
	st, err := n.replica.BriefStatus(ctx)
	if err != nil {
		return peerGreeting{}, err
	}
	own.Key, own.Established = n.replica.Identity().AuthorizedKey(), isEstablished(st, len(n.replica.Members().List()))
	return greet(ctx, conn, own, next)
}

// Logins is a node's API for logins.
type Logins struct{ *Node }

// DialNow implements control.Logins.
func (l Logins) DialNow() { l.resumed() }

// Meet implements control.Logins.
func (l Logins) Meet(ctx context.Context, other control.Login) error {
	list, err := sshconn.ParseAuthorizedKeys([]byte(other.Key))
	if err == nil && (other.Established || other.Disposable) {
		err = l.replica.YieldTo(ctx, keyOf(list[0].Key).ID())
	}
	if err == nil && other.Disposable {
		err = l.disposables.become(ctx, other.Patterns)
	}
	return err
}

// meet admits the first node that answers at an address, and from then on refuses any other that is not a member. At a
// disposable address, that replaces the earlier one instead. It remembers the address for later starts, in place of an
// earlier one of the same node.
func (n *Node) meet(ctx context.Context, addr string, key members.Key) error {
	id := key.ID().String()
	n.mu.Lock()
	before, remembered := n.reach.met[addr], slices.Contains(n.reach.logins, addr)
	n.mu.Unlock()
	member := n.replica.Members().Is(key)
	replaces := !member && before != id && before != ""
	switch {
	case member && before == id && remembered:
		return nil
	case replaces && !sshlogin.IsDisposable(ctx, addr):
		return n.errReplaced(addr, id, before)
	}
	if err := n.admit(ctx, key, ""); err != nil {
		return err
	}
	err := n.remember(func(r *listenState) {
		r.met[addr] = id
		if slices.Contains(n.peers, addr) || slices.Contains(r.logins, addr) { // else a reload has just removed it
			r.logins = append(slices.DeleteFunc(r.logins, func(old string) bool { return r.met[old] == id }), addr)
		}
	})
	if err != nil || !replaces {
		return err
	}
	// This comes last, because the address of a forgotten node is no longer dialled.
	if err := n.retire(ctx, []string{before}); err != nil {
		return fmt.Errorf("forget the previous node at this address: %w", err)
	}
	return nil
}

// greetedConn is a connection with buffered data that followed the greeting.
type greetedConn struct {
	net.Conn
	rest   *bufio.Reader
	remote net.Addr // for a login, the address that the user gave, not ssh's command line
}

func (c *greetedConn) Read(p []byte) (int, error) { return c.rest.Read(p) }
func (c *greetedConn) RemoteAddr() net.Addr       { return c.remote }

// A namedAddr describes a connection that has no network address.
type namedAddr struct{ network, name string }

func (a namedAddr) Network() string { return a.network }
func (a namedAddr) String() string  { return a.name }

// ServeStdio serves the connection of an ssh login on in and out, until it closes. It admits the peer as a member,
// since anyone who can log in as this user controls the folder anyway.
func (n *Node) ServeStdio(ctx context.Context, in, out *os.File) error {
	return n.ServeLogin(ctx, stdioConn{in, out})
}

// ServeLogin is ServeStdio for one of the connections that share a login.
func (n *Node) ServeLogin(ctx context.Context, stream net.Conn) error {
	conn := &watchedConn{Conn: stream, closed: make(chan struct{})}
	g, err := n.greet(ctx, conn, control.Login{}, "")
	if err == nil {
		err = Logins{n}.Meet(ctx, g.Login)
	}
	if err != nil {
		return err
	}
	if err := n.admit(ctx, g.key, ""); err != nil {
		return err
	}
	if err := n.mesh.Load().Accept(&greetedConn{conn, g.rest, stdioAddr}); err != nil {
		return err
	}
	select {
	case <-conn.closed:
	case <-ctx.Done():
	}
	return nil
}

// ProxyStdio is ServeStdio for a folder with a running daemon. It passes the key and the connection to that daemon.
// st is the daemon's status. Without Listen, the connection uses its control socket.
func ProxyStdio(ctx context.Context, daemon *control.Client, st control.Status, in io.Reader, out io.Writer) error {
	list, err := control.ListMembers(ctx, daemon)
	if err != nil {
		return err
	}
	if len(list) == 0 || !list[0].Self {
		return errors.New("the daemon did not report its key")
	}
	if _, err := io.WriteString(out, greeting(control.Login{Key: list[0].Key, Established: isEstablished(st, len(list))})); err != nil {
		return err
	}
	g, err := readGreeting(in)
	if err == nil {
		err = control.Meet(ctx, daemon, g.Login)
	}
	if err != nil {
		return err
	}
	if _, err := control.Trust(ctx, daemon, g.Key); err != nil {
		return err
	}
	conn, err := dialDaemon(ctx, daemon, st.Listen)
	if err != nil {
		return fmt.Errorf("reach the daemon: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	go func() { // ends with the process: standard input cannot be closed during a read
		_ = passOn(conn, g.rest)
		if half, ok := conn.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}
	}()
	return passOn(out, conn)
}

// passOn is io.Copy with a buffer for many packets. It hides the methods by which that would use a small one.
func passOn(to io.Writer, from io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 512<<10))
	return err
}

func dialDaemon(ctx context.Context, daemon *control.Client, listen string) (net.Conn, error) {
	if listen == "" {
		return daemon.Connect(ctx, control.Connection{Remote: netip.MustParseAddrPort(loopbackHost + ":0")})
	}
	return new(net.Dialer).DialContext(ctx, "tcp", listen)
}

// A watchedConn tells when it was closed.
type watchedConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

func (c *watchedConn) Close() (err error) {
	c.once.Do(func() {
		err = c.Conn.Close()
		close(c.closed)
	})
	return err
}

func (c *watchedConn) LocalAddr() net.Addr { return stdioAddr }

// stdioConn is a connection over two files.
type stdioConn struct{ in, out *os.File }

func (c stdioConn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c stdioConn) Write(p []byte) (int, error) { return c.out.Write(p) }
func (c stdioConn) Close() error                { return errors.Join(c.in.Close(), c.out.Close()) }

func (c stdioConn) LocalAddr() net.Addr  { return stdioAddr }
func (c stdioConn) RemoteAddr() net.Addr { return stdioAddr }

func (c stdioConn) SetDeadline(t time.Time) error {
	return errors.Join(c.in.SetReadDeadline(t), c.out.SetWriteDeadline(t))
}
func (c stdioConn) SetReadDeadline(t time.Time) error  { return c.in.SetReadDeadline(t) }
func (c stdioConn) SetWriteDeadline(t time.Time) error { return c.out.SetWriteDeadline(t) }

var stdioAddr = namedAddr{"stdio", "standard input"}
