package changecheck

import (
	"math/rand/v2"
	"testing"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestCompare(t *testing.T) {
	const ctime, later = int64(time.Hour), int64(2 * time.Hour)
	info := safefs.Info{Kind: safefs.File, Inode: 7, MTime: 1, CTime: ctime}
	rec := index.Disk{Kind: merkle.File, Inode: 7, MTime: 1, CTime: ctime, Checked: later, ReadAt: later}
	with := func(change func(*index.Disk)) index.Disk {
		d := rec
		change(&d)
		return d
	}
	for _, row := range []struct {
		name string
		rec  index.Disk
		e    Evidence
		want Verdict
	}{
		{"a late event", rec, Evidence{Writes: Suspected, Event: true}, Same},
		{"another size", with(func(d *index.Disk) { d.Size++ }), Evidence{Writes: Excluded}, Differs},
		{"another ctime", with(func(d *index.Disk) { d.CTime-- }), Evidence{}, MustRead},
		{"chmod", with(func(d *index.Disk) { d.CTime, d.Mode = 1, 0o600 }), Evidence{Writes: Excluded}, OtherMode},
		{"no ctime, read later", with(func(d *index.Disk) { d.CTime = 0 }), Evidence{}, Same},
		{"no ctime, read earlier", with(func(d *index.Disk) { d.CTime, d.Checked = 0, 2 }), Evidence{}, MustRead},
		{"an event in the tick", with(func(d *index.Disk) { d.ReadAt = ctime }), Evidence{Event: true}, Attributes},
		{"the clock was set back", with(func(d *index.Disk) { d.ReadAt++ }), Evidence{}, Attributes},
		{"owners are new", rec, Evidence{KeepOwner: true}, Attributes},
		{"written", catalog.WithRereadReason(rec, catalog.Written), Evidence{}, MustRead},
		{"put in place", catalog.WithRereadReason(rec, catalog.Unread), Evidence{Writes: Replaced, Unwatched: true}, Same},
		{"put in place, and an event", catalog.WithRereadReason(rec, catalog.Unread), Evidence{Writes: Suspected}, MustRead},
		{"read while open", catalog.WithRereadReason(rec, catalog.ReadWhileOpen), Evidence{Writes: Suspected}, MustRead},
		{"doubted attributes", catalog.WithRereadReason(rec, catalog.Attributes), Evidence{}, Attributes},
		{"damaged", catalog.WithRereadReason(rec, catalog.Damaged), Evidence{Writes: Excluded}, Differs},
	} {
		row.e.Tick, row.e.Now = fsclock.Tick(fsclock.Fine), later
		if got := Compare(row.rec, info, row.e); got != row.want {
			t.Errorf("%s: got verdict %d, want %d", row.name, got, row.want)
		}
	}
}

// TestNoWriteIsMissed has a program write at random times, and keep the size and the mtime.
func TestNoWriteIsMissed(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 1))
	for _, e := range []Evidence{
		{Tick: fsclock.Tick(4 * time.Millisecond), Writes: Suspected},
		{Tick: fsclock.Tick(time.Second), Writes: Suspected},
		{Tick: fsclock.Tick(time.Second), Unwatched: true},
	} {
		tick := int64(e.Tick)
		for range 1000 {
			first := tick + dice.Int64N(tick)
			read := first + dice.Int64N(tick)
			second := read + dice.Int64N(tick)
			rec := index.Disk{Kind: merkle.File, CTime: first - first%tick, Checked: read}
			if Compare(rec, safefs.Info{Kind: safefs.File, CTime: second - second%tick}, e).SameContent() {
				t.Fatalf("with %+v, the write at %d is missed after %+v", e, second, rec)
			}
		}
	}
}
