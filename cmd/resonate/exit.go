package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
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
	if err == nil || errors.As(err, new(failure.Exit)) {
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
	var end failure.Exit
	switch {
	case errors.As(err, &end):
		return end.Code
	case errors.As(err, new(failure.Usage)), errors.Is(err, control.ErrBadArgument):
		return exitUsage
	case errors.Is(err, control.ErrTimeout), errors.Is(err, control.ErrPaused), errors.Is(err, control.ErrContentLost):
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
	lines := strings.FieldsFunc(control.ErrorText(err), func(r rune) bool { return r == '\n' || r == '\r' })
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
	advice := failure.Advice(err)
	if advice == "" && errors.As(err, new(*control.HeldError)) {
		return "try again when the lock is released; see details with: resonate locks"
	}
	return advice
}

// withHints extends the advice of an error with what is known of the user's folders: how to start a stopped one, or
// which ones exist.
func withHints(err error, env func(string) string) error {
	if errors.As(err, new(absenceError)) {
		return err
	}
	if stopped, ok := errors.AsType[locate.StoppedError](err); ok {
		if folder.IsPortable(stopped.Folder) {
			return failure.New("", err, "a carried folder has no daemon; sync it with: "+carriedAdvice(stopped.Folder))
		}
		if cause := whyNotHosted(stopped.Folder, env); cause != "" {
			return failure.New("", err, cause)
		}
		return failure.New("", err, "start it with: "+startAdvice(stopped.Folder))
	}
	if !errors.Is(err, locate.ErrMissing) && !errors.As(err, new(locate.OutsideError)) {
		return err
	}
	h, homesErr := config.FindHomes(env)
	if homesErr != nil {
		return err
	}
	var names []string
	for _, top := range locate.Folders(h.State) {
		names = append(names, display.Name(top))
	}
	if len(names) == 0 {
		return err
	}
	return failure.New("", err, adviceOf(err)+"\n  your synced folders: "+strings.Join(names, ", "))
}

// whyNotHosted returns why the host fails to open the folder top, or "".
func whyNotHosted(top string, env func(string) string) string {
	h, err := config.FindHomes(env)
	if err != nil {
		return ""
	}
	hosted, _ := host.Of(h).Status(context.Background()) // there may be no host
	return hostFailure(hosted, config.Folder{Path: top}, false)
}

// withoutMkdir replaces the advice to create a missing folder, for a command that needs a synced one.
func withoutMkdir(err error) error {
	if errors.Is(err, locate.ErrMissing) && !errors.As(err, new(absenceError)) {
		return failure.New("", err, "check the path")
	}
	return err
}

// An absenceError has the remedy for a synced folder that is missing. No general hint replaces that.
type absenceError struct{ error }

func (e absenceError) Unwrap() error { return e.error }

// explainAbsence gives that remedy to a command that has found no folder or no daemon, if it applies.
func explainAbsence(c *call, err error) error {
	if !errors.Is(err, locate.ErrMissing) && !locate.IsStopped(err) {
		return err
	}
	if absent := checkPresent(c, c.dir); absent != nil {
		return absenceError{failure.New("", err, failure.Advice(absent))}
	}
	return err
}
