package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"resonate/cmd/resonate/internal/child"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

// The exit codes, as help lists them.
const (
	exitDone     = 0
	exitFailed   = 1
	exitUsage    = 2
	exitTimeout  = 3
	exitHeld     = 4
	exitNoDaemon = 5
)

// withChildExitCode sets the exit code for an error of a command that runs another one.
func withChildExitCode(err error) error {
	var end failure.Exit
	if err == nil || errors.As(err, &end) {
		return err
	}
	for _, notHad := range []error{control.ErrHeldElsewhere, control.ErrNoMajority, control.ErrQueueFull, control.ErrTimeout, context.Canceled} {
		if errors.Is(err, notHad) {
			return failure.Exit{Code: child.ExitNotLocked, Err: err}
		}
	}
	return failure.Exit{Code: child.ExitFailed, Err: err}
}

// exitCode maps an error to the process's exit code.
func exitCode(err error) int {
	var usage failure.Usage
	var end failure.Exit
	switch {
	case errors.As(err, &end):
		return end.Code
	case errors.As(err, &usage), errors.Is(err, control.ErrBadArgument):
		return exitUsage
	case errors.Is(err, control.ErrTimeout), errors.Is(err, control.ErrPaused):
		return exitTimeout
	case errors.Is(err, control.ErrHeldElsewhere):
		return exitHeld
	case errors.Is(err, control.ErrNoDaemon):
		return exitNoDaemon
	}
	return exitFailed
}

// printError writes an error on one line, and its remedy on the next.
func printError(w io.Writer, err error) {
	lines := strings.FieldsFunc(control.Words(err), func(r rune) bool { return r == '\n' || r == '\r' })
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	fmt.Fprintf(w, "resonate: %s\n", display.Lines(strings.Join(lines, "; ")))
	if advice := adviceOf(err); advice != "" {
		fmt.Fprintf(w, "  %s\n", display.Lines(advice))
	}
}

// adviceOf returns the remedy that an error carries, or "".
func adviceOf(err error) string {
	var a interface{ Advice() string }
	if errors.As(err, &a) {
		return a.Advice()
	}
	return ""
}
