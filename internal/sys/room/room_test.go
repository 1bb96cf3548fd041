package room

import (
	"errors"
	"syscall"
	"testing"
)

const mib = 1 << 20

type disk struct{ free, capacity uint64 }

func (d *disk) Free() (uint64, error)     { return d.free, nil }
func (d *disk) Capacity() (uint64, error) { return d.capacity, nil }

func TestWhatFits(t *testing.T) {
	for _, row := range []struct {
		name string
		disk disk
		need Need
		fits bool
	}{
		{"beside the reserve", disk{30 * mib, 1000 * mib}, Need{Bytes: 20 * mib}, true},
		{"only in the reserve", disk{29 * mib, 1000 * mib}, Need{Bytes: 20 * mib}, false},
		{"a small file in the reserve", disk{6 * mib, 1000 * mib}, Need{Bytes: 100}, true},
		{"a small file in its second half", disk{5 * mib, 1000 * mib}, Need{Bytes: 100}, false},
		{"a replacement that frees room", disk{2 * mib, 1000 * mib}, Need{2 * mib, true}, true},
		{"an empty file", disk{0, 1000 * mib}, Need{}, true},
		{"a very large disk", disk{2 << 30, 1 << 50}, Need{Bytes: 1 << 30}, true},
		{"a disk of unknown size", disk{}, Need{Bytes: mib}, true},
	} {
		if err := New(&row.disk).Take(row.need); errors.Is(err, syscall.ENOSPC) == row.fits {
			t.Errorf("%s: got %v, want it to fit: %v", row.name, err, row.fits)
		}
	}
}

func TestClaimsShareTheDisk(t *testing.T) {
	d, film := &disk{40 * mib, 1000 * mib}, Need{Bytes: 20 * mib}
	l := New(d)
	first, _ := l.Claim(film)
	if _, err := l.Claim(film); err == nil || l.Missing(film.Bytes) != 10*mib {
		t.Errorf("got %v and %d missing bytes for a second film, want 10 MiB", err, l.Missing(film.Bytes))
	}
	first.Release()
	second, err := l.Claim(film)
	if err = errors.Join(err, second.Use(2*mib)); err != nil {
		t.Fatalf("got %v after a release, want room", err)
	}
	d.free = 3 * mib
	if second.Use(mib) == nil {
		t.Error("a download goes on after another program has taken its room")
	}
}
