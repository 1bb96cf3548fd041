package replica

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/inspect/check"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file implements resonate check, which verifies the index against the folder. Package check finds the
// differences, and calls the methods here to repair them.

// Check implements control.Daemon.
func (r *Replica) Check(ctx context.Context, o control.CheckOptions, report func(control.CheckReport) error) error {
	q := check.Request{Folder: r.folder, Catalog: r.catalog, Events: r.events, Log: r.log, Options: o, Report: report}
	return check.Run(ctx, q, r.index, r.loop, checkHost{r})
}

// CheckAlone is Check for a folder without a daemon. It claims the folder while it runs. Without Repair it changes
// neither the folder nor the state. Of o it needs Dir, StateHome and Log.
func CheckAlone(ctx context.Context, o Options, how control.CheckOptions, report func(control.CheckReport) error) (err error) {
	dir, err := folder.Visit(o.folder())
	if err != nil {
		return err
	}
	defer dir.Close()
	return check.RunAlone(ctx, check.Request{Folder: dir, Log: o.Log, Options: how, Report: report})
}

// A checkHost implements check.Daemon.
type checkHost struct{ r *Replica }

func (h checkHost) Scanning() bool { return h.r.scanner.scanIsDue() }

// Settled reports whether no work is pending at path. Only then is a difference between disk and index a fault.
func (h checkHost) Settled(path string) bool {
	p := h.r.at(path)
	if h.r.backlog.awaitsMove(path) || h.r.goneDirs.covers(path) { // it may have no change of its own
		return false
	}
	return !p.is(unpublished) && !h.r.paths.inUnreadDir(path) && len(p.incoming) == 0 && !p.is(deletePending)
}

// RepairChange handles a user's change that the daemon has missed, by scanning its path.
func (h checkHost) RepairChange(it check.Item) (done string, repaired bool) {
	h.r.scanner.scanPath(it.Path, changecheck.ByEvent)
	h.r.approvals.triageFound()
	p := h.r.at(it.Path)
	if p.held.local() {
		return "held: it was changed here, and this node is receive-only", p.is(unpublished)
	}
	return "sent as a change", p.is(unpublished)
}

// RepairContent fetches the synced content again for a file that changed although no program wrote to it. The damaged
// content goes to the history. It is never published unless the user approves it.
func (h checkHost) RepairContent(it check.Item) (done string, repaired bool) {
	r := h.r
	rec := r.catalog.Record(it.Path)
	if rec == nil || !merkle.SameEntry(r.tree.Get(it.Path), it.Entry) || r.at(it.Path).is(unpublished) {
		return "it changed during the check: check again", false
	}
	if it.Content.Root() == it.Entry.Content {
		r.markForComparison(it.Path)
		return "it now matches the synced version: record updated", true
	}
	attrs := it.Entry.Attributes
	attrs.Content = it.Content.Root()
	r.approvals.holdChange(&change{path: it.Path, attrs: &attrs, disk: folder.DiskOf(it.Info), blocks: it.Content, trigger: changecheck.ByScan},
		hold.Hold{Reason: index.HeldDamaged})
	rec.Distrust()
	r.markChanged(it.Path)
	r.backlog.reinstate(it.Path)
	return h.fromPeers("the file goes to the history, and the synced version is fetched from a peer")
}

// RepairRecord records a path again from what is on disk. A synced file that is missing is fetched again.
func (h checkHost) RepairRecord(it check.Item) (done string, repaired bool) {
	r := h.r
	if r.at(it.Path).is(unpublished) || len(r.at(it.Path).incoming) > 0 {
		return "it changed during the check: check again", false
	}
	r.dropDisk(it.Path)
	if it.Entry.Live() && it.Info.Kind == 0 {
		r.backlog.fetchFirst(it.Path, nil)
		return h.fromPeers("fetched again from a peer")
	}
	r.markForScan(it.Path)
	return "record updated", true
}

// fromPeers returns the result of a repair that needs a peer. Without a connected one, the repair counts as not done
// yet.
func (h checkHost) fromPeers(done string) (string, bool) {
	if len(h.r.peers) == 0 {
		return done + ", as soon as one is connected", false
	}
	return done, true
}
