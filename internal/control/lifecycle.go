package control

import (
	"context"
	"errors"
	"net/http"
	"net/url"
)

// The calls by which one process changes what another does with a folder.
const (
	routeYield  = "/v1/yield"
	routeReload = "/v1/reload"
)

// A Yielder is a Cluster whose node is temporary: it runs only for a pass, a login or a command.
type Yielder interface {
	// Yield stops the node, so that a daemon can claim the folder.
	Yield()
}

// Yield calls [Yielder.Yield]. It returns errors.ErrUnsupported if the node is not temporary.
func (c *Client) Yield(ctx context.Context) error {
	return unsupportedIfUnknown(c.call(ctx, http.MethodPost, routeYield, nil, nil))
}

// A Reloader is a Cluster whose daemon follows the folder's configuration.
type Reloader interface {
	// Reload applies the configuration. The given keys apply even if the daemon was started with a flag for them. If
	// it has to reopen its node for that, it begins to do so, and returns true.
	Reload(ctx context.Context, keys []string) (reopens bool, err error)
	// Pending returns the keys whose configured values are not in effect. An error says why they cannot be.
	Pending() (keys []string, err error)
}

// A Guest is a Cluster whose node may share its process with other folders.
type Guest interface {
	// Hosted reports whether it does.
	Hosted() bool
}

// A FileLogger is a Cluster whose daemon may log to a file.
type FileLogger interface {
	// LogFile returns the file's path, or "".
	LogFile() string
}

// A mounter is a Cluster whose daemon may have a mount.
type mounter interface {
	MountStatus() (at string, errs []Problem)
}

// reloaded is the answer to Reload.
type reloaded struct {
	Reopens bool `json:"reopens"`
}

// Reload calls [Reloader.Reload]. It returns errors.ErrUnsupported if the node is temporary, or of an earlier release.
func (c *Client) Reload(ctx context.Context, keys []string) (reopens bool, err error) {
	a, err := post[reloaded](ctx, c, routeReload, url.Values{"key": keys})
	return a.Reopens, unsupportedIfUnknown(err)
}

func unsupportedIfUnknown(err error) error {
	if errors.Is(err, errNoCall) {
		return errors.ErrUnsupported
	}
	return err
}

func (s *server) lifecycleRoutes() {
	if y, ok := s.c.(Yielder); ok {
		s.post(routeYield, func(*http.Request) (any, error) {
			y.Yield()
			return struct{}{}, nil
		})
	}
	if l, ok := s.c.(Reloader); ok {
		s.post(routeReload, func(r *http.Request) (any, error) {
			reopens, err := l.Reload(r.Context(), r.Form["key"])
			return reloaded{reopens}, err
		})
	}
}

// addLifecycle adds to a status whether the node is temporary or hosted, and which settings wait.
func (s *server) addLifecycle(st *Status) {
	_, st.Temporary = s.c.(Yielder)
	if g, ok := s.c.(Guest); ok {
		st.Hosted = g.Hosted()
	}
	if l, ok := s.c.(FileLogger); ok {
		st.LogFile = l.LogFile()
	}
	if m, ok := s.c.(mounter); ok {
		st.Mount, st.MountErrors = m.MountStatus()
	}
	if l, ok := s.c.(Reloader); ok {
		var err error
		if st.Restart, err = l.Pending(); err != nil {
			st.ConfigError = err.Error()
		}
	}
}
