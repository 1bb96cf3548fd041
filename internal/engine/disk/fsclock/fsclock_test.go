package fsclock

import (
	"testing"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

func TestRacy(t *testing.T) {
	const second = int64(time.Second)
	for _, row := range []struct {
		name string
		disk index.Disk
		want bool
	}{
		{"read in the tick of its write", index.Disk{Kind: merkle.File, MTime: 9 * second, CTime: 9 * second, Checked: 10*second - 1}, true},
		{"read a tick later", index.Disk{Kind: merkle.File, MTime: 9 * second, CTime: 9 * second, Checked: 10 * second}, false},
		{"with an old mtime", index.Disk{Kind: merkle.File, MTime: second, CTime: 9 * second, Checked: 9 * second}, false},
		{"a directory", index.Disk{Kind: merkle.Dir, MTime: 9 * second, CTime: 9 * second, Checked: 9 * second}, false},
	} {
		if got := Tick(time.Second).Racy(row.disk); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}

func TestOnlyACoarseClockRoundsMTimes(t *testing.T) {
	for _, row := range []struct {
		tick, off time.Duration
		want      bool
	}{{time.Millisecond, 0, true}, {time.Millisecond, 1, false}, {time.Second, -time.Second + 1, true}, {time.Second, time.Second, false}} {
		if got := Tick(row.tick).KeepsMTime(index.Disk{MTime: int64(row.off)}, new(merkle.Entry)); got != row.want {
			t.Errorf("a tick of %v, and an mtime that is off by %v: got %v, want %v", row.tick, row.off, got, row.want)
		}
	}
}

func TestDisksCutMTimes(t *testing.T) {
	e := &merkle.Entry{MTime: 123456789}
	for onDisk, want := range map[int64]bool{123456700: true, 123456000: true, 123455000: false, 123450000: false} {
		if got := Tick(time.Millisecond).KeepsMTime(index.Disk{MTime: onDisk}, e); got != want {
			t.Errorf("an mtime of %d for %d: got %v, want %v", onDisk, e.MTime, got, want)
		}
	}
}
