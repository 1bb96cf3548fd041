package node

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
)

// This file has the steps that a join takes in this folder, whether it joins a peer or a store.

// publishTimeout is how long a preview waits for files that are read, but not in the tree yet. It outlasts the wait of
// a new directory for its .gitignore.
const publishTimeout = 3 * time.Second

// scanShown returns when the folder has been scanned and is in the tree, except for files that are written all the
// time. It calls show now and then until that.
func scanShown(ctx context.Context, r *replica.Replica, show func(control.Progress) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error)
	go func() { done <- cmp.Or(passFolder{r}.Scan(ctx), r.AwaitOwnChanges(ctx, publishTimeout)) }()
	for {
		select {
		case <-done:
			return context.Cause(ctx)
		case <-time.After(scanInterval):
		}
		status, err := r.Status(ctx)
		p := control.Progress{What: "scan", Files: status.Files, Bytes: status.Bytes, SecondsLeft: -1}
		if err == nil && status.Progress != nil && status.Progress.What == "scan" {
			p = *status.Progress
		}
		if err == nil {
			err = show(p)
		}
		if err != nil {
			cancel(err)
		}
	}
}

func logScan(log *slog.Logger, message string, p control.Progress) {
	log.Info(message, "files read", p.Files, "files found", max(p.Files, p.FilesTotal))
}

// treePages returns an iterator over the pages of the local tree.
func treePages(ctx context.Context, r *replica.Replica) func() (control.TreePage, error) {
	after := ""
	return func() (control.TreePage, error) {
		page, err := r.Tree(ctx, control.TreeQuery{After: after})
		if len(page.Entries) > 0 {
			after = page.Entries[len(page.Entries)-1].Path
		}
		return page, err
	}
}
