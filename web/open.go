package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"resonate/internal/sleep"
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
	for unused(ctx, link) && sleep.For(ctx, calm) == nil {
	}
	return context.Cause(ctx)
}

// unused reports whether the server of a link says that it is still valid.
func unused(ctx context.Context, link string) (valid bool) {
	page, secret, _ := strings.Cut(link, "#")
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

// launch starts the browser. Other users can read command lines, so it gets the link in a private file, which remove
// deletes.
func launch(link string) (remove func(), err error) {
	dir, err := os.MkdirTemp(browserDir(), "resonate-web-")
	if err != nil {
		return nil, fmt.Errorf("open the browser: %w", err)
	}
	remove = func() { os.RemoveAll(dir) }
	file := filepath.Join(dir, "open.html")
	opener := exec.Command("xdg-open", file)
	if runtime.GOOS == "darwin" {
		opener = exec.Command("open", file)
	}
	page := `<!doctype html><meta http-equiv="refresh" content="0; url=` + html.EscapeString(link) + `">`
	if err = os.WriteFile(file, []byte(page), 0o600); err == nil {
		err = opener.Start()
	}
	if err != nil {
		remove()
		return nil, fmt.Errorf("open the browser: %w; run resonate web without -open, and open its link", err)
	}
	_ = opener.Process.Release() // it may run as long as the browser does
	return remove, nil
}

// browserDir returns a directory in which the browser can read files. A browser that is installed as a snap has its
// own /tmp, and cannot read hidden directories.
func browserDir() string {
	if home, err := os.UserHomeDir(); err == nil {
		if _, err := os.Stat(filepath.Join(home, "snap")); err == nil {
			return home
		}
	}
	return os.TempDir()
}

// awaitIdle returns when no page has been open for idleExit, or ctx is done.
func (s *Server) awaitIdle(ctx context.Context) {
	const step = 10 * time.Second
	for idle := time.Duration(0); idle < idleExit; idle += step {
		if sleep.For(ctx, step) != nil {
			return
		}
		if s.pages.Load() > 0 {
			idle = -step
		}
	}
}
