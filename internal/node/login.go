package node

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
	"resonate/internal/network/sshlogin"
	"resonate/syncproto/sshconn"
)

// A peer at ssh://[USER@]HOST[:PORT]/PATH is reached with the ssh program and the user's configuration. It runs
// `resonate serve` there, and a connection is a stream of that login: see package sshlogin. First each side sends its
// node's key in one line. The first login replaces an invitation; afterwards only a member, or a node that the user
// accepts, may answer at that address.

// loginScheme is the prefix of such an address.
const loginScheme = "ssh://"

// IsLogin reports whether an address is reached through ssh(1).
func IsLogin(addr string) bool { return strings.HasPrefix(addr, loginScheme) }

// A login is a parsed ssh:// address.
type login struct{ user, host, port, path string }

var errEndsPath = errors.New("# and ? end the path of a URL; in a name, write them as %23 and %3F")

// parseLogin parses an ssh:// address. A path that starts with /~/ is in the remote home directory.
func parseLogin(addr string) (l login, err error) {
	u, err := url.Parse(addr)
	if err != nil {
		return l, fmt.Errorf("peer address %q: %w", addr, errors.Unwrap(err))
	}
	l = login{user: u.User.Username(), host: u.Hostname(), port: u.Port(), path: u.Path}
	_, password := u.User.Password()
	switch {
	case l.host == "" || strings.HasPrefix(l.host, "-") || strings.HasPrefix(l.user, "-"):
		err = errors.New("no host")
	case password:
		err = errors.New("a password is not supported: use an SSH key or agent")
	case strings.ContainsAny(addr, "#?"):
		err = errEndsPath
	case strings.ContainsRune(l.path, 0):
		err = errors.New("the path has a NUL")
	case strings.Trim(l.path, "/") == "" || l.path == "/~" || l.path == "/~/":
		err = errors.New("no path")
	case strings.HasPrefix(l.path, "/~//"):
		err = errors.New("a path that starts with ~// may be in the home directory or absolute")
	case strings.HasPrefix(l.path, "/~") && !strings.HasPrefix(l.path, "/~/"):
		err = errors.New("~NAME may be a user's home directory or a name; give the absolute path")
	}
	if err != nil {
		return l, fmt.Errorf("peer address %q: %w: want ssh://USER@HOST/PATH, such as ssh://me@example.net/~/shared", addr, err)
	}
	if home, ok := strings.CutPrefix(l.path, "/~/"); ok {
		l.path = home
	}
	return l, nil
}

// CheckLogin validates an ssh:// address.
func CheckLogin(addr string) error {
	_, err := parseLogin(addr)
	return err
}

// Scripts for sh on the other machine, where $1 is the folder. Each is one line without a single quote, so that every
// login shell passes it on unchanged.
const (
	// remotePath extends the PATH of a login, which is often short.
	remotePath = `PATH="$PATH:$HOME/.local/bin:$HOME/go/bin:$HOME/bin:/usr/local/bin:/usr/local/go/bin:/opt/homebrew/bin:/opt/local/bin"; `
	// remoteServe runs "resonate serve" with the flags that follow it. The echo ends a line that a login script has
	// begun.
	remoteServe = `command -v resonate >/dev/null || { echo "resonate is not found there: install it, or link to it in ~/.local/bin" >&2; exit 127; }; ` +
		`echo; exec resonate serve `
	// remoteProgram prints which program that is, so that a refusal can name the one to upgrade.
	remoteProgram = `p=$(command -v resonate) && echo && echo "` + programWord + `$p"; `
	programWord   = "resonate-program "
)

// nodeRequest returns the request for a connection to the node there. addr is the address of l.
func (l login) nodeRequest(addr string) sshlogin.Request {
	return sshlogin.Request{Address: addr, Kind: sshlogin.Node, Script: remoteProgram + remoteServe + `-stdio -dir "$1"`, Command: l.script}
}

func (l login) target() sshlogin.Target {
	return sshlogin.Target{User: l.user, Host: l.host, Port: l.port}
}

