package terminal

import (
	"bytes"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"resonate/cmd/resonate/internal/display"
	"resonate/control"
)

// eraseLine goes to the start of the line and clears it (ECMA-48: CR, EL 2).
const eraseLine = "\r\x1b[2K"

// footer is a terminal whose last line shows the state, and above which log lines scroll by: each Write erases
// the line, writes, and draws it again, so that the two are never mixed. It may be used by several goroutines.
type footer struct {
	mu   sync.Mutex
	out  io.Writer
	line string // what stands there; "" nothing
}

// Write writes log lines, which end with a newline, above the line of state.
func (f *footer) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var b bytes.Buffer
	if f.line != "" {
		b.WriteString(eraseLine)
	}
	b.Write(p)
	b.WriteString(f.line)
	if _, err := f.out.Write(b.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Draw replaces the line of state; "" takes it away. What stands there already costs nothing.
func (f *footer) Draw(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if line == f.line {
		return
	}
	f.line = line
	// A terminal that is gone is no reason to stop synchronising.
	_, _ = io.WriteString(f.out, eraseLine+line)
}

// redraw is how often the line of state is looked at.
const redraw = 200 * time.Millisecond

// Screen is the terminal that a daemon runs on.
type Screen struct {
	footer
	FD int
}

// Width is how many characters a line has.
func (s *Screen) Width() int {
	if width, _, err := term.GetSize(s.FD); err == nil && width > 0 {
		return width
	}
	return 80
}

// LogOutput returns where log lines go, and the terminal behind it, nil if there is none.
func LogOutput(stderr io.Writer) (io.Writer, *Screen) {
	f, ok := stderr.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return stderr, nil
	}
	s := &Screen{footer: footer{out: f}, FD: int(f.Fd())}
	return s, s
}

// ShowStatus keeps the line of state on the terminal until ctx ends, and then takes it away.
func ShowStatus(ctx context.Context, s *Screen, d control.Daemon) error {
	defer s.Draw("")
	tick := time.NewTicker(redraw)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if st, err := d.Status(ctx); err == nil {
			s.Draw(display.StatusLine(st, s.Width()))
		}
	}
}
