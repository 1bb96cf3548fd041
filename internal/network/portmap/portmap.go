// Package portmap keeps the public address of this machine: one that the user has forwarded by hand, or a port that
// the router opens on request, by NAT-PMP, PCP or UPnP.
//
// A port is requested only from the default gateway, and only if that is the router that Allow has recorded. A router
// is not trusted: its answers are bounded, lead to no other host, and appear in messages only as numbers.
//
// The host calls Run, which stores the result in the machine's state directory. All folders Read it there.
package portmap

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/timers"
)

// Command turns the mapping on, at the router of the network in which it is run.
const Command = "resonate config set -machine public=auto"

const (
	leaseTime = time.Hour
	// checkInterval is how often the router is asked. Only that reveals its restart or its new address under each
	// protocol, and the machines outside cannot report either.
	checkInterval = 16 * time.Second
	checkTime     = 10 * time.Second // for all protocols together
)

// A Setting is the user's choice. The zero value means that the machine has no public address.
type Setting struct {
	Auto    bool   // ask the router
	Name    string // with Auto: a DNS name that follows the router's address, or ""
	Address string // without Auto: the HOST:PORT that was forwarded by hand
}

// A Status is the outcome of a Setting.
type Status struct {
	Addresses []string `json:"addresses,omitempty"` // HOST:PORT; while the router is silent, the last ones
	Error     string   `json:"error,omitempty"`     // why no port is open, with the remedy
}

// A mapping is a request to a router. It is stored, so that a restart keeps the outer port, and can close it.
type mapping struct {
	Router   string `json:"router"`
	Inner    uint16 `json:"inner"`
	Outer    uint16 `json:"outer"`
	Nonce    string `json:"nonce"`              // PCP lets only those change a mapping who know it
	Protocol string `json:"protocol,omitempty"` // that has opened the port; "" if it is closed
}

// state is the content of statefile.Public.
type state struct {
	Status
	Mapping mapping `json:"mapping,omitzero"`
}

func load(dir string) (s state) {
	if statefile.Public.LoadJSON(dir, &s) != nil {
		return state{} // Run replaces a damaged file
	}
	return s
}

// Read returns what Run has last stored in the machine's state directory.
func Read(dir string) Status { return load(dir).Status }

// A protocol is one way to ask a router.
type protocol struct {
	name  string
	open  func(context.Context, router, mapping) (netip.AddrPort, error) // also renews
	close func(context.Context, router, mapping) error
}

// Options say what Run keeps open.
type Options struct {
	Setting
	Dir    string     // the machine's state directory
	Router string     // the result of Allowed
	Port   uint16     // of the host
	Listen netip.Addr // the only address of that port; zero: all
	Log    *slog.Logger
}

// A portMapper is one call of Run.
type portMapper struct {
	Options
	find      func(context.Context) (router, error)
	protocols []protocol
	moved     func()

	state
	saved state
}

func newPortMapper(o Options, moved func()) *portMapper {
	// PCP comes after NAT-PMP, because it has to open a port to learn that the router's address is of no use.
	protocols := []protocol{{"NAT-PMP", openPMP, closePMP}, {"PCP", openPCP, closePCP}, new(upnp).protocol()}
	return &portMapper{Options: o, find: findRouter, protocols: protocols, moved: moved}
}

// Run keeps the public address until ctx is done, and then closes the port in the router. It calls ready when it has
// stored the first result, and moved whenever it has stored other addresses.
func Run(ctx context.Context, o Options, ready, moved func()) {
	newPortMapper(o, moved).run(ctx, ready)
}

// IsOpen reports whether the router has opened a port that has not been closed since.
func IsOpen(dir string) bool { return load(dir).Mapping.Protocol != "" }

// Close tries to close the port that a killed Run has left open. No Run may be using dir.
func Close(ctx context.Context, dir string) {
	k := newPortMapper(Options{Dir: dir, Log: slog.New(slog.DiscardHandler)}, func() {})
	k.state = load(dir)
	k.finish(ctx, k.release)
}

func (k *portMapper) run(ctx context.Context, ready func()) {
	k.state = load(k.Dir)
	k.saved = k.state
	if m := k.Mapping; !k.Auto || m.Router != k.Router || m.Inner != k.Port {
		k.finish(ctx, k.release) // the last run may have been killed
		k.state = state{}
	}
	if !k.Auto {
		k.Addresses = strings.Fields(k.Address)
		k.save()
		ready()
		return
	}
	if k.Mapping.Outer == 0 || len(k.Mapping.Nonce) != nonceSize {
		k.Mapping = mapping{Router: k.Router, Inner: k.Port, Outer: k.Port, Nonce: rand.Text()[:nonceSize]}
	}
	k.finish(ctx, k.check)
	ready()
	for timers.Sleep(ctx, timers.UntilTick(checkInterval)) == nil {
		k.finish(ctx, k.check)
	}
	k.finish(ctx, k.release)
}