// script returns the command line that runs a script there.
func (l login) script(script string) []string {
	// Inside single quotes, csh still expands "!", and fish a backslash.
	quoted := "'" + strings.NewReplacer(`'`, `'\''`, `!`, `'\!'`, `\`, `'\\'`).Replace(l.path) + "'"
	return l.target().Command("exec sh -c '" + remotePath + script + "' sh " + quoted)
}

// greetingTime bounds the exchange of keys, the login included.
const greetingTime = 30 * time.Second

var errSilentLogin = fmt.Errorf("no answer from the other side for %v", greetingTime)

// dialLogin connects to the node at an address through ssh(1).
func (n *Node) dialLogin(ctx context.Context, addr string) (net.Conn, error) {
	l, err := parseLogin(addr)
	if err != nil {
		return nil, err
	}
	opening, cancel := context.WithTimeoutCause(ctx, greetingTime, errSilentLogin)
	defer cancel()
	conn, err := sshlogin.Open(opening, l.nodeRequest(addr))
	if err == nil {
		conn, err = n.introduce(ctx, conn, namedAddr{"ssh", addr})
	}
	if err != nil {
		return nil, l.explain(err)
	}
	return conn, nil
}

// dialLocal connects to the node of a folder on this machine.
func (n *Node) dialLocal(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.local.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return n.introduce(ctx, conn, namedAddr{"file", addr})
}

// introduce exchanges keys with "resonate serve", and meets its node. On error it closes conn.
func (n *Node) introduce(ctx context.Context, conn net.Conn, addr namedAddr) (net.Conn, error) {
	g, err := n.greet(ctx, conn)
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

// explain adds a remedy if ssh has failed for lack of an answer from the user, whom it cannot ask.
func (l login) explain(err error) error { return l.target().Explain(err) }

// A peerGreeting is what the other side of a login sends first.
type peerGreeting struct {
	key     members.Key
	program string        // the path of resonate there; "" if the login did not print it
	rest    *bufio.Reader // has any data that was read beyond the greeting
}

// greet exchanges node keys.
func (n *Node) greet(ctx context.Context, conn io.ReadWriteCloser) (peerGreeting, error) {
	ctx, cancel := context.WithTimeout(ctx, greetingTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, greeting(n.replica.Identity().AuthorizedKey())); err != nil {
		return peerGreeting{}, err
	}
	return readGreeting(conn)
}

// greetingWord starts the line with the key.
const greetingWord = "resonate-stdio-1 "

func greeting(authorizedKey string) string { return greetingWord + authorizedKey + "\n" }

const (
	maxGreeting    = 1024     // bounds that line, in bytes
	maxLoginOutput = 64 << 10 // bounds what login scripts may print before it
)

// findGreeting skips the output of login scripts, and returns the rest of the greeting's line, and the path
// that remoteProgram has printed.
func findGreeting(r *bufio.Reader) (text, program string, _ error) {
	var first string // the first line that is not blank
	for skipped := 0; skipped < maxLoginOutput; {
		line, err := r.ReadSlice('\n')
		if text, ok := strings.CutPrefix(string(line), greetingWord); ok && err == nil {
			return text, program, nil
		}
		if path, ok := strings.CutPrefix(string(line), programWord); ok {
			program = strings.TrimSpace(path)
		} else {
			first = cmp.Or(first, strings.TrimSpace(string(line)))
		}
		switch {
		case err == nil || errors.Is(err, bufio.ErrBufferFull):
			skipped += len(line)
		case first == "":
			return "", "", fmt.Errorf("no answer from the other side: %w", err)
		default:
			return "", "", fmt.Errorf("no answer from the other side, whose login printed %.60q: %w", first, err)
		}
	}
	return "", "", fmt.Errorf("the remote command is not resonate serve -stdio: its output starts with %.60q", first)
}

func readGreeting(r io.Reader) (peerGreeting, error) {
	rest := bufio.NewReaderSize(r, maxGreeting)
	text, program, err := findGreeting(rest)
	if err != nil {
		return peerGreeting{}, err
	}
	list, err := sshconn.ParseAuthorizedKeys([]byte(text))
	if err != nil {
		return peerGreeting{}, err
	}
	return peerGreeting{keyOf(list[0].Key), program, rest}, nil
}

// meet admits the first node that answers at an address, and from then on refuses any other that is not a member. It
// remembers the address for later starts, in place of an earlier one of the same node.
func (n *Node) meet(ctx context.Context, addr string, key members.Key) error {
	id := key.ID().String()
	n.mu.Lock()
	before, remembered := n.reach.met[addr], slices.Contains(n.reach.logins, addr)
	n.mu.Unlock()
	switch member := n.replica.Members().Is(key); {
	case member && before == id && remembered:
		return nil
	case !member && before != id && before != "":
		return n.errReplaced(addr, id, before)
	}
	if err := n.admit(ctx, key, ""); err != nil {
		return err
	}
	return n.remember(func(r *reach) {
		r.met[addr] = id
		if slices.Contains(n.peers, addr) || slices.Contains(r.logins, addr) { // else a reload has just removed it
			r.logins = append(slices.DeleteFunc(r.logins, func(old string) bool { return r.met[old] == id }), addr)
		}
	})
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
	g, err := n.greet(ctx, conn)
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
// listen is the daemon's own port, or "" to use its control socket.
func ProxyStdio(ctx context.Context, daemon *control.Client, listen string, in io.Reader, out io.Writer) error {
	list, err := daemon.Members(ctx)
	if err != nil {
		return err
	}
	if len(list) == 0 || !list[0].Self {
		return errors.New("the daemon did not report its key")
	}
	if _, err := io.WriteString(out, greeting(list[0].Key)); err != nil {
		return err
	}
	g, err := readGreeting(in)
	if err != nil {
		return err
	}
	if _, err := daemon.Trust(ctx, sshconn.AuthorizedKey(g.key)); err != nil {
		return err
	}
	conn, err := dialDaemon(ctx, daemon, listen)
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
