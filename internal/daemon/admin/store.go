package admin

import (
	"context"
	"net/url"

	"resonate/internal/control"
	"resonate/internal/node"
	"resonate/internal/ui/web"
)

// joinStore is Join for a folder whose files come from a store. The form has the fields of control.StoreAccessOf.
func (m *Manager) joinStore(ctx context.Context, form url.Values) (any, error) {
	f := web.NewFolderOf(form)
	return m.joinForPage(ctx, f, func(ctx context.Context, n *node.Node, decide decider) (string, error) {
		j, err := n.Store().JoinStore(ctx, control.StoreAccessOf(form), f.Merge)
		if err != nil || j.Preview == nil {
			return node.StoreName, err
		}
		_, _ = decide(node.PreviewOf(*j.Preview)) // without Merge, it only passes the preview to the page
		return node.StoreName, node.ErrDeclined
	})
}
