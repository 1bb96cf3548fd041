//go:build linux && (amd64 || arm64)

package kernel

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/merkle"
)

// A sighting is what a program can see of a file, and the file that it really is.
type sighting struct {
	samefile.Observation
	file *inode
}

func (s *shell) sight(l *link) sighting {
	var st unix.Statx_t
	s.must(unix.SYS_STATX, s.dirfd, l.name, 0, unix.STATX_ALL, &st)
	nanos := func(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }
	disk := index.Disk{Kind: merkle.File, Inode: st.Ino, MTime: nanos(st.Mtime), CTime: nanos(st.Ctime), Checked: time.Now().UnixNano()}
	return sighting{samefile.Observation{Disk: disk, Born: nanos(st.Btime)}, l.node}
}

// TestSameFileAgreesWithTheKernel compares each file with all earlier sightings, while a user works at random.
func TestSameFileAgreesWithTheKernel(t *testing.T) {
	for _, v := range []samefile.Volume{{}, {Renumbers: true}, {Positional: true}} {
		for _, v.Tick = range []time.Duration{0, 4 * time.Millisecond, 2 * time.Second} {
			for _, reuses := range []bool{false, true} {
				t.Run(fmt.Sprintf("%+v,reuses=%v", v, reuses), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { compareSightings(t, v, reuses) })
				})
			}
		}
	}
}

func compareSightings(t *testing.T, v samefile.Volume, reuses bool) {
	d, s := mount(t, 1, DiskOptions{Tick: v.Tick, ReusesInodes: reuses, PositionalIDs: v.Positional, NoHardLinks: !v.StableIDs()})
	dice := rand.New(rand.NewPCG(1, 1))
	var earlier []sighting
	for range 300 {
		s.changeAnyFile(dice)
		if v.Renumbers && dice.IntN(10) == 0 {
			d.Renumber()
		}
		time.Sleep([]time.Duration{0, 0, time.Millisecond, 50 * time.Millisecond, time.Second}[dice.IntN(5)])
		for _, l := range d.root.entries {
			now := s.sight(l)
			for _, was := range earlier {
				was.Exists = was.file.links > 0 && dice.IntN(2) == 0
				checkMatch(t, v, was, now)
			}
			if dice.IntN(3) == 0 { // as after a write event
				now.Disk.CTime = 0
			}
			earlier = append(earlier, now)
		}
	}
}

func (s *shell) changeAnyFile(dice *rand.Rand) {
	a, b := fmt.Sprint(dice.IntN(4)), fmt.Sprint(dice.IntN(4))
	switch dice.IntN(4) {
	case 0:
		s.call(unix.SYS_UNLINKAT, s.dirfd, a, 0)
	case 1:
		s.call(unix.SYS_RENAMEAT2, s.dirfd, a, s.dirfd, b, dice.IntN(2)*unix.RENAME_EXCHANGE)
	default:
		s.must(unix.SYS_CLOSE, s.write(a, "x"))
	}
}

func checkMatch(t *testing.T, v samefile.Volume, was, now sighting) {
	got, truth := v.Same(was.Observation, now.Observation), was.file == now.file
	provable := v.StableIDs() && (was.Exists || v.Tick == 0 && was.Disk.CTime > was.Born)
	if got.Or(truth) != truth || provable && got == samefile.Maybe {
		t.Fatalf("got match %d, and the kernel says %v, for\n%+v\n%+v", got, truth, was.Observation, now.Observation)
	}
}
