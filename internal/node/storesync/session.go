package storesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

// This file runs a play (replay.go) as a session of the sync protocol, over in-memory pipes. link stands in for the SSH
// connection, controlStream answers the replica's messages from the head's tree, and source.go serves the blocks.

// maxWait is the idle timeout of a play: it ends when the replica has neither applied nor fetched anything for this
// long. The replica may wait for 30 seconds before it resolves a conflict.
const maxWait = 45 * time.Second

// run serves the play as a session with the replica, and reports whether the replica has applied all of it. The session
// uses the store's ID. With the ID of the head's writer it would replace a direct session with that machine, and could
// be taken for a voter.
func (p *replay) run(outer context.Context) (applied bool, _ error) {
	ctx, end := context.WithCancelCause(outer)
	defer end(nil)
	ctx, stop := timers.WithIdleTimeout(ctx, maxWait)
	defer stop()
	local, remote := net.Pipe()
	l := &link{ctx: ctx, key: p.s.o.Keys.Member, control: remote, source: &source{ctx, p.s, end}}
	c := &controlStream{replay: p, conn: syncproto.NewConn(local), joined: make(chan struct{}), feed: newFeed()}
	c.conn.Plain = func() bool { return true }
	var refusal error
	var running sync.WaitGroup
	running.Go(func() { refusal = p.s.o.Replica.Serve(ctx, l) })
	running.Go(func() { end(c.answer(ctx)) })
	running.Go(func() { end(c.feed.run(ctx, l.source, c.conn)) })
	var err error
	select {
	case <-c.joined:
		if p.yields {
			running.Go(func() {
				p.uploadAlongside(ctx)
				end(errInterrupted)
			})
		}
		applied, err = c.awaitEnd(ctx)
	case <-ctx.Done():
	}
	err = cmp.Or(context.Cause(ctx), err)
	end(nil)
	c.conn.Close()
	running.Wait()
	l.close()
	switch {
	case applied:
		return true, nil
	case outer.Err() != nil:
		return false, context.Cause(outer)
	case err == errInterrupted:
		return false, err
	case err == context.DeadlineExceeded: // the replica is busy, or waits for something else
		return false, nil
	}
	return false, cmp.Or(refusal, err)
}

// A link is the store as the replica's peer.
type link struct {
	ctx     context.Context // ends with the play
	key     members.Key
	control net.Conn
	source  *source

	mu      sync.Mutex // held while a stream is added
	streams sync.WaitGroup
}

func (l *link) Peer() merkle.NodeID          { return merkle.NodeID(l.key.ID()) }
func (l *link) Key() members.Key             { return l.key }
func (l *link) Addr() string                 { return "127.0.0.1:0" } // so that the pipes are not compressed
func (l *link) Control() io.ReadWriteCloser  { return l.control }
func (l *link) RTT() time.Duration           { return time.Millisecond }
func (l *link) Room() int                    { return math.MaxInt }
func (l *link) Keepalives() (uint64, uint64) { return 0, 0 }

// Has reports whether the store knows the blocks of a content. See session.Peer.MayHave.
func (l *link) Has(content merkle.Hash) bool { return l.source.s.list(content) != nil }

func (l *link) OpenBlocks(context.Context) (io.ReadWriteCloser, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return nil, syncproto.ErrClosed
	}
	local, remote := net.Pipe()
	l.streams.Go(func() {
		defer remote.Close()
		defer context.AfterFunc(l.ctx, func() { remote.Close() })()
		_ = syncproto.Serve(remote, l.source) // the replica opens another stream
	})
	return local, nil
}

func (l *link) AcceptBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

// close waits for the streams of the in-process session with the replica, which has ended.
func (l *link) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams.Wait()
}

// A controlStream is the store's side of the control stream of a play. It never waits for a download. So a slow store
// delays no answer to a barrier, except for a git repository whose small files are still queued for sending.
type controlStream struct {
	*replay
	conn   *syncproto.Conn
	joined chan struct{} // closed when the replica has the session
	feed   *feed
	seq    uint64
}

// awaitEnd waits until the replica has applied all that it can, and reports whether that is everything.
func (c *controlStream) awaitEnd(ctx context.Context) (applied bool, err error) {
	for {
		feeding := c.feed.busy()
		applied, err = c.s.o.Replica.AwaitCaughtUp(ctx, c.s.o.Keys.ID())
		if applied || err != nil || !feeding && !c.feed.busy() {
			return applied, err
		}
		if err := timers.Sleep(ctx, time.Second); err != nil {
			return false, err
		}
	}
}

