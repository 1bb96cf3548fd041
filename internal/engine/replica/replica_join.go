package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/internal/engine/history"
	"resonate/internal/engine/peers/joining"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// A node that joins a folder may bring files of its own, and some may be outdated copies of the folder's. They must
// neither replace the folder's files nor bring deleted ones back. Package joining has the rules. This file does its
// work in the replica: it asks the members about the files, answers such questions from others, and holds the outdated
// files.

// ConsultStore has a joining node set aside the files that a store shows to be outdated. Call it before the first
// session with the store, and before Export. past looks up a path's versions in the store. It is called only for a
// joining node, and not on the loop.
func (r *Replica) ConsultStore(ctx context.Context, store merkle.NodeID, past joining.Past) error {
	if err := r.loop.Await(ctx, func() bool { return !r.newcomer.Sorting() || !newcomerHost{r}.Reading() }); err != nil {
		return err
	}
	q, err := loop.Call(ctx, r.loop, func() (*joining.StoreInquiry, error) { return r.newcomer.AskStore(), nil })
	if q == nil || err != nil {
		return err
	}
	q.Answer(past)
	return r.loop.Do(ctx, func() { r.newcomer.Answered(q, store) })
}

// A newcomerHost implements joining.Host.
type newcomerHost struct{ r *Replica }

func (h newcomerHost) Reading() bool {
	return h.r.backlog.busy(scanning | reconcile.Hashing | reconcile.Unpacking)
}
func (h newcomerHost) IsConnected(id merkle.NodeID) bool { return h.r.peers[id] != nil }
func (h newcomerHost) Announce(paths []string)           { h.r.sessions.AnnounceWithheld(paths) }
func (h newcomerHost) Paths() pathview.View              { return &h.r.paths }

func (h newcomerHost) Compare(id merkle.NodeID) {
	if p := h.r.peers[id]; p != nil {
		h.r.sessions.AskAgain("")
		h.r.sessions.StartDiff(p)
	}
}

func (h newcomerHost) Reveal() {
	h.r.withdrawer.reveal()
	for path := range h.r.paths.with(inbound) {
		if h.r.at(path).is(retrying) {
			h.r.resume(path)
		}
	}
	h.r.loop.WakeIn(0)
}

func (h newcomerHost) IsMember(id merkle.NodeID) bool {
	m, known := h.r.Members().Member(members.ID(id))
	return known && !m.Forgotten
}

func (h newcomerHost) IsDisposable() bool {
	self, _ := h.r.Members().Member(members.ID(h.r.self))
	return self.Disposable
}

// Found returns the attributes of this node's file at path, published or not. It returns nil if there is none, or it is
// held or ignored.
func (h newcomerHost) Found(path string) *merkle.Attributes {
	var attrs *merkle.Attributes
	if c := h.r.at(path).change; c != nil {
		attrs = c.attrs
	} else if e := h.r.tree.Get(path); e.Live() && !h.r.at(path).is(onHold) {
		attrs = &e.Attributes
	}
	if attrs == nil || h.r.rules.Ignored(path, attrs.Kind == merkle.Dir) {
		return nil
	}
	return attrs
}

// membersBut returns the connected members that have files, except the given one. Guests are not among the replica's
// peers.
func (h newcomerHost) membersBut(except merkle.NodeID) (peers []history.Peer) {
	for _, id := range merkle.SortedNodes(h.r.peers) {
		if p := h.r.peers[id]; id != except && h.r.withdrawer.hears(p) {
			peers = append(peers, history.Peer{Open: p.Link.OpenBlocks})
		}
	}
	return peers
}

// Ask asks the connected members, source first, which of the files the folder has had before. It runs on a worker, and
// calls done on the loop.
func (h newcomerHost) Ask(source merkle.NodeID, files []joining.File, done func([]joining.Verdict, error)) {
	r, peers := h.r, h.membersBut(source)
	if p := r.peers[source]; p != nil && r.withdrawer.hears(p) {
		peers = slices.Insert(peers, 0, history.Peer{Open: p.Link.OpenBlocks})
	}
	connected := r.peers[source] != nil
	r.loop.Go(func() {
		verdicts, err := history.AskAbout(r.ctx, peers, files)
		if !connected {
			err = fmt.Errorf("node %s is not connected", source.Short())
		}
		if err != nil {
			_ = timers.Sleep(r.ctx, time.Second) // so that the tries do not follow each other at once
		}
		r.loop.Post(func() { done(verdicts, err) })
	})
}

