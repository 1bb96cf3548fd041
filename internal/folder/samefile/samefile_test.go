package samefile

import (
	"testing"
	"time"

	"resonate/internal/folder/index"
)

func TestFileThatWasRecordedInTheTickOfItsBirth(t *testing.T) {
	const born, ms = int64(time.Hour), int64(time.Millisecond)
	record := func(mtime, ctime, checked int64) index.Disk {
		return index.Disk{MTime: mtime, CTime: ctime, Checked: checked, ReadAt: born + ms}
	}
	received := record(1, born, born+ms)
	for _, row := range []struct {
		name        string
		volume      Volume
		was         index.Disk
		born, ctime int64
		want        Match
	}{
		{"received with its directory", Volume{}, received, born, 2 * born, Yes},
		{"received alone", Volume{}, record(1, born, born-1), born, 2 * born, Yes},
		{"received from a clock that is ahead", Volume{}, record(3*born, born, born+ms), born, 2 * born, Yes},
		{"after a write event", Volume{}, record(1, -1, born+ms), born, 2 * born, Yes},
		{"born a tick later", Volume{}, received, born + 4*ms, 2 * born, No},
		{"born a tick later, after a write event", Volume{}, record(1, -1, born+ms), born + 4*ms, 2 * born, Maybe},
		{"not changed since that tick", Volume{}, received, born, born, Maybe},
		{"written by a program", Volume{}, record(born, born, born+ms), born, 2 * born, Maybe},
		{"renamed in that tick", Volume{}, record(1, born, born/2), born, 2 * born, Maybe},
		{"no time of birth", Volume{}, record(3*born, born, born+ms), 0, 2 * born, Maybe},
		{"a coarse clock", Volume{Tick: time.Second}, received, born, 2 * born, Maybe},
		{"IDs that are made up", Volume{Renumbers: true}, received, born, 2 * born, Maybe},
	} {
		now := Observation{Disk: index.Disk{CTime: row.ctime}, Born: row.born}
		if got := row.volume.Same(Observation{Disk: row.was}, now); got != row.want {
			t.Errorf("%s: got match %d, want %d", row.name, got, row.want)
		}
	}
}
