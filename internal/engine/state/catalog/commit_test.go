package catalog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// TestLargeGroupDropsItsLists holds that short block lists leave the memory with a large group, and with no other.
func TestLargeGroupDropsItsLists(t *testing.T) {
	for _, n := range []int{largeGroup - 1, largeGroup} {
		r := New(Options{Host: noPeers{}})
		var group []index.Change
		for i := range n {
			group = append(group, index.Change{Path: fmt.Sprint(i)})
			r.EnsureRecord(fmt.Sprint(i)).SetBlocks(merkle.BlockList{{Size: 1}})
		}
		r.dirty.Add("0")
		r.dropLists(group)
		if r.Record("0").Blocks() == nil {
			t.Errorf("group of %d: the list of a path that has changed again is dropped", n)
		}
		if got, want := r.Record("1").Blocks() == nil, n == largeGroup; got != want {
			t.Errorf("group of %d: list dropped = %v, want %v", n, got, want)
		}
	}
}

// noPeers is a host without peers.
type noPeers struct{ Host }

func (noPeers) Queued(string) bool { return false }

// TestWrittenDownInTime checks that a change is committed soon, also if a less urgent commit is scheduled already.
func TestWrittenDownInTime(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		c    commitState
		most time.Duration
	}{
		{"nothing is due", commitState{}, commitDelay},
		{"the last took long", commitState{took: time.Minute}, commitMost},
		{"the last was just written", commitState{wrote: time.Now()}, commitMost},
		{"a horizon is due later", commitState{due: time.Now().Add(time.Hour)}, commitDelay},
	} {
		cat := Catalog{commit: row.c}
		cat.CommitSoon()
		if late := time.Until(cat.commit.due); late > row.most {
			t.Errorf("%s: the change is written down in %v, want %v at most", row.name, late, row.most)
		}
	}
}

func TestSeriesOfChangesSharesGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for since, want := range map[time.Duration]time.Duration{0: commitMost, commitDelay: commitMost - commitDelay, commitMost: commitDelay} {
			cat := Catalog{commit: commitState{wrote: time.Now().Add(-since)}}
			if cat.CommitSoon(); time.Until(cat.commit.due) != want {
				t.Errorf("%v after a group: the next is due in %v, want %v", since, time.Until(cat.commit.due), want)
			}
		}
	})
}

func TestGroupWaitsForTheScanOfAMovedTree(t *testing.T) {
	for _, row := range []struct {
		name  string
		then  func(cat *Catalog)
		waits bool
	}{
		{"a change", (*Catalog).CommitSoon, true},
		{"another scan ends", func(cat *Catalog) { cat.ScanEnded("other") }, true},
		{"its scan ends", func(cat *Catalog) { cat.ScanEnded("d/tree") }, false},
		{"a scan of everything ends", func(cat *Catalog) { cat.ScanEnded("") }, false},
		{"a commit is asked for", func(cat *Catalog) { cat.CommitAt(time.Now()) }, false},
		{"time is up", func(cat *Catalog) { time.Sleep(maxYield - time.Second); cat.CommitAfterScan("next") }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var cat Catalog
			cat.CommitSoon()
			cat.CommitAfterScan("d/tree")
			row.then(&cat)
			if got := cat.commit.wait(time.Now().Add(time.Second)) > 0; got != row.waits {
				t.Errorf("%s: waits = %v, want %v", row.name, got, row.waits)
			}
		})
	}
}