// finish runs a step to its end even if ctx is done, because a request that is abandoned could leave a port open.
func (k *portMapper) finish(ctx context.Context, step func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTime)
	defer cancel()
	step(ctx)
	k.save()
}

func (k *portMapper) save() {
	moved := !slices.Equal(k.Addresses, k.saved.Addresses)
	if !moved && k.Error == k.saved.Error && k.Mapping == k.saved.Mapping {
		return
	}
	if k.Error != "" && k.Error != k.saved.Error {
		k.Log.Warn("no port is open in the router", "cause", k.Error)
	} else if k.Error == "" && len(k.Addresses) > 0 && (moved || k.saved.Error != "") {
		k.Log.Info("The public address is " + strings.Join(k.Addresses, " or "))
	}
	if err := statefile.Public.WriteJSON(k.Dir, k.state); err != nil {
		k.Log.Warn("cannot store the public address, so the folders do not announce it", "cause", err)
		return
	}
	if k.saved = k.state; moved {
		k.moved()
	}
}

const onlyRelay = "only a relay, a VPN or a store helps (see: resonate help relay)"

var (
	errNotAllowed = errors.New("the router of this network may not open a port; if it is yours, run here: " + Command)
	errBehindNAT  = errors.New("the router has no public IPv4 address; unless it is offline, it is behind another " +
		"NAT, such as the provider's, and " + onlyRelay)
)

// check opens or renews the port. A router that is merely silent may still forward, so the addresses then stay.
func (k *portMapper) check(ctx context.Context) {
	at, err := k.open(ctx)
	if err == nil {
		k.Status = Status{Addresses: []string{at.String()}}
		if k.Name != "" {
			k.Addresses = []string{net.JoinHostPort(k.Name, strconv.Itoa(int(at.Port()))), at.String()}
		}
		return
	}
	if errors.Is(err, errBehindNAT) {
		k.release(ctx)
	}
	if k.Error = err.Error(); errors.Is(err, errBehindNAT) || errors.Is(err, errNotAllowed) {
		k.Addresses = nil
	}
}

// open tries the protocols, beginning with the one that has last worked.
func (k *portMapper) open(ctx context.Context) (at netip.AddrPort, _ error) {
	last := max(0, k.lastProtocol())
	var refusals []string
	for _, p := range slices.Concat(k.protocols[last:], k.protocols[:last]) {
		r, err := k.allowedRouter(ctx) // each time: the machine may have moved while the last protocol timed out
		if err != nil {
			return at, err
		}
		if k.Listen.IsValid() && k.Listen != r.local {
			return at, fmt.Errorf("the router cannot reach a port that listens only on %s; to change that, run: "+
				"resonate config set -machine listen=", k.Listen)
		}
		at, err = p.open(ctx, r, k.Mapping)
		if code, ok := errors.AsType[refusal](err); ok {
			refusals = append(refusals, fmt.Sprintf("%s error %d", p.name, int(code)))
		} else if errors.Is(err, errBehindNAT) {
			return at, err
		} else if err == nil && at.Port() != 0 {
			k.Mapping.Protocol, k.Mapping.Outer = p.name, at.Port()
			return at, checkPublic(at.Addr())
		}
	}
	cause := cmp.Or(strings.Join(refusals, ", "), "it answers neither NAT-PMP, PCP nor UPnP")
	return at, fmt.Errorf("the router opens no port (%s); allow that in its settings, or forward a TCP port to port %d "+
		"of this machine, and run: resonate config set -machine public=HOST:PORT; "+
		"if the router's own address is private, %s", cause, k.Port, onlyRelay)
}

// A refusal is the error code of a router.
type refusal int

func (r refusal) Error() string { return fmt.Sprintf("the router answers with error %d", int(r)) }

func (k *portMapper) lastProtocol() int {
	return slices.IndexFunc(k.protocols, func(p protocol) bool { return p.name == k.Mapping.Protocol })
}

// allowedRouter returns the default gateway, if it is the router of the mapping.
func (k *portMapper) allowedRouter(ctx context.Context) (router, error) {
	r, err := k.find(ctx)
	if err == nil && r.id != k.Mapping.Router {
		return router{}, errNotAllowed
	}
	return r, err
}

// release closes the port, if one is open.
func (k *portMapper) release(ctx context.Context) {
	last := k.lastProtocol()
	if last < 0 {
		return
	}
	r, err := k.allowedRouter(ctx)
	if err == nil && k.protocols[last].close(ctx, r, k.Mapping) == nil {
		k.Mapping.Protocol = ""
		return
	}
	if k.Error == "" { // otherwise the log has the cause, and this would repeat at each check
		k.Log.Warn("cannot close the port in the router, so it stays open until its lease ends", "port", k.Mapping.Outer)
	}
}

// sharedSpace has the addresses behind a provider's NAT (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether the internet can reach an address.
func IsPublic(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedSpace.Contains(ip.Unmap())
}

func checkPublic(ip netip.Addr) error {
	if !ip.Is4() || !IsPublic(ip) {
		return errBehindNAT
	}
	return nil
}
