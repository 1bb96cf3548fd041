package admin

import (
	"context"
	"net/url"

	"resonate/internal/control"
	"resonate/internal/ui/display"
)

// lastCopies returns what only one node of the folder stores, or nil. node is "" for the local one.
func (a *folderAnswer) lastCopies(ctx context.Context, node string) *control.LastCopies {
	var last control.LastCopies
	err := a.call(ctx, display.LastCopyTimeout, func(ctx context.Context, client *control.Client) (err error) {
		last, err = control.GetLastCopies(ctx, client, node)
		return err
	})
	return display.LastCopyWarning(node, last, err)
}

// lastCopiesForPage answers the dialogs that remove a folder, or one of its members.
func (m *Manager) lastCopiesForPage(ctx context.Context, form url.Values) (any, error) {
	last := m.machines.askFolders(ctx)[form.Get("path")].lastCopies(ctx, form.Get("node"))
	return map[string]any{"last_copies": last}, nil
}
