package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"resonate/pkg/timers"
)

// idleExit is how long ServeInBrowser keeps serving while no page is open. It covers a reload and a browser's start.
const idleExit = 2 * time.Minute

// ServeInBrowser opens the page in the user's browser, and is like Serve. It also returns once the page has been closed
// for a while.
func (s *Server) ServeInBrowser(ctx context.Context) error {
	remove, err := launch(s.Link())
	if err != nil {
		return err
	}
	defer remove()
	defer time.AfterFunc(idleExit, remove).Stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx); cancel() }()
	s.awaitIdle(ctx)
	cancel()
	return <-served
}

// OpenInBrowser opens a link of another process's Server in the user's browser. It returns once the browser
// has used it.
func OpenInBrowser(ctx context.Context, link string) error {
	remove, err := launch(link)
	if err != nil {
		return err
	}
	defer remove()
	ctx, cancel := context.WithTimeoutCause(ctx, idleExit, errors.New("no browser has opened the page: run resonate web without -open, and open its link"))
	defer cancel()
	for unused(ctx, link) && timers.Sleep(ctx, calm) == nil {
	}
	return context.Cause(ctx)
}

// unused reports whether the server of a link says that it is still valid.
func unused(ctx context.Context, link string) (valid bool) {
	page, secret, _ := strings.Cut(link, "#")
	secret, _, _ = strings.Cut(secret, "/")
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, page+"unused", strings.NewReader(secret))
	if err != nil {
		return false
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r) // never through a proxy
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(&valid) == nil && valid
}

func errNoBrowser(err error) error {
	return fmt.Errorf("open the browser: %w; run resonate web without -open, and open its link", err)
}

// awaitIdle returns when no page has been open for idleExit, or ctx is done.
func (s *Server) awaitIdle(ctx context.Context) {
	const step = 10 * time.Second
	for idle := time.Duration(0); idle < idleExit; idle += step {
		if timers.Sleep(ctx, step) != nil {
			return
		}
		if s.pages.Load() > 0 {
			idle = -step
		}
	}
}
