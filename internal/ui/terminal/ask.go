package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// maxAnswer is the most bytes that are read for one answer.
const maxAnswer = 4 << 10

// Ask reads one line of standard input, and nothing beyond it. At a terminal it first shows the question on standard
// error, and does not echo a secret. It returns io.EOF if the input has ended.
func Ask(ctx context.Context, c Console, question string, secret bool) (string, error) {
	read := func() ([]byte, error) { return readLine(c.In) }
	if Is(c.In) {
		fmt.Fprint(c.Err, question)
	}
	if Is(c.In) && secret {
		fd := int(c.In.(*os.File).Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		defer fmt.Fprintln(c.Err)
		defer term.Restore(fd, state) // after Ctrl-C, ReadPassword does not
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	var line []byte
	done := make(chan error, 1)
	go func() { // a read from a terminal cannot be cancelled; it ends with the process
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case err := <-done:
		return strings.TrimSpace(string(line)), err
	}
}

func readLine(r io.Reader) (line []byte, err error) {
	for b := make([]byte, 1); len(line) < maxAnswer; line = append(line, b[0]) {
		if _, err := io.ReadFull(r, b); errors.Is(err, io.EOF) && len(line) > 0 {
			break
		} else if err != nil || b[0] == '\n' {
			return line, err
		}
	}
	return line, nil
}
