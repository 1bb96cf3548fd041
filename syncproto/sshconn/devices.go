package sshconn

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// While the machine has a device, an SSH client that is no node gets a handshake of its own: another host key, older
// algorithms, passwords, and separate limits. All that it can then do is to start SFTP.

const (
	deviceLoginTime  = 2 * time.Minute // a person may have to confirm the host key
	deviceLoginTries = 6
	deviceHandshakes = 16 // at a time from one source

	maxDeviceSessions    = 32                    // of one device on one port
	maxDeviceConnections = 2 * maxDeviceSessions // so that the one too many can be told why
	removalCheck         = time.Second
)

// deviceKeepalive ends the connection of a phone that has vanished. Unlike a node, it sends no keep-alives of its own.
var deviceKeepalive = net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 3}

// Devices are the logins of plain SSH clients. The methods are called concurrently.
type Devices interface {
	// Any reports whether there is one. It must return soon.
	Any() bool
	HostKey() (ssh.Signer, error)
	// LogIn returns the device of a name if it has that key, or with a nil key that password, and otherwise nil.
	LogIn(name string, key PublicKey, password string) Device
}

// A Device is one of Devices.
type Device interface {
	// Exists reports whether it has not been removed.
	Exists() bool
	// Open prepares an SFTP session of a connection that has arrived at local, and releases that when ctx ends. serve
	// runs the session, and closes its stream.
	Open(ctx context.Context, local netip.AddrPort) (serve func(io.ReadWriteCloser), err error)
}

// LoadOrCreateDeviceKey is LoadOrCreateIdentity for the host key that devices see. Many apps lack Ed25519.
func LoadOrCreateDeviceKey(path string) (ssh.Signer, error) {
	generate := func() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }
	key, err := loadOrCreateKey(path, "ECDSA", "get a new one, which each device must accept", generate)
	if err != nil {
		return nil, err
	}
	return ssh.NewSignerFromKey(key)
}

// isPlainClient reports whether the first bytes of a connection are the version line of another program. A client that
// is silent may be a node on a slow network.
func isPlainClient(first []byte) bool {
	return bytes.HasPrefix(first, []byte("SSH-")) && bytes.Contains(first, []byte("\n")) && !bytes.HasPrefix(first, []byte(softwareVersion))
}

// A deviceDoor is the part of an endpoint that serves devices.
type deviceDoor struct {
	Devices
	handshakes handshakeLimiter
	loginTime  time.Duration

	mu   sync.Mutex
	used map[deviceUse]int
}

// A deviceUse is what is counted of a device: its connections, or its sessions.
type deviceUse struct {
	name     string
	sessions bool
}

// newDeviceDoor returns nil for nil.
func newDeviceDoor(d Devices) *deviceDoor {
	if d == nil {
		return nil
	}
	return &deviceDoor{
		Devices: d, handshakes: handshakeLimiter{ofOne: deviceHandshakes, failuresOnly: true}, loginTime: deviceLoginTime,
		used: make(map[deviceUse]int),
	}
}

// take counts one more use, and returns the function that ends it. It returns nil if there are most already.
func (d *deviceDoor) take(u deviceUse, most int) (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.used[u] >= most {
		return nil
	}
	d.used[u]++
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.used[u]--; d.used[u] == 0 {
			delete(d.used, u)
		}
	}
}

// deviceConn returns the pending connection of a plain client, from which first was read. It has no rate limit, since
// that depends on the folder, and survives a longer gap in the network than a node's.
func deviceConn(conn net.Conn, first []byte) *pendingConn {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(deviceKeepalive) // old systems lack some of the options
	}
	w := plainWire(conn, nil)
	w.reader.Reset(io.MultiReader(bytes.NewReader(first), conn))
	return &pendingConn{wire: w, source: sourceOf(conn.RemoteAddr()), device: true}
}

type deviceKey struct{} // in ssh.Permissions.ExtraData

var errNoDevice = errors.New("wrong name, password or key")

func (d *deviceDoor) serverConfig() (*ssh.ServerConfig, error) {
	logIn := func(meta ssh.ConnMetadata, key ssh.PublicKey, password []byte) (*ssh.Permissions, error) {
		device := d.LogIn(meta.User(), key, string(password))
		if device == nil {
			return nil, errNoDevice
		}
		return &ssh.Permissions{ExtraData: map[any]any{deviceKey{}: device}}, nil
	}
	c := &ssh.ServerConfig{
		Config:                  algorithms(),
		ServerVersion:           softwareVersion,
		MaxAuthTries:            deviceLoginTries,
		PublicKeyAuthAlgorithms: ssh.SupportedAlgorithms().PublicKeyAuths, // none with SHA-1
		PublicKeyCallback:       func(m ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) { return logIn(m, key, nil) },
		PasswordCallback:        func(m ssh.ConnMetadata, password []byte) (*ssh.Permissions, error) { return logIn(m, nil, password) },
	}
	c.KeyExchanges = append(c.KeyExchanges, ssh.KeyExchangeECDHP256, ssh.KeyExchangeDH14SHA256)
	c.Ciphers = append(c.Ciphers, ssh.CipherAES128CTR, ssh.CipherAES192CTR, ssh.CipherAES256CTR)
	c.MACs = append(c.MACs, ssh.HMACSHA256)
	key, err := d.HostKey()
	if err == nil {
		c.AddHostKey(key)
	}
	return c, err
}

