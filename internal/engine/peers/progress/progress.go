// Package progress counts long transfers, for the status. Its types belong to the replica's loop.
//
// A transfer lasts until the sender has nothing left to read or to send. The sender announces only a few thousand files
// ahead, so it also tells the receiver the total. Directories are not counted.
package progress

import (
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A transfer with at least this many files or bytes is shown in the status. A smaller one is over before a person
// could read about it, unless the line is slow.
const (
	LongFiles = 200
	LongBytes = 32 << 20
)

// longTime is when a smaller transfer counts as long, if it is still moving.
const longTime = 2 * time.Second

// A Count is a number of files and their size.
type Count control.Work

// Of counts one version. nil stands for a move or a recursive deletion.
func Of(e *merkle.Entry) Count {
	if e == nil {
		return OfChange(nil)
	}
	return OfChange(&e.Attributes)
}

// OfChange counts a change that is not published yet. nil stands for a deletion.
func OfChange(a *merkle.Attributes) Count {
	switch {
	case a == nil:
		return Count{Files: 1}
	case a.Kind == merkle.Dir:
		return Count{}
	}
	return Count{1, a.Size}
}

// OfFound counts a file that is still to be read, unless it looks like its synced version, which may be nil.
func OfFound(info safefs.Info, synced *merkle.Entry) Count {
	if info.Kind != safefs.File || synced.Live() && synced.Size == info.Size && synced.MTime == info.MTime {
		return Count{}
	}
	return Count{1, info.Size}
}

// OfBundle counts the files that travel with a directory.
func OfBundle(b merkle.Bundle) Count { return Count{len(b), b.Bytes()} }

// Plus returns the sum of two counts.
func (c Count) Plus(d Count) Count { return Count{c.Files + d.Files, c.Bytes + d.Bytes} }

func (c Count) atLeast(d Count) Count { return Count{max(c.Files, d.Files), max(c.Bytes, d.Bytes)} }

// Scan describes a scan that has read some files, and has found others.
func Scan(read merkle.Summary, unread int) *control.Progress {
	return &control.Progress{What: "scan", Files: read.Files, FilesTotal: read.Files + unread, Bytes: read.Bytes, SecondsLeft: -1}
}

// window is the least time over which a rate is measured, once the transfer has lasted that long.
const window = 3 * time.Second

// A meter measures the recent rate of a transfer. The average would mislead when small files follow large ones.
type meter struct{ older, newer sample }

type sample struct {
	at    time.Time
	moved Count
}

// isLong reports whether a transfer is worth showing.
func isLong(total Count, moving bool, lasted time.Duration) bool {
	return total.Files >= LongFiles || total.Bytes >= LongBytes || moving && total.Bytes > 0 && lasted >= longTime
}

// report describes a transfer that began at since. moved is done without the bytes that did not have to be transferred.
func (m *meter) report(what string, done, total, moved Count, since, now time.Time) *control.Progress {
	total = total.atLeast(done)
	if m.newer.at.Before(since) {
		m.older, m.newer = sample{at: since}, sample{at: since}
	}
	if now.Sub(m.newer.at) >= window {
		m.older, m.newer = m.newer, sample{now, moved}
	}
	p := &control.Progress{What: what, Files: done.Files, FilesTotal: total.Files, Bytes: done.Bytes, BytesTotal: total.Bytes, SecondsLeft: -1}
	took, bytes := now.Sub(m.older.at), max(moved.Bytes-m.older.moved.Bytes, 0)
	if effort := control.TransferWeight(moved.Files-m.older.moved.Files, bytes); took > time.Second/2 && effort > 0 {
		p.BytesPerSecond = float64(bytes) / took.Seconds()
		p.SecondsLeft = control.TransferWeight(total.Files-done.Files, total.Bytes-done.Bytes) / effort * took.Seconds()
	}
	return p
}
