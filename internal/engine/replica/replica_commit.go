package replica

import (
	"cmp"
	"errors"
	"sync"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/index"
)

// Package catalog commits changed paths to the index in groups. This file supplies their stored form, and keeps the
// order that crash recovery relies on: the folder's files and the log of intents are on the disk before the index that
// describes them.

// finalCommit saves the remaining state when Run ends. clean says that the files match their records.
func (r *Replica) finalCommit(clean bool) error {
	if err := r.rules.Save(); err != nil {
		r.log.Warn("cannot save the state of the ignore rules", "err", err)
	}
	if clean {
		r.audit.Add(audit.Record{Kind: audit.Ended})
	}
	for path := range r.paths.with(changedHere) { // the times may not show a change of attributes to the next scan
		if rec := r.catalog.Record(path); rec != nil && rec.Looked > 0 {
			rec.MarkForReread(catalog.Attributes)
			r.catalog.MarkDirty(path)
		}
	}
	r.flusher = nil // versions that wait for a flush are no longer applied
	return r.catalog.FinalCommit(clean)
}

// A catalogHost implements catalog.Host.
type catalogHost struct{ r *Replica }

func (h catalogHost) Save(path string) index.Change { return h.r.savePath(path) }
func (h catalogHost) Meta(clean bool) *index.Meta   { return h.r.meta(clean) }
func (h catalogHost) OldestIntent() uint64          { return h.r.flusher.Oldest() }
func (h catalogHost) Committed(err error, group []index.Change) {
	h.r.approvals.synced(err, group)
	for _, c := range group {
		if c.Record == nil { // a dropped tombstone, which no other count includes
			h.r.worked += c.Len()
		}
	}
}

// BeforeIndex makes the audit log, the log of intents and the files of the changes in group durable before the index is
// written. The three syncs run concurrently, so that the file system can combine them. A failure of the audit log does
// not stop the commit: it is retried and reported elsewhere.
func (h catalogHost) BeforeIndex(meta *index.Meta, group []index.Change) error {
	r := h.r
	auditErr := r.audit.Write()
	r.backups.Advance(meta, len(group) > 0)
	var logErr error
	var syncs sync.WaitGroup
	syncs.Go(func() { auditErr = errors.Join(auditErr, r.audit.Sync()) })
	syncs.Go(func() { logErr = r.intents.SyncEarlier() })
	err := r.syncFolder(group)
	if syncs.Wait(); auditErr != nil {
		r.log.Debug("cannot write the audit log before the index", "cause", auditErr)
	}
	return cmp.Or(err, logErr)
}

func (h catalogHost) Failed(err error) {
	if err == nil {
		h.r.problems.Clear(indexOwner, folder.StateDir)
		return
	}
	h.r.problems.Report(indexOwner, folder.StateDir, "state cannot be written: "+err.Error(), "free space, or make the state directory "+h.r.folder.State+" writable")
}

func (h catalogHost) Queued(path string) bool {
	for _, p := range h.r.peers {
		if p.IsQueued(path) {
			return true
		}
	}
	return false
}

// syncFolder flushes the files of a group of changes to the disk. It runs in the worker that commits.
func (r *Replica) syncFolder(group []index.Change) error {
	err := r.root.At("commit.sync")
	if err == nil {
		err = r.catalog.SyncFolder(group)
	}
	if err != nil && !errors.Is(err, catalog.ErrChanged) {
		return &syncError{r.root.Name(), err}
	}
	return err
}
