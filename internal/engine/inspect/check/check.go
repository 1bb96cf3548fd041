// Package check verifies the index and the catalog against the folder, and optionally repairs what differs.
//
// Run checks beside a running replica, and asks its loop for one page of paths at a time. A difference may then be only
// a change in flight. So the check looks again when the loop has caught up, and reports the difference only if it is
// still the same. RunAlone checks a folder on which no daemon runs.
package check

import (
	"context"
	"log/slog"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/events"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/timers"
)

// MakeReadable is the remedy for a file or directory that cannot be read.
const MakeReadable = "make it readable for this user"

// A Daemon is a running replica. Its methods are called on its loop. Each Repair method returns what
// it has done, in words, and whether that repairs the difference.
type Daemon interface {
	// Settled reports whether no change and no peer's version is under way at a path.
	Settled(path string) bool
	// Scanning reports whether a scan is running or due.
	Scanning() bool
	// RepairContent fetches the synced content of a damaged file again.
	RepairContent(it Item) (done string, repaired bool)
	// RepairRecord records a path again from what is on disk.
	RepairRecord(it Item) (done string, repaired bool)
	// RepairChange publishes a change that the replica had missed.
	RepairChange(it Item) (done string, repaired bool)
}

// A Request is a check of one folder.
type Request struct {
	Folder  *folder.Folder
	Catalog *catalog.Catalog // nil for RunAlone
	Events  *events.Source   // nil for RunAlone
	Log     *slog.Logger
	Options control.CheckOptions
	Report  func(control.CheckReport) error // gets the differences, the progress, and at last the summary
}

// A checker is the state of one check.
type checker struct {
	Request
	ctx   context.Context
	index *index.Index

	daemon Daemon               // nil in RunAlone
	loop   func(f func()) error // runs f where the replica's state may be used

	left   map[string][]index.Intent // by path: the intents that are not in the index yet
	copies []string                  // the conflict copies that they may have made
	held   map[string]bool           // in RunAlone: the paths whose changes the daemon holds
	moved  []string                  // sources and targets of moves that are not in the index yet
	fixes  []index.Change            // what RunAlone commits at its end

	sum      control.CheckSummary
	total    merkle.Summary
	reported time.Time // when progress was last reported
	begun    time.Time
	buf      []byte

	broken error // the error of report while a file was being read
}

// Run checks the index x and the folder of a running replica, whose loop is l.
func Run(ctx context.Context, q Request, x *index.Index, l *loop.Loop, d Daemon) error {
	c := &checker{Request: q, ctx: ctx, index: x, daemon: d, begun: time.Now()}
	c.loop = func(f func()) error { return l.Do(ctx, f) }
	if err := c.until(c.Catalog.Scanned); err != nil {
		return err
	}
	if err := c.checkIndex(); err != nil {
		return err
	}
	return c.checkFolder()
}

// maxRounds is how often the checker looks again at a path that keeps changing.
const maxRounds = 10

// until waits until cond holds. It calls cond in the loop.
func (c *checker) until(cond func() bool) error {
	for {
		var done bool
		if err := c.loop(func() { done = cond() }); err != nil || done {
			return err
		}
		if err := timers.Sleep(c.ctx, 10*time.Millisecond); err != nil {
			return err
		}
		if err := c.progress(); err != nil {
			return err
		}
	}
}

// found reports a difference, and repairs it if asked to.
func (c *checker) found(it Item, f *finding) error {
	d := &control.Difference{Path: it.Path, What: f.what, Expected: f.expected, Found: f.found}
	if c.Options.Repair {
		if err := c.repair(it, d); err != nil {
			return err
		}
	}
	return c.reportDifference(d)
}

func (c *checker) reportDifference(d *control.Difference) error {
	c.sum.Differences++
	if d.Repaired {
		c.sum.Repaired++
	}
	return c.Report(control.CheckReport{Difference: d})
}

// progressInterval is how often a check reports its progress.
const progressInterval = 200 * time.Millisecond

func (c *checker) progress() error {
	now := time.Now()
	if now.Sub(c.reported) < progressInterval {
		return nil
	}
	c.reported = now
	p := &control.Progress{What: "check", Files: c.sum.Files, FilesTotal: max(c.total.Files, c.sum.Files), SecondsLeft: -1}
	if c.Options.Read {
		p.Bytes, p.BytesTotal = c.sum.BytesRead, max(c.total.Bytes, c.sum.BytesRead)
		if took := now.Sub(c.begun).Seconds(); took > 0.5 && p.Bytes > 0 {
			p.BytesPerSecond = float64(p.Bytes) / took
			p.SecondsLeft = float64(p.BytesTotal-p.Bytes) / p.BytesPerSecond
		}
	}
	return c.Report(control.CheckReport{Progress: p})
}
