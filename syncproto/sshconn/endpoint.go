// Package sshconn provides streams between two nodes over mutually authenticated SSH.
//
// Each pair of nodes keeps one Session: two SSH connections, dialled by the same side. The control connection carries
// small messages; the blocks connection carries bulk, on any number of channels, so that bulk never delays a message.
// If the round trip is long, there are several connections for blocks. Over a command, one connection carries both. A
// Mesh keeps exactly one session with each peer: it listens, dials, redials, resolves simultaneous dials, and moves a
// session to a better way. An SSH client that is not a node gets nothing: no shell, no command, no forwarding.
// Only a device gets SFTP: see devices.go.
//
// On the wire (RFC 4250 to 4254, names in the form of RFC 4251 section 6): the dialler opens a channel
// "control@resonate" whose extra data is a random token and the instance of its process, 16 bytes each; on a second
// connection it sends the global request "blocks@resonate" with the token, whose answer carries the acceptor's
// instance; if the round trip is long, it repeats that on a few more connections. Over a command, it first asks for a
// session without a second connection (singleconn.go). Then either side opens
// "block@resonate" channels, and on the control connection "raft@resonate" and "locks@resonate"; it sends
// "keepalive@resonate" and, before it closes, "bye@resonate" with the reason.
//
// A stranger that was invited authenticates with its key and the secret of its invitation, under a user name of its
// own, and gets one channel, "join@resonate".
//
// Several nodes can share a port. The dialler names the node that it wants in its version line, and Config.Route finds
// it.
//
// route.go has that rule. The nodes of a process can also share a [Limit] of rates and dials.
package sshconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"
)

var (
	// ErrRefused is wrapped by errors for a peer that rejects this node.
	ErrRefused = errors.New("refused by the peer")
	// ErrForgotten is wrapped by errors of Config.Trusted for the key of a former member, which is never valid again.
	// The key's owner is notified, since pairing again would not help; the error of its dial wraps this too.
	ErrForgotten = errors.New("node was forgotten")
	// ErrNotServed is returned by Config.Trusted for the key of a member's machine, under which its port refuses a
	// connection that it has no node for. It wraps ErrUntrusted, but the peer counts as away.
	ErrNotServed error = notServed{}
	// errSelf means that the other end has this node's own key.
	errSelf = errors.New("the address leads to this node itself, or to another process with the same key")
)

type notServed struct{}

func (notServed) Error() string { return "its machine answers, but the folder is not running there" }
func (notServed) Unwrap() error { return ErrUntrusted }

const (
	defaultKeepalive     = 15 * time.Second
	softwareVersion      = "SSH-2.0-resonate"
	trustRefusal         = "its key is not trusted there"
	forgottenRefusal     = "it was forgotten there"
	acceptErrorPause     = 100 * time.Millisecond
	instanceSize         = 16
	maxBannerSize        = 500
	connectTimeout       = 4 * time.Second
	handshakeTimeout     = 10 * time.Second
	lineTimeout          = 2 * time.Second
	commandTimeout       = 30 * time.Second
	answerTime           = 5 * time.Second
	settledAfter         = 5 * time.Second
	maxLoopbackPause     = time.Second
	goodbyeTime          = 250 * time.Millisecond
	lossNoticeTime       = 100 * time.Millisecond
	networkKeepaliveNone = -1
)

// Config configures an Endpoint. Identity and Trusted must be set.
type Config struct {
	Identity  *Identity
	Trusted   func(ssh.PublicKey) error        // called concurrently, for each key offered
	MayDial   func(ssh.PublicKey) error        // a further check of a trusted key that has dialled; nil: none
	Joining   *Joining                         // nil: nobody can join
	List      func(context.Context, io.Writer) // writes the list of files for DialList; nil: there is none
	MayList   func(ssh.PublicKey) error        // a further check of a trusted key that asks for that list; nil: none
	Route     Router                           // finds the node for a connection that does not name this one; nil: there is no other
	Devices   Devices                          // nil: there are none
	Log       *slog.Logger                     // nil: discard
	Keepalive time.Duration                    // interval of keep-alives; 0 means 15 s

	// Members serves the stream of DialMembers for a trusted key. It may be nil.
	Members func(context.Context, ssh.PublicKey, Stream)

	// MaxSend and MaxRecv limit the total rate of all sessions, in bytes per second. The lowest limit is 16 KiB, and 0
	// means none. Bulk data is throttled; messages are not. SetRates changes them.
	MaxSend, MaxRecv int64
	Limit            *Limit // shared with other endpoints; nil: none
}

