package wipeguard

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/syncproto"
)

// This file withdraws deletions from the connected peers. Withdraw is the side of the node whose folder was removed,
// and Restorer that of a peer. run.go describes the whole.

const (
	deliveryTime = 10 * time.Second // how long a node that stops waits for its peers to read its last messages
	applyTime    = time.Minute      // how long a restore waits for the deletions to be applied
	maxQueued    = 64 << 20         // bytes of paths that wait for a restore
	pathCost     = 32               // the bytes that each path counts towards maxQueued besides its length
)

// Withdraw asks the connected peers to restore paths, whose deletions were only a part of removing this folder. Call it
// after the loop's last turn, while the sessions are open.
func Withdraw(sessions *session.Manager, paths []string) {
	var asked []*session.Peer
	for id, p := range sessions.Peers() {
		if p.SendOnly || sessions.IsStore(id) {
			continue
		}
		for part := range slices.Chunk(paths, syncproto.MaxUndelete) {
			sessions.Send(p, &syncproto.Undelete{Paths: part})
		}
		sessions.Send(p, &syncproto.Bye{Reason: "its folder was moved or removed"})
		asked = append(asked, p)
	}
	ctx, cancel := context.WithTimeout(context.Background(), deliveryTime)
	defer cancel()
	for _, p := range asked {
		awaitHangUp(ctx, p.Link) // the peer has then read all up to the Bye
	}
}

// awaitHangUp waits until the peer closes the link, or ctx ends.
func awaitHangUp(ctx context.Context, link session.Link) {
	for {
		stream, err := link.AcceptBlocks(ctx)
		if err != nil {
			return
		}
		stream.Close()
	}
}

// A Restorer restores the files that a peer has deleted only as a part of moving or removing its whole folder. It
// belongs to the replica's loop.
type Restorer struct {
	Loop *loop.Loop
	Log  *slog.Logger
	// Applying reports whether a peer's version of a covered path is about to be applied.
	Applying func(covers func(path string) bool) bool
	// Restore brings back the covered paths that are deleted, and counts the files. It runs on a worker.
	Restore func(ctx context.Context, covers func(path string) bool) (int, error)

	queued  map[string]bool
	size    int
	from    string // the last peer that has added to queued
	running bool
}

// Handle queues the paths that a peer asks to have restored.
func (r *Restorer) Handle(p *session.Peer, m *syncproto.Undelete) error {
	if r.queued == nil {
		r.queued = make(map[string]bool)
	}
	for _, path := range m.Paths {
		if err := folder.Allowed(path); err != nil {
			return err
		}
		if r.size += len(path) + pathCost; r.size > maxQueued {
			return errors.New("too many deletions are withdrawn; restore the rest with: resonate restore")
		}
		r.queued[path] = true
	}
	r.from = p.Label()
	return nil
}

// Start restores the queued paths. Call it when a session has ended: the list is complete then, so that a database is
// not restored apart from its journal.
func (r *Restorer) Start() {
	if r.running || len(r.queued) == 0 || r.Loop.Context().Err() != nil {
		return
	}
	paths, from := r.queued, r.from
	r.queued, r.size, r.running = nil, 0, true
	r.Loop.Go(func() {
		r.restore(from, func(path string) bool { return paths[path] })
		r.Loop.Post(func() {
			r.running = false
			r.Start()
		})
	})
}

func (r *Restorer) restore(peer string, covers func(string) bool) {
	ctx, cancel := context.WithTimeout(r.Loop.Context(), applyTime)
	defer cancel()
	_ = r.Loop.Await(ctx, func() bool { return !r.Applying(covers) }) // a stuck deletion must not delay the rest
	files, err := r.Restore(r.Loop.Context(), covers)
	if err != nil {
		r.Log.Error("a peer's folder was moved or removed, and some files that were deleted with it cannot be restored",
			"peer", peer, "cause", err, "remedy", "start the moved folder there, or see: resonate history")
		return
	}
	r.Log.Warn("a peer's folder was moved or removed: restored the files that were deleted with it", "peer", peer, "files", files)
}
