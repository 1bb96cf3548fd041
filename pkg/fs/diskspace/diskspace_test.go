package diskspace

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

type disk struct{ free, capacity uint64 }

func (d *disk) Free() (uint64, error)     { return d.free, nil }
func (d *disk) Capacity() (uint64, error) { return d.capacity, nil }

func (*disk) Inodes() (_, _ uint64, _ error) { return 0, 0, nil }
func (*disk) BlockSize() uint64              { return 0 }

// A countedDisk has 1000 inodes.
type countedDisk struct {
	disk
	block, inodes uint64
}

func (d *countedDisk) Inodes() (_, _ uint64, _ error) { return d.inodes, 1000, nil }
func (d *countedDisk) BlockSize() uint64              { return d.block }

func TestWholeBlocksAreMissing(t *testing.T) {
	l := New(&countedDisk{disk{5 * mib, 1000 * mib}, 128 << 10, 500})
	if l.Take(Dir) == nil {
		t.Error("a directory takes the second half of the reserve")
	}
	if got, want := l.Missing(append(slices.Repeat([]Need{{Bytes: 1}}, 7), Dir, Need{})), (Shortage{Bytes: 6 * mib}); got != want {
		t.Errorf("got %v missing, want %v", got, want)
	}
}

func TestEmptyDiskIsSeldomAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{100 << 30, 100 << 30}
		l := New(d)
		for i, want := range []bool{false, false, true} {
			if got := l.Below(mib); got != want {
				t.Errorf("after %d minutes: got %v, want %v", i, got, want)
			}
			d.free = 0
			time.Sleep(time.Minute)
		}
	})
}

func TestInodes(t *testing.T) {
	d := &countedDisk{disk: disk{500 * mib, 1000 * mib}}
	l := New(d)
	if err := l.Take(Need{}); err != nil {
		t.Errorf("a disk that never reports a free inode: got %v, want room", err)
	}
	d.inodes = 11
	l = New(d)
	if _, err := l.Claim(Need{}); err != nil {
		t.Errorf("beside the reserve: got %v, want room", err)
	}
	if l.Take(Need{}) == nil || l.Take(Need{Frees: true}) != nil {
		t.Error("want only a replacement to get an inode of the reserve")
	}
	d.inodes = 0
	if l.Take(Need{}) == nil {
		t.Error("a file fits after the last inode has gone")
	}
	const want = "13 inodes are missing for f, with the reserve that resonate keeps free (1% of the inodes, at most 10,000)"
	if got := l.Missing([]Need{Dir, {}}).For("f"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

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
	if _, err := l.Claim(film); err == nil || l.Missing([]Need{film}).Bytes != 10*mib {
		t.Errorf("got %v and %d missing bytes for a second film, want 10 MiB", err, l.Missing([]Need{film}).Bytes)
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

// ZFS allocates a length only if 110% of it are free.
func TestAllocatable(t *testing.T) {
	for size, want := range map[int64]int64{500 * mib: 500 * mib, 950 * mib: 900 * mib} {
		l := New(&disk{1000 * mib, 2000 * mib})
		if _, err := l.Claim(Need{Bytes: size}); err != nil || l.Allocatable(size) != want {
			t.Errorf("%d bytes: got %v and %d to allocate, want %d", size, err, l.Allocatable(size), want)
		}
	}
}

func TestWhatIsMissingIsRoundedUp(t *testing.T) {
	for bytes, want := range map[int64]string{5: "5 B", 1 << 20: "1 MiB", 1<<20 + 1: "1.1 MiB", 4001792: "3.9 MiB", 1<<20 - 1: "1 MiB"} {
		if got := (Shortage{Bytes: bytes}).For("1 file"); !strings.HasPrefix(got, want+" are missing") {
			t.Errorf("%d bytes: got %q, want %s", bytes, got, want)
		}
	}
}
