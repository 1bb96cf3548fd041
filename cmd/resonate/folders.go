package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/control"
	"resonate/folder"
)

// A folderStatus is one of the user's folders, with its status if its daemon runs.
type folderStatus struct {
	Folder string          `json:"folder"`
	Status *control.Status `json:"status,omitempty"`
	cause  error           // why there is no status
}

// showFolders prints a line for each folder of the user.
func showFolders(ctx context.Context, c *call) error {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	all := []folderStatus{}
	width := 0
	for _, top := range locate.Folders(h.State) {
		f := folderStatus{Folder: top}
		f.Status, f.cause = locate.Status(ctx, top)
		all = append(all, f)
		width = max(width, len(display.Name(top)))
	}
	return printList(c, all, "no synced folders yet; start one with: resonate -dir DIR\n", func(f folderStatus) string {
		return fmt.Sprintf("%-*s  %s", width, display.Name(f.Folder), f.line(c.Env))
	})
}

// showFoldersInstead lists the user's folders for a status that names none. That remains wrong usage, because scripts
// use the exit code to find out whether they are in a folder.
func showFoldersInstead(ctx context.Context, c *call) error {
	_, outside := locate.Folder("")
	if h, err := config.FindHomes(c.Env); err != nil || len(locate.Folders(h.State)) == 0 {
		return outside
	}
	if err := showFolders(ctx, c); err != nil {
		return err
	}
	return failure.Usage{Cause: fmt.Sprint(outside), Remedy: "for the details of one: resonate status FOLDER"}
}

func (f folderStatus) line(env func(string) string) string {
	switch {
	case errors.Is(f.cause, control.ErrNoDaemon):
		return "no daemon; start it with: " + startAdvice(f.Folder)
	case f.cause != nil:
		return display.Text(f.cause.Error())
	}
	return display.Summary(*f.Status)
}

// isFirst reports whether the folder may be created if it is missing, as join does: it has a peer that is reached by
// ssh, and was never synced before. A folder that was may be on a disk that is not mounted.
func isFirst(s *config.Settings, h config.Homes) bool {
	overSSH := slices.ContainsFunc(s.Peers, func(peer string) bool { return strings.HasPrefix(peer, "ssh://") })
	dir, err := filepath.Abs(s.Dir)
	return s.Dir != "" && overSSH && err == nil && !slices.Contains(folder.Folders(h.State), dir)
}

// makeFirst creates such a folder.
func makeFirst(s *config.Settings, h config.Homes) error {
	if !isFirst(s, h) {
		return nil // Settings.Check reports what is wrong
	}
	return makeMissing(s.Dir)
}
