package replica

import (
	"context"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/check"
	"resonate/replica/internal/evidence"
)

// Check implements control.Daemon.
func (r *Replica) Check(ctx context.Context, o control.CheckOptions, report func(control.CheckReport) error) error {
	q := check.Request{Folder: r.folder, Catalog: r.catalog, Log: r.log, Options: o, Report: report}
	return check.Run(ctx, q, r.index, r.loop, checkHost{r})
}

// CheckAlone is Check for a folder without a daemon. It claims the folder while it runs. Without Repair it changes
// neither the folder nor the state. Of o it needs Dir, StateHome and Log.
func CheckAlone(ctx context.Context, o Options, how control.CheckOptions, report func(control.CheckReport) error) (err error) {
	p, err := folder.Visit(o.folder())
	if err != nil {
		return err
	}
	defer p.Close()
	r := &Replica{o: o, log: o.Log, folder: p, root: p.Root, rules: p.Rules, self: p.Marker.Node}
	r.initState()
	if err := r.marks.Load(); err != nil {
		return err
	}
	defer r.marks.Close()
	return check.RunAlone(ctx, check.Request{Folder: p, Catalog: r.catalog, Log: r.log, Options: how, Report: report}, checkHost{r})
}

// recorded returns what is known of a path.
func (r *Replica) recorded(path string) check.Item {
	it := check.Item{Path: path, Entry: r.tree.Get(path)}
	if rec := r.catalog.Record(path); rec != nil {
		it.Disk, it.Suspect = rec.Disk(), rec.Suspect
	}
	it.Ignored, it.Left = r.catalog.IgnoresKnown(path) || r.isShelved(path), r.at(path).is(leftBehind)
	it.HasBelow = it.Entry.IsDir() || it.Disk.Kind == merkle.Dir || r.tree.HasLive(path)
	return it
}

// A checkHost is a replica as package check needs it.
type checkHost struct{ r *Replica }

func (h checkHost) Recorded(path string) check.Item             { return h.r.recorded(path) }
func (h checkHost) Ignores(path string, isDir bool) bool        { return h.r.ignores(path, isDir) }
func (h checkHost) BusyWriting(path string) bool                { return h.r.busyWriting(path) }
func (h checkHost) Touched(d index.Disk, now beneath.Info) bool { return evidence.TouchedSince(d, now) }
func (h checkHost) Scanned() bool                               { return h.r.scanned }
func (h checkHost) Scanning() bool                              { return h.r.scans > 0 || len(h.r.rescan) > 0 }
func (h checkHost) FlushEvents(ctx context.Context) error       { return h.r.watcher.Flush(ctx) }
func (h checkHost) RecordChanged(path string)                   { h.r.markChanged(path) }
func (h checkHost) Load(path string, rec index.Record)          { h.r.loadPath(path, rec) }
func (h checkHost) Loaded()                                     { h.r.findLeft() }
func (h checkHost) Save(path string) index.Change               { return h.r.savePath(path) }

func (h checkHost) Settled(path string) bool {
	p := h.r.at(path)
	return !p.is(unpublished) && !h.r.inUnreadDir(path) && len(p.incoming) == 0 && !p.is(deletePending)
}

func (h checkHost) RepairChange(it check.Item) (done string, mended bool) {
	h.r.scanPath(it.Path, false)
	p := h.r.at(it.Path)
	if p.held.local() {
		return "held: it was created here, and this node is receive-only", p.is(unpublished)
	}
	return "sent as a change", p.is(unpublished)
}

// RepairContent fetches the synced content again for a file that changed although no program wrote to it. The damaged
// content goes to the history. It is never published unless the user approves it.
func (h checkHost) RepairContent(it check.Item) (done string, mended bool) {
	r := h.r
	rec := r.catalog.Record(it.Path)
	if rec == nil || !merkle.SameEntry(r.tree.Get(it.Path), it.Entry) || r.at(it.Path).is(unpublished) {
		return "it changed during the check: check again", false
	}
	if it.Content.Root() == it.Entry.Content {
		r.scanPath(it.Path, true)
		return "it now matches the synced version: record updated", true
	}
	attrs := it.Entry.Attributes
	attrs.Content = it.Content.Root()
	r.holdChange(&change{path: it.Path, attrs: &attrs, disk: folder.DiskOf(it.Info), blocks: it.Content, scan: true}, heldSuspect, time.Now())
	rec.Distrust()
	r.markChanged(it.Path)
	r.reinstate(it.Path)
	return h.fromPeers("the file goes to the history, and the synced version is fetched from a peer")
}

// RepairRecord records a path again from what is on disk. A synced file that is missing is fetched again.
func (h checkHost) RepairRecord(it check.Item) (done string, mended bool) {
	r := h.r
	if r.at(it.Path).is(unpublished) || len(r.at(it.Path).incoming) > 0 {
		return "it changed during the check: check again", false
	}
	r.dropDisk(it.Path)
	if it.Entry.Live() && it.Info.Kind == 0 {
		r.fetchFirst(it.Path, nil)
		return h.fromPeers("fetched again from a peer")
	}
	r.scanPath(it.Path, false)
	return "record updated", true
}

// fromPeers returns the report of a repair that needs a peer, and whether one is connected.
func (h checkHost) fromPeers(done string) (string, bool) {
	if len(h.r.peers) == 0 {
		return done + ", as soon as one is connected", false
	}
	return done, true
}
