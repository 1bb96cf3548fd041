package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"resonate/control"
	"resonate/folder"
)

// A folderStatus is a folder of the user, and how it is where a daemon runs on it.
type folderStatus struct {
	Folder string          `json:"folder"`
	Status *control.Status `json:"status,omitempty"`
	cause  error           // why there is no status
}

// showFolders prints a line for each folder of the user.
func showFolders(ctx context.Context, asJSON bool, c console) error {
	h, err := findHomes(c.Env)
	if err != nil {
		return err
	}
	all := []folderStatus{}
	width := 0
	for _, top := range folder.Folders(h.state) {
		if !hasMarker(top) { // it is an ordinary one again, or not there
			continue
		}
		f := folderStatus{Folder: top}
		f.Status, f.cause = statusOf(ctx, top)
		all = append(all, f)
		width = max(width, len(shown(top)))
	}
	if asJSON {
		return printJSON(c.Out, all)
	}
	if len(all) == 0 {
		_, err := fmt.Fprintln(c.Out, "no folders yet: resonate -dir DIR makes one")
		return err
	}
	for _, f := range all {
		if _, err := fmt.Fprintf(c.Out, "%-*s  %s\n", width, shown(f.Folder), f.line()); err != nil {
			return err
		}
	}
	return nil
}

func statusOf(ctx context.Context, top string) (*control.Status, error) {
	client, err := dialFolder(ctx, top)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	st, err := client.Status(ctx)
	if err != nil {
		return nil, err
	}
	return &st, nil
}

func (f folderStatus) line() string {
	switch {
	case errors.Is(f.cause, control.ErrNoDaemon):
		return "no daemon; start it with: resonate -dir " + shellWord(f.Folder)
	case f.cause != nil:
		return harmless(f.cause.Error())
	}
	return stateWords(*f.Status)
}

// makeFirst makes the folder that is to begin with what a machine has that is reached by ssh, as join does. It does not
// where a folder was before: its disk may not be mounted.
func (s *settings) makeFirst(h homes) error {
	overSSH := slices.ContainsFunc(s.peers, func(peer string) bool { return strings.HasPrefix(peer, "ssh://") })
	dir, err := filepath.Abs(s.dir)
	if s.dir == "" || !overSSH || err != nil || slices.Contains(folder.Folders(h.state), dir) {
		return nil // what is wrong, check tells
	}
	return makeMissing(dir)
}
