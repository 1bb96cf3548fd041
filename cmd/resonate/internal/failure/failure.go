// Package failure is a part of the command line.
package failure

import (
	"fmt"
	"strings"
)

// Exit is the end of a command that runs another one.
type Exit struct {
	Code int
	Err  error // nil: what the other one did is all there is to tell
}

func (e Exit) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e Exit) Unwrap() error { return e.Err }

// Usage is a command line that cannot be right, whatever the state of the machine.
type Usage struct {
	Command    string // whose help to point at; "" for the overview
	Cause      string
	Suggestion string // what was probably meant; "": nobody knows
	Remedy     string // "": read the help
}

func (e Usage) Error() string { return e.Cause }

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

// stateError is something about the machine that the user can put right.
type stateError struct {
	what   string // the path or peer, and what was tried with it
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

// New returns an error about a condition that the user can fix.
func New(what string, cause error, remedy string) error {
	return stateError{what, cause, remedy}
}

// Reworded is an error in other words, for people.
type Reworded struct {
	Text string
	Err  error
}

func (e Reworded) Error() string { return e.Text }

func (e Reworded) Unwrap() error { return e.Err }
