package main

import (
	"errors"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
)

// withHints extends the advice of an error with what is known of the user's folders: how to start a stopped one, or
// which ones exist.
func withHints(err error, env func(string) string) error {
	if stopped, ok := errors.AsType[locate.StoppedError](err); ok {
		return failure.New("", err, "start it with: "+startCommand(stopped.Folder, env))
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

// withoutMkdir replaces the advice to create a missing folder, for a command that needs a synced one.
func withoutMkdir(err error) error {
	if errors.Is(err, locate.ErrMissing) {
		return failure.New("", err, "check the path")
	}
	return err
}

// startCommand returns the command that starts the daemon of a folder.
func startCommand(top string, env func(string) string) string {
	h, err := config.FindHomes(env)
	if err != nil {
		return "resonate -dir " + display.ShellWord(top)
	}
	return h.StartCommand(top, env("HOME"))
}
