//go:build linux && (amd64 || arm64)

package kernel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// outcomes returns all that look has seen after a loss of power, over many seeds.
func outcomes(t *testing.T, work func(*shell), look func(*shell) string) string {
	seen := make(map[string]bool)
	for seed := range uint64(300) {
		d, s := mount(t, seed, DiskOptions{})
		work(s)
		d.PowerLoss()
		seen[look(user(t, d))] = true
	}
	return fmt.Sprintf("%q", slices.Sorted(maps.Keys(seen)))
}

func content(path string) func(*shell) string {
	return func(s *shell) string { return s.read(path, 0) }
}

func sortedNames(s *shell) string {
	return strings.Join(slices.Sorted(strings.FieldsSeq(s.names("."))), "")
}

func TestNamesSurviveInOrder(t *testing.T) {
	got := outcomes(t, func(s *shell) {
		s.must(unix.SYS_MKDIRAT, s.dirfd, "a", 0o755)
		s.must(unix.SYS_FSYNC, s.write("b", ""))
		s.write("c", "")
		s.must(unix.SYS_RENAMEAT, s.dirfd, "a", s.dirfd, "d")
		s.must(unix.SYS_UNLINKAT, s.dirfd, "b", 0)
	}, sortedNames)
	expect(t, "names", got, `["ab" "abc" "bcd" "cd"]`)
}

func TestReplacingAFileNeedsBothSyncs(t *testing.T) {
	replace := func(syncFile, syncDir bool) string {
		return outcomes(t, func(s *shell) {
			s.must(unix.SYS_FSYNC, s.write("f", "old"))
			if fd := s.write("temp", "new"); syncFile {
				s.must(unix.SYS_FDATASYNC, fd)
			}
			s.must(unix.SYS_RENAMEAT, s.dirfd, "temp", s.dirfd, "f")
			if syncDir {
				s.must(unix.SYS_FSYNC, s.dirfd)
			}
		}, content("f"))
	}
	expect(t, "no sync", replace(false, false), `["" "\x00\x00\x00" "new" "old"]`)
	expect(t, "the directory", replace(false, true), `["" "\x00\x00\x00" "new"]`)
	expect(t, "the file", replace(true, false), `["new" "old"]`)
	expect(t, "both", replace(true, true), `["new"]`)
}

func TestPagesSurviveOneByOne(t *testing.T) {
	got := outcomes(t, func(s *shell) {
		fd := s.write("f", strings.Repeat("o", 2*pageSize))
		s.must(unix.SYS_FSYNC, fd)
		s.must(unix.SYS_PWRITE64, fd, "nn", 2, pageSize-1)
	}, func(s *shell) string { return s.read("f", 0)[pageSize-2:][:4] })
	expect(t, "around the border", got, `["onno" "onoo" "oono" "oooo"]`)
}

func TestTruncationMayBeUndone(t *testing.T) {
	got := outcomes(t, func(s *shell) {
		fd := s.write("f", "older")
		s.must(unix.SYS_FSYNC, fd)
		s.must(unix.SYS_FTRUNCATE, fd, 1)
		s.must(unix.SYS_PWRITE64, fd, "ne", 2, 1)
	}, content("f"))
	expect(t, "content", got, `["o" "o\x00\x00" "older" "one"]`)
}

// After random calls and a loss of power, the names and modes are those of some moment since the last syncfs. The
// count of the room is right, and no two files have one number.
func TestPowerLossLeavesAnEarlierTree(t *testing.T) {
	for seed := range uint64(100) {
		d, s := mount(t, seed, DiskOptions{ReusesInodes: true})
		r := &trial{shell: s, dice: rand.New(rand.NewPCG(seed, 1)), log: []string{"start"}}
		for range 3 {
			for i := range r.slots {
				r.slots[i] = slot{i, r.must(unix.SYS_DUP, r.dirfd)}
			}
			moments := []string{shape(d.root)}
			for range 100 {
				choose(r, r.opens, r.makes, r.moves, r.writes, r.sets)()
				if r.dice.IntN(40) == 0 {
					r.must(unix.SYS_SYNCFS, r.dirfd)
					moments = nil
				}
				moments = append(moments, shape(d.root))
			}
			d.PowerLoss()
			if !slices.Contains(moments, shape(d.root)) {
				t.Fatalf("seed %d: the tree never was\n%s", seed, shape(d.root))
			}
			expect(t, "pages in use", d.used, audit(t, d.root, make(map[uint64]*inode)))
			r.shell = user(t, d)
		}
	}
}

func shape(n *inode) string {
	text := fmt.Sprintf("%d %o %d %v(", n.number, n.mode, n.links, n.xattrs)
	for _, l := range n.entries {
		text += l.name + ":" + shape(l.node)
	}
	return text + ")"
}

// audit checks the numbers of the inodes below n, and returns the pages that these take.
func audit(t *testing.T, n *inode, seen map[uint64]*inode) (pages int64) {
	if seen[n.number] == n {
		return 0
	}
	if seen[n.number] != nil || slices.Contains(n.disk.free, n.number) {
		t.Fatalf("the number %d is given twice", n.number)
	}
	seen[n.number] = n
	for _, l := range n.entries {
		pages += audit(t, l.node, seen)
	}
	return pages + n.blocksWith(n.reserved)
}

func TestSyncfsKeepsAll(t *testing.T) {
	got := outcomes(t, func(s *shell) {
		s.must(unix.SYS_CLOSE, s.write("f", "all"))
		s.must(unix.SYS_SYNCFS, s.dirfd)
	}, content("f"))
	expect(t, "content", got, `["all"]`)
}

func TestPowerLossEndsOneMachine(t *testing.T) {
	const bootID = "/proc/sys/kernel/random/boot_id"
	d, s := mount(t, 1, DiskOptions{})
	other := d.kernel.Mount("other", DiskOptions{})
	here, there := newShell(t, d.Start(nil).Syscall, d.Path()), newShell(t, other.Start(nil).Syscall, other.Path())
	boots := []string{here.read(bootID, 0), there.read(bootID, 0)}
	there.write("f", "kept")
	d.PowerLoss()
	here.fails(unix.EIO, unix.SYS_MKDIRAT, unix.AT_FDCWD, d.Path()+"/a", 0o755)
	s.fails(unix.EIO, unix.SYS_MKDIRAT, s.dirfd, "a", 0o755)
	expect(t, "the other's file", there.read("f", 0), "kept")
	expect(t, "the other's boot ID", there.read(bootID, 0), boots[1])
	boot := newShell(t, d.Start(nil).Syscall, d.Path()).read(bootID, 0)
	expect(t, "a new boot ID", len(boot) == 37 && !slices.Contains(boots, boot), true)
}
