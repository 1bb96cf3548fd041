package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"syscall"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder/statefile"
	"resonate/internal/node"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/web"
	"resonate/pkg/sys/errkind"
)

// A listener is a server of the host that runs until it is closed.
type listener struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// begin runs a server. Its failure ends the host.
func (h *host) begin(run func(context.Context) error) listener {
	ctx, cancel := context.WithCancel(context.WithoutCancel(h.ctx))
	p := listener{cancel, make(chan struct{})}
	go func() {
		defer close(p.done)
		if err := run(ctx); err != nil {
			h.stop(fatal{err})
		}
	}()
	return p
}

func (p listener) end() {
	p.cancel()
	<-p.done
}

// A port is where peers reach the host's folders.
type port struct {
	shared  *node.Port
	network config.Network
	listener
}

func (p *port) close() {
	if p != nil {
		p.end()
	}
}

// changePort opens the port. If the host has one, it reopens its folders with it.
func (h *host) changePort(next config.Machine) error {
	if h.port == nil {
		return h.openPort(next.Network, next.Folders)
	}
	stopped := map[*hostedFolder]bool{}
	for _, g := range h.guests {
		stopped[g] = g.status().State == Stopped
	}
	h.closeAll(h.guests)
	h.port.close()
	err := h.openPort(next.Network, next.Folders)
	if err == nil {
		h.settings.Network = next.Network
	} else if again := h.openPort(h.port.network, next.Folders); again != nil {
		h.stop(fatal{again})
		return err
	}
	h.restart(func(g *hostedFolder) bool { return !stopped[g] })
	return err
}

func (h *host) openPort(n config.Network, names []string) error {
	o := node.PortOptions{StateHome: h.Homes.State, Log: h.log, Listen: n.Listen, Port: n.Port, AnyPort: n.AnyPort}
	for _, name := range names {
		o.Folders = append(o.Folders, h.pathOf(name))
	}
	shared, err := node.OpenPort(o)
	if errors.As(err, new(*node.ListenError)) {
		return failure.New("open the host's port", err, "choose another with: resonate config set -machine port=PORT listen=ADDRESS")
	}
	if err != nil {
		return err
	}
	h.log.Info(fmt.Sprintf("The host listens on %s", shared.Addr()))
	h.mu.Lock()
	defer h.mu.Unlock()
	h.port = &port{shared, n, h.begin(shared.Run)}
	return nil
}

// A page is the web page of the host. Its token ends with it, because another user can take its port afterwards.
type page struct {
	server *web.Server
	listener
}

func (p *page) close() {
	if p != nil {
		p.end()
	}
}

// changePage serves the page at a loopback port. A host that starts takes any port if that one is in use: another
// user's host may have it, and the folders matter more.
func (h *host) changePage(number int) error {
	o := h.Page
	o.Metrics = h.metrics()
	o.Address = net.JoinHostPort("127.0.0.1", strconv.Itoa(number))
	server, err := web.Listen(o)
	if errkind.Is(err, syscall.EADDRINUSE) && h.page == nil {
		h.log.Warn(fmt.Sprintf("port %d is in use: the page gets another one", number), "remedy", "choose a fixed one with: resonate config set -machine web=PORT")
		o.Address = ""
		server, err = web.Listen(o)
	}
	if err != nil {
		return err
	}
	h.log.Info("The page is at http://"+server.Address(), "remedy", "resonate web prints a link that opens it")
	before := h.page
	h.mu.Lock()
	h.page = &page{server, h.begin(server.Serve)}
	h.mu.Unlock()
	before.close()
	return nil
}

// metrics serves the metrics of all the user's folders, also of those outside the host. Their token allows nothing
// else.
func (h *host) metrics() http.Handler {
	token := statefile.MetricsToken.Path(h.Homes.Store().Dir())
	if _, err := control.RESTToken(token); err != nil {
		h.log.Warn("the metrics cannot be read", "err", err)
	}
	folders := h.Homes.Lister(h.Console.Env("HOME"))
	return control.MetricsOfAll(token, func(ctx context.Context) map[string]string {
		sockets := map[string]string{}
		for _, f := range folders.List(ctx) {
			sockets[f.Path] = f.Socket
		}
		return sockets
	})
}
