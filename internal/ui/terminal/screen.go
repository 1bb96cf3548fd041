package terminal

import (
	"bytes"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/pkg/timers"
)

// eraseLine goes to the start of the line and clears it (ECMA-48: CR, EL 2).
const eraseLine = "\r\x1b[2K"

// A Screen is a terminal that keeps a status line below scrolling log lines. Each Write erases the line, writes, and
// draws the line again. It is safe for concurrent use.
type Screen struct {
	FD int

	mu   sync.Mutex
	out  io.Writer
	line string // the current status line, or ""
}

// Write writes complete log lines above the status line.
func (s *Screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b bytes.Buffer
	if s.line != "" {
		b.WriteString(eraseLine)
	}
	b.Write(p)
	b.WriteString(s.line)
	if _, err := s.out.Write(b.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Draw replaces the status line; "" erases it. An unchanged line is not written again.
func (s *Screen) Draw(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if line == s.line {
		return
	}
	s.line = line
	// A terminal that is gone is no reason to stop synchronising.
	_, _ = io.WriteString(s.out, eraseLine+line)
}

// redraw is the interval at which the status line is updated.
const redraw = 200 * time.Millisecond

// Width returns the number of columns.
func (s *Screen) Width() int {
	if width, _, err := term.GetSize(s.FD); err == nil && width > 0 {
		return width
	}
	return 80
}

// LogOutput returns the writer for log lines, and its Screen if stderr is a terminal.
func LogOutput(stderr io.Writer) (io.Writer, *Screen) {
	f, ok := stderr.(*os.File)
	if !ok || !Is(f) || !takesEscapes(f) {
		return stderr, nil
	}
	s := &Screen{out: f, FD: int(f.Fd())}
	return s, s
}

// ShowStatus updates the status line until ctx is done, and then erases it.
func ShowStatus(ctx context.Context, s *Screen, status func(context.Context) (control.Status, error)) {
	defer s.Draw("")
	for timers.Sleep(ctx, redraw) == nil {
		if st, err := status(ctx); err == nil {
			s.Draw(display.StatusLine(st, s.Width()))
		}
	}
}

// ShowProgress runs ShowStatus in the background if stderr is a terminal. hide returns when the line is erased.
func ShowProgress(ctx context.Context, stderr io.Writer, status func(context.Context) (control.Status, error)) (hide func()) {
	ctx, cancel := context.WithCancel(ctx)
	var line sync.WaitGroup
	if _, screen := LogOutput(stderr); screen != nil {
		line.Go(func() { ShowStatus(ctx, screen, status) })
	}
	return func() {
		cancel()
		line.Wait()
	}
}

// Gone reports whether the terminal has been closed. It is false for a nil Screen.
func (s *Screen) Gone() bool {
	if s == nil {
		return false
	}
	_, _, err := term.GetSize(s.FD)
	return err != nil
}