// serveDevice does the handshake of a plain client, and serves it until it leaves, it is removed, or ctx ends.
func (e *Endpoint) serveDevice(ctx context.Context, g *pendingConn) {
	var all sync.WaitGroup
	defer all.Wait()
	defer g.evict() // ends ctx
	d, w := e.devices, g.wire
	context.AfterFunc(ctx, func() { w.Close() })
	w.SetDeadline(time.Now().Add(d.loginTime))
	var c *ssh.ServerConn
	var channels <-chan ssh.NewChannel
	var requests <-chan *ssh.Request
	config, err := d.serverConfig()
	if err == nil {
		c, channels, requests, err = ssh.NewServerConn(w, config)
	}
	if d.handshakes.leave(g); err != nil {
		if d.handshakes.failed(g, time.Now()); ctx.Err() == nil && e.notices.dueFor(w.RemoteAddr(), "device") {
			e.log.Info("an SSH client has not logged in as a device", "remote", w.RemoteAddr().String(), "err", err)
		}
		return
	}
	w.SetDeadline(time.Time{})
	s := &deviceSessions{e, c, c.Permissions.ExtraData[deviceKey{}].(Device)}
	all.Go(func() { ssh.DiscardRequests(requests) })
	if release := d.take(deviceUse{name: c.User()}, maxDeviceConnections); release != nil {
		defer release()
		e.log.Info("a device has logged in", "device", c.User(), "remote", w.RemoteAddr().String())
	} else {
		s.warn(fmt.Errorf("device %s has %d connections, which is the limit", c.User(), maxDeviceConnections))
		g.evict()
	}
	all.Go(func() {
		for timers.Sleep(ctx, removalCheck) == nil && s.device.Exists() {
		}
		g.evict()
	})
	for request := range channels {
		if run := s.accept(ctx, request); run != nil {
			all.Go(run)
		}
	}
}

// deviceSessions are those of one connection.
type deviceSessions struct {
	e      *Endpoint
	conn   *ssh.ServerConn
	device Device
}

func (s *deviceSessions) warn(err error) {
	if s.e.notices.due("device "+s.conn.User(), "", time.Now()) {
		s.e.log.Warn("refused a device", "device", s.conn.User(), "remote", s.conn.RemoteAddr().String(), "err", err)
	}
}

// accept answers the request for a channel. It returns the function that serves a session, or nil.
func (s *deviceSessions) accept(ctx context.Context, request ssh.NewChannel) (run func()) {
	if request.ChannelType() != "session" {
		request.Reject(ssh.Prohibited, "a device can only use SFTP")
		return nil
	}
	release := s.e.devices.take(deviceUse{s.conn.User(), true}, maxDeviceSessions)
	if release == nil {
		err := fmt.Errorf("device %s has %d sessions, which is the limit: close some", s.conn.User(), maxDeviceSessions)
		s.warn(err)
		request.Reject(ssh.ResourceShortage, err.Error())
		return nil
	}
	return func() {
		defer release()
		var serving sync.WaitGroup
		defer serving.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		serve, err := s.device.Open(ctx, addrPortOf(s.conn.LocalAddr()))
		if err != nil {
			s.warn(err)
			request.Reject(ssh.ConnectionFailed, err.Error())
			return
		}
		channel, requests, err := request.Accept()
		if err != nil {
			return
		}
		started, sftp := false, ssh.Marshal(struct{ Name string }{"sftp"})
		for r := range requests {
			starts := !started && r.Type == "subsystem" && bytes.Equal(r.Payload, sftp)
			if r.Reply(starts, nil); starts {
				started = true
				serving.Go(func() { serve(&sftpChannel{Channel: channel}) })
			}
		}
	}
}

// An sftpChannel reports an exit status before it closes, without which scp fails.
type sftpChannel struct {
	ssh.Channel
	exit sync.Once
}

func (c *sftpChannel) Close() error {
	c.exit.Do(func() { c.SendRequest("exit-status", false, ssh.Marshal(struct{ Status uint32 }{})) })
	return c.Channel.Close()
}
