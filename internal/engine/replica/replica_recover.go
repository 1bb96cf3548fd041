package replica

import (
	"resonate/internal/engine/safety/recovery"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A run that was killed may have changed files without committing that to the index. It logged an intent before each
// such change. Package recovery compares those intents with the disk at the next start, and this file applies its
// findings to the tree and the records.

// recoverFrom finishes or discards the changes whose intents the last run has left.
func (r *Replica) recoverFrom(intents []index.Intent) error {
	return recovery.Run(recovery.Config{
		Unclean: r.unclean, Deletion: triage.Fingerprint(nil), Folder: r.folder, History: r.history, Catalog: r.catalog, Journal: r.audit,
		Temps: r.temps, Parts: r.backlog.parts, Sessions: r.sessions, Crash: r.lostVersions, Host: recoveryHost{r}, Records: recoveryHost{r}, Log: r.log,
	}, intents)
}

// A recoveryHost implements recovery.Host and recovery.Records.
type recoveryHost struct{ r *Replica }

func (h recoveryHost) SetDisk(path string, d index.Disk, b merkle.BlockList) { h.r.setDisk(path, d, b) }
func (h recoveryHost) DropDisk(path string)                                  { h.r.dropDisk(path) }
func (h recoveryHost) RecordOtherNames(path string, d index.Disk) {
	h.r.applier.recordOtherNames(path, d)
}
func (h recoveryHost) Removed(path string, by reconcile.Author) int {
	return h.r.receiver.removed(path, by)
}
func (h recoveryHost) KeepsMTime(d index.Disk, e *merkle.Entry) bool {
	return h.r.metadata.KeepsMTime(d, e)
}
func (h recoveryHost) MatchesRecords(dir, at string) bool {
	return h.r.receiver.matchesRecords(dir, at)
}
func (h recoveryHost) InWritable(path string, f func() error) error {
	return h.r.placer.InWritable(path, f)
}

// Moved repeats in the tree a move that the last run made on the disk. note is the entry of its move note, or nil if
// the intent has none.
func (h recoveryHost) Moved(from, to string, by reconcile.Author, note *merkle.Entry) {
	r, op := h.r, &treeOp{from: from, to: to, by: by}
	if note != nil {
		op.note = reconcile.NoteIn(note)
	}
	if op.note == nil {
		op.noted = by.Node == r.self && r.publisher.leavesNote(from, to)
		r.publisher.enterOwnMove(op)
		return
	}
	r.publisher.relocate(op)
	r.notes.Add(op.note)
	// After a power loss, a new stamp could cover later edits that were sent, and that the disk has lost.
	if !r.unclean {
		r.notes.Recovered(op.note, op.carried)
	}
}

func (h recoveryHost) Load(path string, rec index.Record) {
	r := h.r
	r.links.Synced.Remove(path, r.tree.Get(path))
	r.bases.Untrack(path)
	if rec.Entry == nil {
		r.catalog.PutEntry(path, nil)
	}
	r.loadPath(path, rec)
	if n := reconcile.ParseNote(path, rec.Entry); n != nil { // a recovered move may have to withdraw it
		r.notes.Notes.Put(n)
	}
}

func (h recoveryHost) PutEntry(path string, e *merkle.Entry) {
	h.r.catalog.PutEntry(path, e)
	h.r.links.Synced.Add(path, e)
}

func (h recoveryHost) Published(path string, e *merkle.Entry) {
	h.r.bases.NoteReplaced(path, h.r.tree.Get(path), e)
	h.r.setSyncedSilently(path, e)
}

// ResumeBatch queues the rest of a batch that was applied in part. It returns the temporary files that the queued
// versions still need.
func (h recoveryHost) ResumeBatch(intents []index.Intent) map[string]bool {
	h.r.receiver.resumeBatch(intents)
	temps := make(map[string]bool)
	for _, queue := range h.r.paths.queues() {
		for _, in := range queue {
			temps[in.content.Temp()] = true
		}
	}
	return temps
}
