package changecheck

import (
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

func TestScanReadsWhereEventsWereLost(t *testing.T) {
	var tr Tracker
	want := func(when, path string, want watcher.Change) {
		t.Helper()
		if got := tr.MostAt(path); got != want {
			t.Errorf("%s: MostAt(%q) = %v, want %v", when, path, got, want)
		}
	}
	end := tr.UseScan(true)
	want("in the first scan", "f", watcher.Content)
	end()
	tr.MissingBelow("lost")
	tr.ScanBegins("")
	end = tr.UseScan(false)
	want("after lost events", "lost/f", watcher.Content)
	want("after lost events", "f", watcher.Attributes)
	tr.ScanBegins("")
	want("in the next scan", "lost/f", watcher.Attributes)
	end()
	want("outside a scan", "f", watcher.Content)
}

func TestUnknownNameNeedsALaterFullScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tr Tracker
		recorded := time.Now().UnixNano()
		tr.ScanBegins("")
		tr.UnknownName()
		if tr.FullScanEnded(); tr.Covers(recorded) || !tr.Covers(recorded+1) {
			t.Errorf("after a scan that began earlier: Covers = %v for an old record, %v for a new one", tr.Covers(recorded), tr.Covers(recorded+1))
		}
		tr.ScanBegins("")
		if tr.FullScanEnded(); !tr.Covers(recorded) {
			t.Error("events prove nothing after a scan that began later")
		}
	})
}

func TestScanDoesNotCancelAReread(t *testing.T) {
	var tr Tracker
	defer tr.UseScan(false)()
	rec := catalog.WithRereadReason(index.Disk{Kind: merkle.File, CTime: 1}, catalog.Written)
	e := Evidence{Writes: tr.WritesAt("f", rec.CTime, ByScan)}
	if got := Compare(rec, safefs.Info{Kind: safefs.File, CTime: 1}, e); got != MustRead {
		t.Errorf("got verdict %d, want MustRead", got)
	}
}
