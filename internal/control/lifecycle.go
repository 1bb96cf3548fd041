package control

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
)

// The calls by which one process changes what another does with a folder.
const (
	routeStop     = "/v1/stop"
	routeSendLast = "/v1/send-last"
	routeYield    = "/v1/yield"
	routeReload   = "/v1/reload"
)

// A Process is what runs a node. A daemon has a Reloader and Mount. A temporary node, which runs only for a pass, a
// login or a command, has Yield instead.
type Process struct {
	// Stop begins a clean shutdown. The channel is closed when the folder is released.
	Stop func() (stopped <-chan struct{})
	// SendLast prepares for a stop: it sends the last changes to the connected peers, for about a second at most.
	SendLast func(context.Context)
	// Yield stops the node, so that a daemon can claim the folder.
	Yield    func()
	Reloader Reloader
	// Mount returns where the folder is mounted, or "", and the errors that programs got there.
	Mount func() (at string, errs []Problem)
	// ReloadHooks has the daemon read its hooks again. It is nil if the node runs none.
	ReloadHooks func(context.Context) error
	Hosted      bool   // the node shares its process with other folders
	LogFile     string // "" unless the log goes to a file of its own
}

// Yield calls [Process.Yield]. It returns errors.ErrUnsupported if the node is not temporary.
func (c *Client) Yield(ctx context.Context) error {
	err := c.call(ctx, http.MethodPost, routeYield, nil, nil)
	if errors.Is(err, errNoCall) {
		return errors.ErrUnsupported
	}
	return err
}

// A Reloader has a daemon follow the folder's configuration.
type Reloader interface {
	// Reload applies the configuration. The given keys apply even if the daemon was started with a flag for them. If
	// it has to reopen its node for that, it begins to do so, and returns true.
	Reload(ctx context.Context, keys []string) (reopens bool, err error)
	// Pending returns the keys whose configured values are not in effect. An error says why they cannot be.
	Pending() (keys []string, err error)
}

// reloaded is the answer to Reload.
type reloaded struct {
	Reopens bool `json:"reopens"`
}

// Reload calls [Reloader.Reload].
func (c *Client) Reload(ctx context.Context, keys []string) (reopens bool, err error) {
	a, err := post[reloaded](ctx, c, routeReload, url.Values{"key": keys})
	return a.Reopens, err
}

// SendLast calls [Process.SendLast].
func (c *Client) SendLast(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, routeSendLast, nil, nil)
}

// Stop stops the daemon as SIGTERM does, and waits until it has released the folder.
func (c *Client) Stop(ctx context.Context) error {
	return c.copyFrom(ctx, http.MethodPost, routeStop, nil, io.Discard)
}

func (s *server) processRoutes(p Process) {
	s.stopRoute(p.Stop)
	s.post(routeSendLast, func(r *http.Request) (any, error) {
		if p.SendLast != nil {
			p.SendLast(r.Context())
		}
		return struct{}{}, nil
	})
	if p.Yield != nil {
		s.post(routeYield, func(*http.Request) (any, error) {
			p.Yield()
			return struct{}{}, nil
		})
	}
	s.post(routeHooks, func(r *http.Request) (any, error) {
		if p.ReloadHooks == nil {
			return struct{}{}, nil
		}
		return struct{}{}, p.ReloadHooks(r.Context())
	})
	if p.Reloader != nil {
		s.post(routeReload, func(r *http.Request) (any, error) {
			reopens, err := p.Reloader.Reload(r.Context(), r.Form["key"])
			return reloaded{reopens}, err
		})
	}
}

// stopRoute adds the call that stops the daemon. Its answer has no body, and ends when the daemon has stopped. The
// handler takes over the connection, because the server itself closes earlier.
func (s *server) stopRoute(stop func() <-chan struct{}) {
	s.mux.HandleFunc("POST "+routeStop, func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer conn.Close()
		if c := clientOf(r.Context()); c != nil {
			c.served.Done() // the server must not wait for this connection, which outlasts it
			c.served = nil
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n") // stop even if the client has gone
		<-stop()
	})
}

// addStatus adds to a status how the node runs, and which settings wait.
func (p Process) addStatus(st *Status) {
	st.Temporary, st.Hosted, st.LogFile = p.Yield != nil, p.Hosted, p.LogFile
	if p.Mount != nil {
		st.Mount, st.MountErrors = p.Mount()
	}
	if p.Reloader != nil {
		var err error
		if st.Restart, err = p.Reloader.Pending(); err != nil {
			st.ConfigError = err.Error()
		}
	}
}
