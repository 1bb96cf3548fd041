// Package failure has the errors that the command line prints with a remedy, or maps to an exit code.
package failure

import (
	"errors"
	"fmt"
	"strings"
)

// Exit sets the exit code of a command that runs another program.
type Exit struct {
	Code int
	Err  error // nil: the other program has reported its own error
}

func (e Exit) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e Exit) Unwrap() error { return e.Err }

// Usage reports a command line or a configuration that is wrong whatever the state of the machine.
type Usage struct {
	Command    string // whose help to suggest; "" for the overview
	Cause      string
	Suggestion string // the name that was probably meant, or ""
	Remedy     string // "": suggest the help
}

func (e Usage) Error() string { return e.Cause }

// Advice returns the remedy, or else a pointer to the help.
func (e Usage) Advice() string {
	if e.Remedy != "" {
		return e.Remedy
	}
	help := strings.TrimSpace("see: resonate help " + e.Command)
	if e.Suggestion != "" {
		return fmt.Sprintf("did you mean %s? %s", e.Suggestion, help)
	}
	return help
}

// stateError reports a condition of the machine that the user can fix.
type stateError struct {
	what   string // the operation, and its path or peer
	cause  error
	remedy string
}

func (e stateError) Error() string {
	if e.what == "" {
		return e.cause.Error()
	}
	return e.what + ": " + e.cause.Error()
}

func (e stateError) Unwrap() error { return e.cause }

func (e stateError) Advice() string { return e.remedy }

// New returns an error about a condition that the user can fix. what names the operation and its object. what and
// remedy may be empty.
func New(what string, cause error, remedy string) error {
	return stateError{what, cause, remedy}
}

// Reworded gives an error another text, and keeps it for errors.Is and errors.As.
type Reworded struct {
	Text string
	Err  error
}

func (e Reworded) Error() string { return e.Text }

func (e Reworded) Unwrap() error { return e.Err }

// Advice returns the remedy that an error carries, or "".
func Advice(err error) string {
	var a interface{ Advice() string }
	if errors.As(err, &a) {
		return a.Advice()
	}
	return ""
}
