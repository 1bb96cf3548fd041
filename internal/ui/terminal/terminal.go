// Package terminal handles the user's terminal: questions, short log lines, and the status line below them.
package terminal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Is reports whether a reader or a writer is a terminal.
func Is(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ErrNoTerminal means that a question cannot be asked.
var ErrNoTerminal = errors.New("there is no terminal to ask for confirmation")

// Confirm asks a question and reports whether the answer is yes. Cancelling ctx, as Ctrl-C does, counts as no.
func Confirm(ctx context.Context, c Console, question string) (bool, error) {
	if !Is(c.In) {
		return false, ErrNoTerminal
	}
	fmt.Fprint(c.Out, question)
	type answer struct {
		text string
		err  error
	}
	answers := make(chan answer, 1)
	go func() { // a read from a terminal cannot be cancelled; it ends with the process
		text, err := bufio.NewReader(c.In).ReadString('\n')
		answers <- answer{strings.ToLower(strings.TrimSpace(text)), err}
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(c.Out)
		return false, nil
	case a := <-answers:
		if a.err != nil && !errors.Is(a.err, io.EOF) {
			return false, a.err
		}
		return a.text == "y" || a.text == "yes", nil
	}
}

// Console holds a command's standard streams and environment. Env returns "" for an unset variable.
type Console struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	Env func(name string) string
}

// IsInteractive reports whether a person can answer a question on standard error. A job in the background of a shell
// would be stopped for reading the answer.
func IsInteractive(c Console) bool {
	return Is(c.In) && Is(c.Err) && inForeground(c.In.(*os.File))
}
