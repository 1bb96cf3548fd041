package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/replica"
	"resonate/internal/node/storeclient"
	"resonate/merkle"
)

// openStore reads the keys of the folder's store, if it has one.
func (n *Node) openStore() (err error) {
	c := storeclient.Config{
		Replica: n.replica, Folder: n.o.Folder.Dir, SendOnly: n.o.Folder.Mode == replica.Send, Passive: n.o.Passive, Log: n.o.Folder.Log,
		Send:    func(ctx context.Context, bytes int) error { return n.endpoint.WaitSend(ctx, bytes) },
		Receive: func(ctx context.Context, bytes int) error { return n.endpoint.WaitReceive(ctx, bytes) },
		Proxy:   n.o.StoreProxy, CheckDisk: n.o.CheckStoreDisk,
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
	if n.store, err = storeclient.Open(c); err == nil {
		n.replica.UseStoreHistory(n.store.OpenHistory)
	}
	return err
}

// storeStatus describes the store for the replica's status.
func (n *Node) storeStatus() *control.Store { return n.store.Status() }

// Store implements control.StoreUser.
func (n *Node) Store(ctx context.Context) (control.Store, error) {
	n.store.MeasureHistory(ctx)
	return n.store.Describe(ctx)
}

// FlushStore implements control.StoreUser.
func (n *Node) FlushStore(ctx context.Context) (control.Store, error) {
	n.publishForStore(ctx)
	n.store.Flush(ctx)
	return n.store.Describe(ctx)
}

// PrepareStore implements control.StoreUser.
func (n *Node) PrepareStore(ctx context.Context, a control.StoreAccess) (string, error) {
	return n.store.Prepare(ctx, a)
}

// CreateStore implements control.StoreUser.
func (n *Node) CreateStore(ctx context.Context, a control.StoreAccess) error {
	return n.store.Create(ctx, a)
}

// CheckStore implements control.StoreUser.
func (n *Node) CheckStore(ctx context.Context) (control.StoreCheck, error) { return n.store.Check(ctx) }

// ResumeStore implements control.StoreUser.
func (n *Node) ResumeStore(ctx context.Context) error { return n.store.Resume(ctx) }

// RemoveStore implements control.StoreUser.
func (n *Node) RemoveStore(ctx context.Context) error { return n.store.Remove(ctx) }

// JoinStore implements control.StoreUser.
func (n *Node) JoinStore(ctx context.Context, a control.StoreAccess, merge bool) (j control.StoreJoin, err error) {
	err = n.store.Join(ctx, a, func(peek func() (*merkle.Tree, error)) (_ bool, err error) {
		if !merge {
			j.Preview, err = n.previewStore(ctx, peek)
		}
		return j.Preview == nil, err
	})
	if err == nil && j.Preview == nil {
		n.mayBeMember.Store(true)
	}
	return j, err
}

// previewStore compares the folder with the tree in a store. It returns nil if the folder is empty.
func (n *Node) previewStore(ctx context.Context, peek func() (*merkle.Tree, error)) (*control.StorePreview, error) {
	if err := n.scanShown(ctx, func(p control.Progress) error { n.logScan("scanning this folder", p); return nil }); err != nil {
		return nil, err
	}
	status, err := n.replica.Status(ctx)
	held := len(status.Held) + status.HeldMore
	if err != nil || status.Files+status.Symlinks+held == 0 {
		return nil, err
	}
	tree, err := peek()
	if err != nil {
		return nil, err
	}
	c, err := compareTrees(n.treePages(ctx), func() (control.TreePage, error) { return pageOf(tree), nil })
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
		Compared: Comparison{p.Same, Paths(p.OnlyHere), Paths(p.OnlyThere), Paths(p.Differing)},
	}
}

// StoreName stands for the store where a peer's name is shown.
const StoreName = "the store"

// WaitStored implements control.StoreUser.
func (n *Node) WaitStored(ctx context.Context, path string) error {
	if !n.store.InUse() {
		return n.replica.Wait(ctx, path)
	}
	if err := n.replica.WaitConnected(ctx, path); err != nil {
		return err
	}
	err := n.store.Sync(ctx)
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

// publishForStore waits for that.
func (n *Node) publishForStore(ctx context.Context) {
	if n.store.InUse() {
		ctx, cancel := context.WithTimeout(ctx, lastChangesTime)
		defer cancel()
		_ = passFolder{n.replica}.Publish(ctx) // the next start finds the rest
	}
}
