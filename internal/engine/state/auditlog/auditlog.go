// Package auditlog records a replica's changes in the audit, and sends them to event listeners.
//
// The loop waits for neither. Each group commit syncs the audit before the index, so that after a crash the audit has
// all that the index has. A slow listener loses events.
//
// A record names both the peer that sent a version and the author that the version states. Entries are not signed, so
// any member can name any other as author. If a version names this node, the record adds what this node knows of it
// (audit.Claim).
package auditlog

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/problems"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// A Host is what a Writer needs of its replica.
type Host interface {
	// NodeName returns the name of a member, or "" if it is unknown.
	NodeName(n merkle.NodeID) string
}

// A Writer is the audit and the event feed of one folder. It belongs to the replica's loop, except where a method says
// otherwise. Until Open is called, it keeps no records.
type Writer struct {
	// Moved, if not nil, reports whether a path is part of a move. Peers derive versions there in this node's name.
	Moved func(path string) bool

	self     merkle.NodeID
	folder   *folder.Folder
	catalog  *catalog.Catalog
	loop     *loop.Loop
	problems *problems.Set
	host     Host
	log      *slog.Logger

	audit   *audit.Log // nil: not open
	feed    control.Feed
	applied control.Feed // has only the events of that kind
	due     time.Time    // when the audit is written at the latest; zero: no record waits
	writing bool         // a worker is writing it
	merges  []merge      // the latest, oldest first
}

// New returns the Writer of a folder.
func New(f *folder.Folder, cat *catalog.Catalog, l *loop.Loop, p *problems.Set, host Host, log *slog.Logger) *Writer {
	return &Writer{self: f.Marker.Node, folder: f, catalog: cat, loop: l, problems: p, host: host, log: log}
}

// Close closes the audit, if it was opened.
func (j *Writer) Close() {
	if j.audit != nil {
		j.audit.Close()
	}
}

// Listen calls report with each event until ctx ends. Any goroutine may call it.
func (j *Writer) Listen(ctx context.Context, report func(control.Event) error) error {
	return j.feed.Listen(ctx, report)
}

// ListenToApplied is Listen for the changes that come from peers. No other event is built for it.
func (j *Writer) ListenToApplied(ctx context.Context, report func(control.Event) error) error {
	return j.applied.Listen(ctx, report)
}

// HasListeners reports whether anybody listens to events. Any goroutine may call it.
func (j *Writer) HasListeners() bool { return j.feed.HasListeners() }

const (
	auditDelay = time.Second // how long records wait for a group commit
	auditMany  = 4096        // how many records may wait for one
	auditRetry = 5 * time.Second
	// segmentSize bounds what a start and a search read of the audit: its last file, which has no index yet.
	segmentSize = 1 << 20
)

// ProblemPath is the path under which problems with the audit are reported.
const ProblemPath = folder.StateDir + "/audit"

const auditOwner problems.Owner = "audit"

// Dir returns the audit's directory in a node's state directory.
func Dir(state string) string { return filepath.Join(state, "audit") }

// Open starts the audit with a record that names the program's version. A fault in its files shows at the first write,
// and stops nothing else.
func (j *Writer) Open(version string) {
	j.audit = &audit.Log{Dir: Dir(j.folder.State), SegmentSize: segmentSize}
	j.Add(audit.Record{Kind: audit.Started, Cause: version})
}

// Add adds a record to the audit, and sends it as an event.
func (j *Writer) Add(rec audit.Record) {
	if j.audit == nil {
		return
	}
	rec = j.AddSilently(rec)
	if j.feed.HasListeners() {
		j.feed.Publish(eventOf(rec, j.self, j.host.NodeName))
	}
	if rec.Kind == audit.Applied && j.applied.HasListeners() {
		j.applied.Publish(eventOf(rec, j.self, j.host.NodeName))
	}
}

// AddSilently adds a record without sending an event. It returns the record as the audit has it.
func (j *Writer) AddSilently(rec audit.Record) audit.Record {
	if j.audit == nil {
		return rec
	}
	rec.Time = time.Now()
	if rec.Peer.IsZero() && rec.Author == j.self {
		rec.Author = merkle.NodeID{} // the default
	}
	j.audit.Add(rec)
	if j.due.IsZero() {
		j.due = rec.Time.Add(auditDelay)
	}
	return rec
}

// Emit sends an event that is not kept in the audit.
func (j *Writer) Emit(e control.Event) {
	if j.feed.HasListeners() {
		e.Time = time.Now()
		j.feed.Publish(e)
	}
}

// EmitLock sends the record of a lock as an event, without keeping it. delegated and since are as in control.Event. A
// zero since is left out.
func (j *Writer) EmitLock(rec audit.Record, delegated bool, since time.Time) {
	if !j.feed.HasListeners() {
		return
	}
	if rec.Time.IsZero() {
		rec.Time = time.Now()
	}
	e := eventOf(rec, j.self, j.host.NodeName)
	e.Delegated = delegated
	if !since.IsZero() {
		e.Since = &since
	}
	j.feed.Publish(e)
}

// NodeName returns a node as events name it.
func (j *Writer) NodeName(n merkle.NodeID) *control.NodeName {
	return &control.NodeName{ID: n.String(), Name: j.host.NodeName(n)}
}

// WriteWhenDue writes the records that no group commit has written in time.
func (j *Writer) WriteWhenDue(now time.Time) {
	if j.writing || j.due.IsZero() {
		return
	}
	if wait := j.due.Sub(now); wait > 0 && j.audit.Waiting() < auditMany {
		j.loop.WakeIn(wait)
		return
	}
	j.due, j.writing = time.Time{}, true
	j.loop.Go(func() {
		err := j.Write()
		j.loop.Post(func() { j.written(err) })
	})
}

// Write writes the records that were added so far. Any goroutine may call it.
func (j *Writer) Write() error {
	if err := j.folder.Root.At("commit.audit"); err != nil {
		return err
	}
	return j.audit.Flush()
}

// Search begins a search among the written records. Any goroutine may call it.
func (j *Writer) Search() (*audit.Search, error) { return j.audit.Search() }

// Sync puts the written records on the disk. Any goroutine may call it.
func (j *Writer) Sync() error { return j.audit.Sync() }

// written handles the result of a write.
func (j *Writer) written(err error) {
	j.writing = false
	if err == nil {
		j.problems.Clear(auditOwner, ProblemPath)
		return
	}
	j.problems.Report(auditOwner, ProblemPath, "cannot write the audit log, so records may be lost: "+err.Error(), "free space, or make the state directory "+j.folder.State+" writable; syncing continues")
	j.due = time.Now().Add(auditRetry)
}

// Place writes the audit, and returns where it is and how much could not be written. The loop must not call it.
func (j *Writer) Place(ctx context.Context) (control.AuditPlace, error) {
	if err := j.loop.Do(ctx, func() {}); err != nil { // so that the records of earlier changes are added
		return control.AuditPlace{}, err
	}
	p := control.AuditPlace{State: j.folder.State}
	if err := j.Write(); err != nil {
		p.Unwritten, p.Cause = j.audit.Waiting(), err.Error()
	}
	return p, nil
}
