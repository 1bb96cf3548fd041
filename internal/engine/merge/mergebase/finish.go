package mergebase

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/merkle"
)

// A base that is not stored when the node exits is lost if the file is edited before the next start.

// Await stores all bases without the usual delays, and returns when that is done. The loop must not call it.
func (k *Manager) Await(ctx context.Context) error {
	if err := k.loop.Do(ctx, func() { k.awaited++ }); err != nil {
		return err
	}
	defer k.loop.Post(func() { k.awaited-- })
	return k.loop.Await(ctx, func() bool {
		unusable := k.opening && !k.working && !k.Store.Opened()
		return !k.Enabled() || unusable || k.Done()
	})
}

// Finish stores the bases that are left, as far as it gets until the deadline. Call it when the loop and its workers
// have ended.
func (k *Manager) Finish(deadline time.Time) {
	var err error
	switch {
	case !k.Enabled():
	case !k.Done():
		err = k.storeRest(func() bool { return time.Now().After(deadline) })
	case k.Urgent:
		err = k.writeComplete()
	}
	if err != nil {
		k.log.Debug("cannot store merge bases", "cause", err)
	}
}

// completeFile has the root of the tree for which a pass has stored all bases. It lies in the store, and is lost with
// it.
const completeFile = "complete"

// readComplete reads completeFile, and reports whether there is one.
func (k *Manager) readComplete() bool {
	data, err := os.ReadFile(filepath.Join(k.Store.Dir, completeFile))
	if err != nil || len(data) != len(k.completeAt) {
		return false
	}
	k.completeAt = merkle.Hash(data)
	return true
}

// writeComplete writes completeFile, unless it is up to date. Like the store, it need not survive a loss of power.
func (k *Manager) writeComplete() error {
	root := k.tree.Root().State
	if root == k.completeAt {
		return nil
	}
	return os.WriteFile(filepath.Join(k.Store.Dir, completeFile), root[:], 0o600)
}

// storeRest stores the texts in memory, the queued files, and then all others. It stops between two steps if it is
// late.
func (k *Manager) storeRest(late func() bool) error {
	if !k.Store.Opened() {
		if err := k.Store.Open(); err != nil {
			return err
		}
	}
	for texts := range slices.Chunk(k.fresh.All(), FilesPerStep) {
		if err := k.Store.Put(texts); err != nil || late() {
			return err
		}
	}
	if !k.listing || k.working { // the last worker's result was dropped
		var found listing
		for path, e := range k.tree.All("") {
			if found.add(path, e); late() {
				break
			}
		}
		k.listed = found.missingIn(k.Store)
	}
	slices.Reverse(k.listed) // the newest are the most likely to be edited again
	for k.queue.Len()+len(k.listed) > 0 && !late() {
		var texts []basestore.Text
		for _, f := range k.nextFiles(k.queue.Len() == 0) {
			if data, err := k.ReadText(f.path, f.content, f.size); err == nil {
				texts = append(texts, basestore.Text{Hash: f.content, Data: data})
			}
		}
		if err := k.Store.Put(texts); err != nil {
			return err
		}
	}
	return nil
}
