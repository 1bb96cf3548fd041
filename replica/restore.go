package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"resonate/audit"
	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/history"
	"resonate/replica/internal/journal"
	"resonate/watcher"
)

// Restore implements control.Daemon.
func (r *Replica) Restore(ctx context.Context, p string, at time.Time) (control.Kept, error) {
	v, err := r.restorer.Calls().RestoreVersion(ctx, p, at)
	return v.Kept, err
}

// History implements control.Daemon.
func (r *Replica) History(_ context.Context, p string) ([]control.Kept, error) {
	return r.restorer.Local(p)
}

// A historyHost is a replica as package history needs it.
type historyHost struct{ r *Replica }

// Settle implements history.Host.
func (h historyHost) Settle(ctx context.Context, path string, patience time.Duration) (s history.Settled, err error) {
	r, covers := h.r, folder.Below(path)
	var watched *watcher.Watcher
	if err := r.loop.Do(ctx, func() { watched = r.watcher }); err != nil { // it is there once the loop runs
		return s, err
	}
	within, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// What is left when the time is over is part of the result.
	if watched.Flush(within) == nil {
		_ = r.loop.Await(within, func() bool {
			return r.scanned && !r.busyAt(unsent|reconcile.Settling, covers) &&
				!anyKey(r.peers, func(id merkle.NodeID) bool { return h.lacks(r.peers[id], covers) })
		})
	}
	err = r.loop.Do(ctx, func() { s = history.Settled{Peers: h.peers(covers), Unsent: h.unsent(covers)} })
	return s, err
}

// lacks tells whether a peer that shares its history has still to take a change at a covered path.
func (h historyHost) lacks(p *peer, covers func(string) bool) bool {
	return p.ServesHistory && !p.SendOnly && p.Root != h.r.tree.Root().State && (!p.WasEqual || h.r.sessions.OwesAt(p, covers))
}

func (h historyHost) peers(covers func(string) bool) (out []history.Peer) {
	r := h.r
	ids := slices.Concat(merkle.SortedNodes(r.peers), slices.DeleteFunc(merkle.SortedNodes(r.members), func(id merkle.NodeID) bool { return r.peers[id] != nil }))
	for _, id := range ids {
		if id == r.self || r.sessions.IsWitness(id) {
			continue
		}
		one := history.Peer{Name: cmp.Or(r.sessions.MemberName(id), id.Short())}
		if p := r.peers[id]; p != nil {
			one.Open, one.Serves, one.Behind, one.Ahead = p.Link.OpenBlocks, p.ServesHistory, h.lacks(p, covers), p.Skew.Ahead(time.Now())
		}
		out = append(out, one)
	}
	return out
}

func (h historyHost) unsent(covers func(string) bool) (out []history.Unsent) {
	for _, path := range h.r.paths.sorted(onHold) {
		if held := h.r.at(path).held; covers(path) && (held.ofBurst() || held.local() && held.attrs == nil) {
			out = append(out, history.Unsent{Path: path, Deleted: held.attrs == nil, Held: true})
		}
	}
	for p := range h.r.unrest(unsent, covers) {
		out = append(out, history.Unsent{Path: p.path, Deleted: p.change != nil && p.change.attrs == nil})
	}
	return out
}

// ReadAudit implements history.Host.
func (h historyHost) ReadAudit(each func(audit.Item) error) (audit.Verdict, error) {
	if err := h.r.journal.Write(); err != nil {
		return audit.Verdict{}, fmt.Errorf("write the audit log, which orders the versions: %w", err)
	}
	return audit.Read(journal.Dir(h.r.folder.State), each)
}

// Put implements history.Host.
func (h historyHost) Put(ctx context.Context, temp, path string) error {
	return h.r.loop.Try(context.WithoutCancel(ctx), func() error {
		err := h.r.putBack(temp, path)
		if err == nil {
			h.r.look(path, false)
		}
		return err
	})
}

// Mkdir implements history.Host.
func (h historyHost) Mkdir(ctx context.Context, path string, mode uint32) error {
	return h.r.loop.Try(ctx, func() error {
		err := h.r.inWritable(path, func() error { return h.r.root.Mkdir("restore.mkdir", path, mode) })
		if err == nil {
			h.r.passGroup(path, nil)
		}
		return err
	})
}

// putBack moves temp to p, and the old file at p to the history. If that fails, it removes temp.
func (r *Replica) putBack(temp, p string) error {
	err := r.inWritable(p, func() error { return r.swapBack(temp, p) })
	if errors.Is(err, syscall.EXDEV) {
		dir, _ := merkle.SplitPath(p)
		r.paths.mark(dir, noRenames)
		beside := r.tempAt(p)
		if _, err = r.folder.CopyFile(temp, beside); err == nil {
			r.temps.RemoveOrRetry("restore.remove", temp)
			temp = beside
			err = r.swapBack(temp, p)
		}
	}
	if err != nil {
		r.temps.RemoveOrRetry("restore.remove", temp)
	}
	return err
}

func (r *Replica) swapBack(temp, p string) error {
	if dir, _ := merkle.SplitPath(p); dir != "" {
		missing := r.missingAbove(p)
		if err := r.root.MkdirAll("restore.mkdir", dir, 0o755); err != nil {
			return err
		}
		for _, made := range slices.Backward(missing) {
			r.passGroup(made, nil)
		}
	}
	err := r.root.Move("restore.move", temp, p)
	if err == nil {
		r.passGroup(p, nil)
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	var other *beneath.OtherSpelling
	switch info, err := r.root.Lstat(p); {
	case err == nil && info.Kind == beneath.Dir:
		return fmt.Errorf("%s is a directory now: move it away first", p)
	case errors.As(err, &other):
		return fmt.Errorf("%s and %s are the same name on this file system: move %s away first", other.Asked, other.Found, other.Found)
	}
	if err := r.root.Exchange("restore.exchange", temp, p); err != nil {
		return err
	}
	r.passGroup(p, nil)
	r.temps.ArchiveOrRetry(temp, p)
	return nil
}

// missingAbove returns the directories above a path that are not there, the nearest first.
func (r *Replica) missingAbove(p string) (missing []string) {
	for dir, _ := merkle.SplitPath(p); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if _, err := r.root.Lstat(dir); !folder.Absent(err) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// served is a replica as it answers the user's commands.
type served struct {
	*Replica
	history.Calls
}

// Served returns what answers the user's commands about the folder.
func (r *Replica) Served() control.Daemon { return served{r, r.restorer.Calls()} }
