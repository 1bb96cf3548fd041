package node

import (
	"context"
	"time"

	"resonate/control"
)

const (
	scanInterval = 2 * time.Second // between two reports of a scan's progress

	// How long an inviter lets a joiner wait for its scan. Files that are not read by then are missing from the
	// preview.
	scanPatience   = 10 * time.Minute
	silentPatience = 10 * time.Second // for a joiner that cannot show progress
)

// scanShown returns when the folder has been scanned and read, except for files that are written all the time. It calls
// show now and then until that.
func (n *Node) scanShown(ctx context.Context, show func(control.Progress) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error)
	go func() { done <- passFolder{n.replica}.Scan(ctx) }()
	for {
		select {
		case <-done:
			return context.Cause(ctx)
		case <-time.After(scanInterval):
		}
		status, err := n.replica.Status(ctx)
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

func (n *Node) logScan(message string, p control.Progress) {
	n.o.Folder.Log.Info(message, "files read", p.Files, "files found", max(p.Files, p.FilesTotal))
}

// scanFor waits for the scan, if a joiner wants the list of files, and sends it the progress.
func (n *Node) scanFor(ctx context.Context, t *joinConn, hello joinHello) {
	if !hello.List {
		return
	}
	patience, show := silentPatience, func(control.Progress) error { return nil }
	if hello.Progress {
		patience, show = scanPatience, func(p control.Progress) error { return t.send(joinWelcome{Scanning: &p}) }
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_ = n.scanShown(ctx, show) // if the joiner has gone, the next write fails, too
}

// readWelcome reads the inviter's welcome, and logs the progress that it sends before that.
func (n *Node) readWelcome(t *joinConn) (joinWelcome, error) {
	for {
		var w joinWelcome
		if err := t.receive(&w); err != nil || w.Scanning == nil {
			return w, err
		}
		n.logScan("the other machine is scanning its folder", *w.Scanning)
	}
}
