package control

import (
	"context"
	"errors"
	"io"
	"net/http"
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

// A Reloader has a daemon follow the folder's configuration.
type Reloader interface {
	// Reload applies the configuration. The given keys apply even if the daemon was started with a flag for them. If
	// it has to reopen its node for that, it begins to do so, and returns true.
	Reload(ctx context.Context, keys []string) (reopens bool, err error)
	// Pending returns the keys whose configured values are not in effect. An error says why they cannot be.
	Pending() (keys []string, err error)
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

const routeStop = "POST /v1/stop"

// Stop stops the daemon as SIGTERM does, and waits until it has released the folder.
func (c *Client) Stop(ctx context.Context) error {
	return c.copyFrom(ctx, routeStop, nil, io.Discard)
}

// stop stops the daemon. Its answer has no body, and ends when the daemon has stopped. It takes over the connection,
// because the server itself closes earlier.
func (s *server) stop(w http.ResponseWriter, r *http.Request) {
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
	<-s.process.Stop()
}

// Yield calls [Process.Yield]. It returns errors.ErrUnsupported if the node is not temporary.
func Yield(ctx context.Context, c *Client) error {
	err := callYield(ctx, c)
	if errors.Is(err, errNoCall) {
		return errors.ErrUnsupported
	}
	return err
}

func (s *server) yield(context.Context) error {
	if s.process.Yield == nil {
		return errNoCall
	}
	s.process.Yield()
	return nil
}

func (s *server) reload(ctx context.Context, keys []string) (reopens bool, err error) {
	if s.process.Reloader == nil {
		return false, errNoCall
	}
	return s.process.Reloader.Reload(ctx, keys)
}

func (s *server) reloadHooks(ctx context.Context) error {
	if s.process.ReloadHooks == nil {
		return nil
	}
	return s.process.ReloadHooks(ctx)
}

func (s *server) sendLast(ctx context.Context) error {
	if s.process.SendLast != nil {
		s.process.SendLast(ctx)
	}
	return nil
}
