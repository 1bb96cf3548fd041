package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"resonate/internal/daemon/service"
	"resonate/internal/network/relay"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
	"resonate/pkg/sys/sockopt"
)

// RelaySettings are the flags of resonate relay.
type RelaySettings struct {
	Listen   string // HOST:PORT
	Host     string // by which nodes reach the relay, with an optional port; "" to guess it
	State    string // directory of the key and the secret
	Metrics  string // HOST:PORT, or ""
	Limits   relay.Limits
	LogLevel slog.Level
	LogJSON  bool
}

// RunRelay runs a relay until ctx is done. It calls ready with the relay's address once it is listening.
func RunRelay(ctx context.Context, s RelaySettings, manager *service.Manager, c terminal.Console, ready func(address string)) error {
	log := terminal.NewLogger(c.Err, s.LogLevel, s.LogJSON, false)
	keys, err := relay.LoadKeys(s.State)
	if err != nil {
		return err
	}
	ln, err := sockopt.Listen(net.ListenConfig{KeepAlive: -time.Second}, "tcp", s.Listen)
	if err != nil {
		return failure.New("", err, "choose another address or port with -listen")
	}
	defer ln.Close()
	address, err := keys.Address(publicAddress(s.Host, ln.Addr().(*net.TCPAddr).AddrPort(), log))
	if err != nil {
		return failure.Usage{Command: "relay", Cause: "-host: " + err.Error()}
	}
	server := relay.NewServer(keys, s.Limits, log)
	parts, ctx := errgroup.WithContext(ctx)
	if s.Metrics != "" {
		metrics, err := sockopt.Listen(net.ListenConfig{}, "tcp", s.Metrics)
		if err != nil {
			return failure.New("", err, "choose another address or port with -metrics")
		}
		log.Info(fmt.Sprintf("Serving metrics at http://%s/metrics", metrics.Addr()))
		parts.Go(func() error { return serveMetrics(ctx, metrics, server) })
	}
	parts.Go(func() error { return server.Run(ctx, ln) })
	log.Info(fmt.Sprintf("Relay listening on %s", ln.Addr()), "state", s.State)
	ready(address.Text())
	_ = manager.Ready("relay at " + address.HostPort) // the relay works without its manager
	return parts.Wait()
}

func serveMetrics(ctx context.Context, ln net.Listener, metrics http.Handler) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	server := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxHeaderBytes: 8 << 10}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}

// publicAddress returns the HOST:PORT to put into the relay's address.
func publicAddress(host string, listen netip.AddrPort, log *slog.Logger) string {
	if _, _, err := net.SplitHostPort(host); err == nil {
		return host
	}
	if host == "" {
		ip := listen.Addr().Unmap()
		if ip.IsUnspecified() {
			ip = likeliestAddress()
		}
		if host = ip.String(); ip.IsPrivate() {
			log.Warn("the relay's address is a private one; if nodes reach this machine by another name or address, give it with -host", "addr", host)
		}
	}
	return net.JoinHostPort(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"), strconv.Itoa(int(listen.Port())))
}

// likeliestAddress returns the address of this machine that most nodes can reach. IPv4 comes first, even if it is
// private: many home networks have no IPv6.
func likeliestAddress() netip.Addr {
	ips := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	all, _ := net.InterfaceAddrs() // on error, loopback remains
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			ips = append(ips, p.Addr())
		}
	}
	rank := func(ip netip.Addr) int {
		return slices.Index([]bool{ip.IsLoopback(), ip.Is6() && ip.IsPrivate(), ip.Is6(), ip.IsPrivate(), true}, true)
	}
	return slices.MaxFunc(ips, func(a, b netip.Addr) int { return rank(a) - rank(b) })
}