// answer greets the replica, and answers it until the session ends.
func (c *controlStream) answer(ctx context.Context) error {
	if err := c.greet(); err != nil {
		return err
	}
	if err := c.announceNotes(ctx); err != nil {
		return err
	}
	join := sync.OnceFunc(func() { close(c.joined) })
	for {
		m, err := c.conn.Receive()
		switch m := m.(type) {
		case nil:
			return fmt.Errorf("the folder has stopped reading from the store: %w", err)
		case *syncproto.Bye:
			return errors.New(m.Reason)
		case *syncproto.Members: // the first message after the handshake
			join()
		case *syncproto.Ack:
			timers.ResetIdle(ctx)
			c.feed.acked(m.Seqs)
		case *syncproto.Barrier:
			later := c.feed.postpone(m)
			err = c.conn.Send(&syncproto.Barrier{ID: m.ID, Passed: !later, Comes: later})
		case *syncproto.Root:
			if err = c.follow(m); err == nil {
				err = c.sendRoot()
			}
		case *syncproto.AskLevels:
			for _, levels := range syncproto.Answer(c.tree, m) {
				err = cmp.Or(err, c.conn.Send(levels))
			}
		case *syncproto.AskEntries:
			err = c.announce(ctx, c.feed.without(m.Paths))
		case *syncproto.AskSubtrees:
			err = c.announceSubtrees(ctx, c.feed.without(m.Paths))
		}
		if err != nil {
			return err
		}
	}
}

// rows returns what each member has seen, beginning with the store.
func (c *controlStream) rows() []syncproto.Known {
	rows := []syncproto.Known{{Node: c.s.o.Keys.ID(), Seen: c.seen}}
	for _, node := range merkle.SortedNodes(c.reported) {
		if node != rows[0].Node {
			rows = append(rows, syncproto.Known{Node: node, Seen: c.reported[node]})
		}
	}
	return rows
}

func (c *controlStream) greet() error {
	keys := c.s.o.Keys
	hello := &syncproto.Hello{
		Protocol: syncproto.Protocol, Node: keys.ID(), Name: "store", Folder: keys.Folder, Shared: true, SendsOnly: true,
		Members: c.rows(), Horizon: c.horizon, Root: c.tree.Root().State,
	}
	for _, seen := range c.reported {
		hello.Highest = max(hello.Highest, seen.Of(c.s.self))
	}
	hello.Fit() // the root message that follows has what does not fit
	return cmp.Or(c.conn.Send(hello), c.conn.Send(&syncproto.Accept{Folder: keys.Folder}), c.sendRoot())
}

func (c *controlStream) sendRoot() error {
	root := c.tree.Root()
	m := &syncproto.Root{State: root.State, Content: root.Content, Members: c.rows(), Horizon: c.horizon}
	m.Fit()
	return c.conn.Send(m)
}

// maxQueued is how many bytes of announcements may wait for the replica.
const maxQueued = 4 << 20

// send sends a message, after waiting until at most maxQueued bytes are queued on conn.
func send(ctx context.Context, conn *syncproto.Conn, m syncproto.Message) error {
	for conn.Queued() > maxQueued {
		select {
		case <-conn.Drained():
			timers.ResetIdle(ctx)
		case <-time.After(time.Second): // another goroutine may have taken the signal
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return conn.Send(m)
}

func sendAll(ctx context.Context, conn *syncproto.Conn, list []syncproto.Announcement) error {
	for m := range syncproto.SplitAnnouncements(list, syncproto.FrameTarget) {
		if err := send(ctx, conn, m); err != nil {
			return err
		}
	}
	return nil
}

func (c *controlStream) announceSubtrees(ctx context.Context, tops []string) error {
	if !c.feeds {
		return c.announce(ctx, c.subtrees(tops))
	}
	for _, top := range tops {
		c.feedSubtree(top)
	}
	return nil
}

// subtrees returns the paths at and below tops.
func (c *controlStream) subtrees(tops []string) (paths []string) {
	for _, top := range tops {
		paths = append(paths, top)
		for path := range c.tree.All(top) {
			paths = append(paths, path)
		}
	}
	return paths
}

// announceAtOnce is how many announcements are made at a time.
const announceAtOnce = 1024

// announce announces the live paths, and then the deleted ones, a directory after its contents. So the replica never
// lacks both names of a moved file.
func (c *controlStream) announce(ctx context.Context, paths []string) error {
	var live, gone []string
	for _, path := range paths {
		if e := c.tree.Get(path); e.Live() {
			live = append(live, path)
		} else if e != nil {
			gone = append(gone, path)
		}
	}
	slices.Reverse(gone)
	for paths := range slices.Chunk(append(live, gone...), announceAtOnce) {
		list := make([]syncproto.Announcement, len(paths))
		for i, path := range paths {
			list[i] = c.announcement(path, c.tree.Get(path))
		}
		c.expect(list)
		if err := sendAll(ctx, c.conn, list); err != nil {
			return err
		}
	}
	return nil
}

func (c *controlStream) announcement(path string, e *merkle.Entry) syncproto.Announcement {
	c.seq++
	a := syncproto.Announcement{Seq: c.seq, Path: path, Entry: e}
	if hasContent(e) {
		a.SetBlocks(c.s.list(e.Content))
	}
	return a
}

// expect adds the sizes of announced files to the total of the download that the status shows.
func (c *controlStream) expect(list []syncproto.Announcement) {
	var bytes int64
	for i := range list {
		e := expectation{list[i].Path, list[i].Entry.Size + list[i].Files.Bytes()}
		if e.bytes > 0 && c.s.downloads.expect(e) {
			bytes += e.bytes
		}
	}
	c.s.update(func(status *Status) { status.ToFetch += bytes })
}
