package host

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// The calls of the host's socket. Each is a POST, and is answered with a reply.
const (
	callStatus = "/v1/status"
	callReload = "/v1/reload"
	callStart  = "/v1/start" // ?name=
	callStop   = "/v1/stop"  // ?name=
	callLink   = "/v1/link"
	callExit   = "/v1/exit"
)

type reply struct {
	Status Status `json:"status,omitzero"`
	Link   string `json:"link,omitempty"`
	Error  string `json:"error,omitempty"`
	Remedy string `json:"remedy,omitempty"`
}

func socketPath(h config.Homes) string { return filepath.Join(h.Store().Dir(), "host.sock") }

func listen(h config.Homes) (net.Listener, error) { return control.Listen(socketPath(h)) }

// answer serves the socket until the host stops.
func (h *host) answer(ln net.Listener) error {
	mux := http.NewServeMux()
	for route, call := range map[string]func(name string, r *reply) error{
		callStatus: func(_ string, r *reply) error { r.Status = h.status(); return nil },
		callReload: func(string, *reply) error { return h.reload() },
		callStart:  func(name string, _ *reply) error { return h.startFolder(name) },
		callStop:   func(name string, _ *reply) error { h.stopFolder(name); return nil },
		callLink:   func(_ string, r *reply) error { r.Link = h.link(); return nil },
		callExit:   func(_ string, r *reply) error { r.Status = h.status(); h.stop(nil); return nil },
	} {
		mux.HandleFunc("POST "+route, func(w http.ResponseWriter, req *http.Request) {
			var r reply
			if err := call(req.URL.Query().Get("name"), &r); err != nil {
				r.Error, r.Remedy = control.ErrorText(err), failure.Advice(err)
			}
			_ = json.NewEncoder(w).Encode(r) // fails only if the client has gone
		})
	}
	mux.HandleFunc("POST "+callTrayState, h.serveTrayState)
	if err := control.RunServer(h.ctx, ln, &http.Server{Handler: mux}); err != nil {
		return fatal{fmt.Errorf("serve the host's socket: %w", err)}
	}
	return nil
}

// startFolder reloads the settings, and starts a listed folder now if it is stopped, or waits for another try.
func (h *host) startFolder(name string) error {
	if err := h.reload(); err != nil {
		return err
	}
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.find(name) == nil {
		return fmt.Errorf("%s does not list %s", display.Name(h.Homes.Store().SettingsPath()), display.Name(name))
	}
	h.restart(func(g *hostedFolder) bool {
		state := g.status().State
		return g.name == name && (state == Stopped || state == Missing || state == Failed)
	})
	return nil
}

// stopFolder tells a folder to stop, or not to try again.
func (h *host) stopFolder(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if g := h.find(name); g != nil {
		g.cancel()
	}
}

func (h *host) link() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.page.server.NewLink()
}
