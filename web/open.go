package web

import (
	"context"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"resonate/internal/sleep"
)

// idleExit is how long ServeInBrowser keeps serving while no page is open. It covers a reload and a browser's start.
const idleExit = 2 * time.Minute

// ServeInBrowser opens the page in the user's browser, and is like Serve. It also returns once the page has been closed
// for a while.
func (s *Server) ServeInBrowser(ctx context.Context) error {
	// Other users can read command lines, so the browser gets the link in a private file.
	dir, err := os.MkdirTemp(browserDir(), "resonate-web-")
	if err != nil {
		return fmt.Errorf("open the browser: %w", err)
	}
	defer os.RemoveAll(dir)
	defer time.AfterFunc(idleExit, func() { os.RemoveAll(dir) }).Stop()
	file := filepath.Join(dir, "open.html")
	page := `<!doctype html><meta http-equiv="refresh" content="0; url=` + html.EscapeString(s.Link()) + `">`
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		return fmt.Errorf("open the browser: %w", err)
	}
	opener := exec.Command("xdg-open", file)
	if runtime.GOOS == "darwin" {
		opener = exec.Command("open", file)
	}
	if err := opener.Start(); err != nil {
		return fmt.Errorf("open the browser: %w; run resonate web without -open, and open its link", err)
	}
	_ = opener.Process.Release() // it may run as long as the browser does
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx); cancel() }()
	s.awaitIdle(ctx)
	cancel()
	return <-served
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
