package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

// ErrNoHost means that the user's host is not running.
var ErrNoHost = errors.New("the host is not running")

// A Client calls the host of one user. Each call returns ErrNoHost if there is none.
type Client struct{ homes config.Homes }

// Of returns the Client for the user with these base directories.
func Of(h config.Homes) Client { return Client{h} }

func (c Client) call(ctx context.Context, route, name string) (r reply, err error) {
	socket, err := control.Dial(ctx, socketPath(c.homes))
	if errors.Is(err, control.ErrNoDaemon) {
		return r, ErrNoHost
	}
	if err != nil {
		return r, fmt.Errorf("reach the host: %w", err)
	}
	defer socket.Close()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://host"+route+"?name="+url.QueryEscape(name), nil)
	if err != nil {
		return r, err
	}
	resp, err := socket.RoundTrip(req)
	if errors.Is(err, control.ErrNoDaemon) {
		return r, ErrNoHost
	}
	if err == nil {
		defer resp.Body.Close()
		err = json.NewDecoder(resp.Body).Decode(&r)
	}
	switch {
	case err != nil:
		return r, fmt.Errorf("the host does not answer: %w", err)
	case r.Error != "":
		return r, failure.New("", errors.New(r.Error), r.Remedy)
	}
	return r, nil
}

// Status returns the state of the host and its folders. It does not wait for those.
func (c Client) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, locate.AnswerTime)
	defer cancel()
	r, err := c.call(ctx, callStatus, "")
	return r.Status, err
}

// Reload applies the machine's settings.
func (c Client) Reload(ctx context.Context) error {
	_, err := c.call(ctx, callReload, "")
	return err
}

// Link returns a further one-time link to the page.
func (c Client) Link(ctx context.Context) (string, error) {
	r, err := c.call(ctx, callLink, "")
	return r.Link, err
}

// Start starts a folder that the machine's settings list, and waits until it runs or has failed.
func (c Client) Start(ctx context.Context, name string) error {
	if _, err := c.call(ctx, callStart, name); err != nil {
		return err
	}
	return c.await(ctx, name, Running, Stopped, Missing, Failed, Stuck)
}

// Stop stops a folder, also one that is only waiting for its next try, and waits until it has stopped.
func (c Client) Stop(ctx context.Context, name string) error {
	if _, err := c.call(ctx, callStop, name); err != nil {
		return err
	}
	return c.await(ctx, name, Stopped, Stuck)
}

// await waits until a folder has one of the states, or is not in the host. It returns the cause of that state.
func (c Client) await(ctx context.Context, name string, states ...string) error {
	for {
		r, err := c.call(ctx, callStatus, "")
		i := slices.IndexFunc(r.Status.Folders, func(f Folder) bool { return f.Name == name })
		if err != nil || i < 0 {
			return err
		}
		if f := r.Status.Folders[i]; slices.Contains(states, f.State) {
			return f.Err()
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("wait for the host: %w", err)
		}
	}
}

// Exit stops the host, and waits until it has closed its folders.
func (c Client) Exit(ctx context.Context) error {
	before, err := c.call(ctx, callExit, "")
	if err != nil {
		return err
	}
	for {
		lock, err := tryLock(c.homes)
		if err == nil {
			return lock.Close()
		}
		if !errors.Is(err, errLocked) {
			return err
		}
		if now, err := c.Status(ctx); err == nil && now.PID != before.Status.PID {
			return nil // another host has started since
		}
		if err := timers.Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("wait for the host to exit: %w", err)
		}
	}
}