// requester returns what the history server needs to know of p, including the members to which it may pass p's
// questions on. Any goroutine may call it.
func (h newcomerHost) requester(p *peer) history.Requester {
	asker := h.r.asker(p)
	asker.Others = func(ctx context.Context) []history.Peer {
		peers, _ := loop.Call(ctx, h.r.loop, func() ([]history.Peer, error) { return h.membersBut(p.ID), nil })
		return peers // there are none if the stream or the replica has ended
	}
	return asker
}

// judge tells a joining node which of its files this folder has or has had, from the tree and the audit log. Any
// goroutine may call it.
func (h newcomerHost) judge(ctx context.Context, files []joining.File) ([]joining.Verdict, error) {
	r := h.r
	search, err := historyHost{r}.SearchAudit()
	if err != nil {
		return nil, err
	}
	verdicts := make([]joining.Verdict, 0, len(files))
	for page := range slices.Chunk(files, listPage) {
		err := r.loop.Do(ctx, func() {
			for _, f := range page {
				verdicts = append(verdicts, f.Present(r.tree.Get(f.Path)))
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return verdicts, firstscan.Recall(search, files, verdicts, r.rules.Ignored)
}

// SetAside takes outdated files out of the tree. Those in held need the user's decision, and those in dropped move to
// the history at once.
func (h newcomerHost) SetAside(held, dropped []string) {
	r, why := h.r, hold.New(index.HeldOutdated, time.Now())
	held = slices.DeleteFunc(held, func(path string) bool { return !h.holdOutdated(path, why) })
	dropped = slices.DeleteFunc(dropped, func(path string) bool { return !h.holdOutdated(path, why) })
	if n := r.applier.dismissAll(dropped); n > 0 {
		r.log.Info("moved files to the history that the folder has deleted, moved or replaced", "files", n)
	}
	if len(held) > 0 {
		r.approvals.reportHeld(why, len(held))
	}
}

func (h newcomerHost) Adopt(path string, e *merkle.Entry) bool {
	mine := h.r.tree.Get(path)
	same := mine.Live() && merkle.SameContent(mine, e) && mine.Link == e.Link && !h.r.at(path).is(unpublished)
	if same {
		h.r.setSyncedSilently(path, e)
	}
	return same
}

// holdOutdated turns this node's outdated file at path into a held change, and reports whether it did. It does not if a
// program has changed the file since it was read.
//
// A directory is normally not held, but treated like one that a peer has deleted: it goes when it is empty. A send-only
// node must not remove anything, so it holds an empty directory.
func (h newcomerHost) holdOutdated(path string, why hold.Hold) (held bool) {
	r := h.r
	c, e := r.at(path).change, r.tree.Get(path)
	if c == nil {
		c = &change{path: path, attrs: new(e.Attributes), disk: r.catalog.CurrentDisk(path), old: true}
		if e.Kind == merkle.File {
			c.blocks = r.catalog.BlocksOf(path, e.Content)
		}
	}
	if info, err := r.root.Lstat(path); err != nil || !folder.SameDisk(c.disk, info) {
		return false
	}
	if e != nil {
		r.withdrawer.withdrawEntry(path)
	}
	defer r.resume(path)
	deleteWhenEmpty := c.attrs.Kind == merkle.Dir
	if deleteWhenEmpty && r.o.Mode == Send {
		entries, _ := r.root.ReadDir(path) // a directory that cannot be listed is held
		deleteWhenEmpty = len(entries) > 0
	}
	if deleteWhenEmpty {
		r.paths.setChange(path, nil)
		r.applier.deferDeletion(path, c.disk)
		return false
	}
	r.catalog.SetRecord(path, nil)
	r.approvals.holdChange(c, why)
	return true
}
