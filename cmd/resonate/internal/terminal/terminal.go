// Package terminal is a part of the command line.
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

// Is tells whether what a user types reaches us through in.
func Is(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ErrNoTerminal: there is no terminal.
var ErrNoTerminal = errors.New("nobody can be asked")

// Confirm asks on the terminal, and tells whether the answer is yes. Ctrl-C, which ends ctx, is a no.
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
	go func() { // a read from a terminal cannot be called off: it ends with the process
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

// Console is what a command has of the world besides the file system. Env returns "" for what is not set.
type Console struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	Env func(name string) string
}
