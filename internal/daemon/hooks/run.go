package hooks

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"resonate/internal/daemon/child"
	"resonate/internal/ui/display"
	"resonate/internal/ui/terminal"
)

// killDelay is how long a command may take to exit after SIGTERM.
const killDelay = 5 * time.Second

// Run runs a program until it exits. When ctx is done, it ends the program and its children, and returns the cause.
func Run(ctx context.Context, p child.Program, c terminal.Console) error {
	r, err := p.Start(c)
	if err != nil {
		return err
	}
	select {
	case code := <-r.Exited:
		if code != 0 {
			return fmt.Errorf("%s exited with code %d", display.Name(p.Name), code)
		}
		return nil
	case <-ctx.Done():
		r.Terminate()
		defer time.AfterFunc(killDelay, r.Kill).Stop()
		<-r.Exited
		return context.Cause(ctx)
	}
}

// maxOutput is how many bytes of a hook's output are shown.
const maxOutput = 2048

// tail returns the end of a file as text, or "" if it cannot be read.
func tail(f *os.File) string {
	size, _ := f.Seek(0, io.SeekEnd)
	text := make([]byte, maxOutput)
	n, _ := f.ReadAt(text, max(0, size-maxOutput))
	return strings.TrimSpace(strings.ToValidUTF8(string(text[:n]), "?"))
}