// timing holds the durations that tests shorten.
type timing struct {
	connect    time.Duration // for a TCP connection to one address
	handshake  time.Duration // for each step from TCP connection to session
	command    time.Duration // the same with Address.Dial, which may use agents and jump hosts
	settled    time.Duration // a session that lasted this long resets the backoff
	join       time.Duration // for the whole exchange with an invited stranger
	answer     time.Duration // for the reply to a probe
	netPoll    time.Duration // interval of the checks for network changes
	distantRTT time.Duration // round trip above which blocks use several connections
	redial     span
	refused    span
	direct     span // until a session first looks for a better way, and between further tries of a relayed one
	idle       span // how long it must then be idle before it moves, and how long that is awaited
}

// Endpoint is where a node listens, with its key. A Mesh runs on it.
type Endpoint struct {
	identity   *Identity
	trusted    func(ssh.PublicKey) error
	mayList    func(ssh.PublicKey) error
	mayDial    func(ssh.PublicKey) error
	log        *slog.Logger
	keepalive  time.Duration
	joining    *Joining
	list       func(context.Context, io.Writer)
	lists      atomic.Int32 // connections that ask for it
	members    func(context.Context, ssh.PublicKey, Stream)
	exchanges  atomic.Int32 // connections that it serves
	instance   instance     // identifies this process to peers
	route      Router
	devices    *deviceDoor // nil without Config.Devices
	lobby      acceptLimiter
	handshakes handshakeLimiter
	strays     handshakeLimiter // separate, so that the peers of stopped folders do not use up the limits of this node
	rates      rates
	dials      *sharedDials     // nil without Config.Limit
	remote     *remoteAddresses // shared through Config.Limit
	joins      chan struct{}    // semaphore for joining strangers
	notices    notices
	timing     timing

	readNetState func() netState

	moving sync.Mutex     // held while listeners are opened and closed
	loops  sync.WaitGroup // one for each listener, once a mesh runs
	closed chan struct{}

	mu        sync.Mutex
	listeners []*listener
	handle    func(net.Conn) // set by the running mesh
	isClosed  bool
}

// instance is a random ID of a process. It distinguishes a node that restarted from one that dials a second time.
type instance [instanceSize]byte

// Listen listens on the TCP addresses addrs (HOST:PORT). Port 0 picks one free port for all of them. [::] or an empty
// host means all addresses of the machine. Without addresses, connections arrive only through Mesh.Accept.
func Listen(addrs []string, c Config) (*Endpoint, error) {
	at, err := parseListenAddrs(addrs, "")
	if err != nil {
		return nil, err
	}
	listeners, err := bindAll(at)
	if err != nil {
		return nil, err
	}
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	c.Keepalive = cmp.Or(max(c.Keepalive, 0), defaultKeepalive)
	e := &Endpoint{
		identity: c.Identity, trusted: c.Trusted, mayDial: c.MayDial, joining: c.Joining, list: c.List, mayList: c.MayList,
		members: c.Members, log: c.Log, keepalive: c.Keepalive,
		listeners: listeners, readNetState: readNetState, remote: new(remoteAddresses),
		route: c.Route, devices: newDeviceDoor(c.Devices), lobby: acceptLimiter{places: make(chan struct{}, maxInLobby)},
		closed: make(chan struct{}),
		joins:  make(chan struct{}, maxJoins),
		timing: timing{
			connect:    connectTimeout,
			handshake:  handshakeTimeout,
			command:    commandTimeout,
			settled:    settledAfter,
			join:       joinTime,
			answer:     answerTime,
			netPoll:    netPollInterval,
			distantRTT: distantRTT,
			redial:     span{100 * time.Millisecond, 5 * time.Second},
			refused:    span{time.Second, 30 * time.Second},
			direct:     span{settledAfter, time.Minute},
			idle:       span{time.Second, time.Minute},
		},
	}
	e.SetRates(c.MaxSend, c.MaxRecv)
	e.rates.share(c.Limit)
	if c.Limit != nil {
		e.dials, e.remote = &c.Limit.dials, &c.Limit.remote
	}
	rand.Read(e.instance[:]) // documented never to fail
	return e, nil
}

// algorithms returns the allowed SSH algorithms; weak and unneeded ones are off. AES-128-GCM comes first, because with
// hardware support it is 2.5 times as fast as ChaCha20.
func algorithms() ssh.Config {
	return ssh.Config{
		KeyExchanges: []string{ssh.KeyExchangeMLKEM768X25519, ssh.KeyExchangeCurve25519},
		Ciphers:      []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305},
		MACs:         []string{ssh.HMACSHA256ETM, ssh.HMACSHA512ETM},
	}
}

// permit checks the other end's key, in either direction.
func (e *Endpoint) permit(key ssh.PublicKey) error {
	if key.Type() != ssh.KeyAlgoED25519 {
		return fmt.Errorf("%w: %s is of type %s, but node keys must be Ed25519", ErrUntrusted, ssh.FingerprintSHA256(key), key.Type())
	}
	if idOf(key) == e.identity.id {
		return errSelf
	}
	return e.trusted(key)
}
