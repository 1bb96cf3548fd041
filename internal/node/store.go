package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/internal/node/storeclient"
	"resonate/merkle"
)

// A folderStore is a node's use of its folder's encrypted store, whether or not the folder has one yet. It adds the
// steps in the folder to those of the client: the scan before a join, publishing before an upload, and passes.
type folderStore struct {
	client      *storeclient.Client
	replica     *replica.Replica
	sendOnly    bool
	log         *slog.Logger
	openPass    func(ctx context.Context, peer string) (io.ReadWriteCloser, error)
	mayBeMember *atomic.Bool // see Node.MayHaveJoined
}

// Store returns the calls for the folder's encrypted store.
func (n *Node) Store() control.StoreUser { return &n.store }

// openStore reads the keys of the folder's store, if it has one.
func (n *Node) openStore() (err error) {
	c := storeclient.Config{
		Replica: n.replica, Folder: n.o.Folder.Dir, SendOnly: n.o.Folder.Mode == replica.Send, Passive: n.o.Passive, Log: n.o.Folder.Log,
		Send:    func(ctx context.Context, bytes int) error { return n.endpoint.WaitSend(ctx, bytes) },
		Receive: func(ctx context.Context, bytes int) error { return n.endpoint.WaitReceive(ctx, bytes) },
		Proxy:   n.o.StoreProxy, CheckDisk: n.o.CheckStoreDisk, Suspension: n.machines.suspension,
		RefuseFusion: func(store members.Key) error { return refuseFusion(n, store) },
	}
	switch {
	case n.o.Folder.Lazy:
		c.Refusal = errors.New("a folder with -lazy cannot use a store, because it does not keep all files: turn -lazy off")
	case n.o.Folder.Witness:
		c.Refusal = errors.New("a witness has no files, and cannot use a store")
	case n.replica.IsGuest():
		c.Refusal = refuseGuest(n.replica.Members(), "use a store")
	case n.carried:
		c.Refusal = errors.New("a carried folder cannot use a store, because the keys would be on its disk")
	}
	n.store = folderStore{replica: n.replica, sendOnly: c.SendOnly, log: c.Log, openPass: n.openPass, mayBeMember: &n.mayBeMember}
	if n.store.client, err = storeclient.Open(c); err == nil {
		n.replica.UseStoreHistory(n.store.client.OpenHistory)
	}
	return err
}

// status describes the store for the replica's status.
func (s *folderStore) status() *control.Store { return s.client.Status() }

// Store implements control.StoreUser.
func (s *folderStore) Store(ctx context.Context) (control.Store, error) {
	s.client.MeasureHistory(ctx)
	return s.client.Describe(ctx)
}

// FlushStore implements control.StoreUser.
func (s *folderStore) FlushStore(ctx context.Context) (control.Store, error) {
	s.publish(ctx)
	s.client.Flush(ctx)
	return s.client.Describe(ctx)
}

// PrepareStore implements control.StoreUser.
func (s *folderStore) PrepareStore(ctx context.Context, a control.StoreAccess) (string, error) {
	return s.client.Prepare(ctx, a)
}

// CreateStore implements control.StoreUser.
func (s *folderStore) CreateStore(ctx context.Context, a control.StoreAccess) error {
	return s.client.Create(ctx, a)
}

// CheckStore implements control.StoreUser.
func (s *folderStore) CheckStore(ctx context.Context) (control.StoreCheck, error) {
	return s.client.Check(ctx)
}

// ResumeStore implements control.StoreUser.
func (s *folderStore) ResumeStore(ctx context.Context) error { return s.client.Resume(ctx) }

// RemoveStore implements control.StoreUser.
func (s *folderStore) RemoveStore(ctx context.Context) error { return s.client.Remove(ctx) }

// JoinStore implements control.StoreUser.
func (s *folderStore) JoinStore(ctx context.Context, a control.StoreAccess, merge bool) (j control.StoreJoin, err error) {
	err = s.client.Join(ctx, a, func(peek func() (*merkle.Tree, error)) (_ bool, err error) {
		if !merge {
			j.Preview, err = s.preview(ctx, peek)
		}
		return j.Preview == nil, err
	})
	if err == nil && j.Preview == nil {
		s.mayBeMember.Store(true)
	}
	return j, err
}

// preview compares the folder with the tree in a store. It returns nil if the folder is empty.
func (s *folderStore) preview(ctx context.Context, peek func() (*merkle.Tree, error)) (*control.StorePreview, error) {
	if err := scanShown(ctx, s.replica, func(p control.Progress) error { logScan(s.log, "scanning this folder", p); return nil }); err != nil {
		return nil, err
	}
	status, err := s.replica.Status(ctx)
	held := len(status.Held) + status.HeldMore
	if err != nil || status.Files+status.Symlinks+held == 0 {
		return nil, err
	}
	tree, err := peek()
	if err != nil {
		return nil, err
	}
	c, err := compareTrees(treePages(ctx, s.replica), func() (control.TreePage, error) { return pageOf(tree), nil })
	root := tree.Root()
	return &control.StorePreview{
		Files: root.Files + root.Symlinks, Bytes: root.Bytes, Held: held, Same: c.Same,
		OnlyHere: control.StorePaths(c.OnlyHere), OnlyThere: control.StorePaths(c.OnlyThere), Differing: control.StorePaths(c.Differing),
	}, err
}

// pageOf lists a whole tree, with the fields that compareTrees reads.
func pageOf(tree *merkle.Tree) (page control.TreePage) {
	for path, e := range tree.All("") {
		if !e.Live() {
			continue
		}
		entry := control.TreeEntry{Path: path, Kind: e.Kind.String(), Target: e.Target}
		if e.Kind == merkle.File {
			entry.Hash = e.Content.String()
		}
		page.Entries = append(page.Entries, entry)
	}
	slices.SortFunc(page.Entries, func(a, b control.TreeEntry) int { return dryrun.ComparePaths(a.Path, b.Path) })
	return page
}

// PreviewOf converts the preview of joining a store.
func PreviewOf(p control.StorePreview) Preview {
	return Preview{
		Inviter: StoreName, Files: p.Files, Bytes: p.Bytes, Here: p.Same + p.OnlyHere.Count + p.Differing.Count, Held: p.Held,
		Compared: Comparison{Same: p.Same, OnlyHere: Paths(p.OnlyHere), OnlyThere: Paths(p.OnlyThere), Differing: Paths(p.Differing)},
	}
}

// StoreName stands for the store where a peer's name is shown.
const StoreName = "the store"

// WaitStored implements control.StoreUser.
func (s *folderStore) WaitStored(ctx context.Context, path string) error {
	if !s.client.InUse() {
		return s.replica.Wait(ctx, path)
	}
	if err := s.replica.WaitFor(ctx, path, replica.ConnectedPeersIfAny); err != nil {
		return err
	}
	err := s.client.Sync(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(errStoreBehind, control.ErrTimeout)
	}
	if err != nil && !errors.Is(err, control.ErrPaused) {
		return fmt.Errorf("sync with the store: %w", err)
	}
	return err
}

var errStoreBehind = errors.New("the store is not up to date yet")

// lastChangesTime is how long a node that stops waits for its last changes to be published, so that they are uploaded.
const lastChangesTime = time.Second

// publish waits that long for the last changes to be published, if the folder uses a store.
func (s *folderStore) publish(ctx context.Context) {
	if s.client.InUse() {
		ctx, cancel := context.WithTimeout(ctx, lastChangesTime)
		defer cancel()
		_ = passFolder{s.replica}.Publish(ctx) // the next start finds the rest
	}
}
