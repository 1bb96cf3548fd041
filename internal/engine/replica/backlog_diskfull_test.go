package replica

import (
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
)

// failWhile makes a label fail until the returned function is called.
func (n *node) failWhile(label safefs.Label, err error) (end func()) {
	n.on(label, func() error { return err })
	return func() { n.on(label, nil) }
}

// failFirstOfTwo makes every other call at a label fail, from the first on.
func (n *node) failFirstOfTwo(label safefs.Label, err error) {
	var calls atomic.Int64
	n.on(label, func() error {
		if calls.Add(1)%2 == 1 {
			return err
		}
		return nil
	})
}

func (n *node) hasCause(part string) bool {
	return slices.ContainsFunc(n.status().Problems, func(p control.Problem) bool { return strings.Contains(p.Cause, part) })
}

func (n *node) downloaded() (bytes int64) {
	n.inLoop(func(r *Replica) { bytes = r.backlog.transfers.Received.Load() })
	return bytes
}

// A large file is tested before its download, and a small one after it has failed once.
func TestNothingIsDownloadedAgainOverAQuota(t *testing.T) {
	t.Parallel()
	for size, inVain := range map[int]int64{9 << 20: 0, 1 << 20: 1 << 20} {
		a, b := startNode(t, "a", tree{"film": noise(1, size)}), startNode(t, "b", nil)
		inMemory := false
		if b.inLoop(func(r *Replica) { inMemory = r.root.InMemory() }); inMemory && inVain == 0 {
			continue // no room is allocated there
		}
		endTest, endWrite := b.failWhile("fetch.test", syscall.EDQUOT), b.failWhile("fetch.complete", syscall.EDQUOT)
		connect(a, b)
		until(t, "a test finds no room", func() bool { return b.hasCause("there is no room for") })
		if got := b.downloaded(); got != inVain {
			t.Errorf("a file of %d bytes: got %d downloaded, want %d", size, got, inVain)
		}
		endWrite()
		endTest()
		holds(t, a.tree(), a, b)
	}
}

// In a pool, the disk of the temporary directory is full, and that of the path is not.
func TestDownloadIsWrittenBesideItsPathIfTheTempDiskIsFull(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10, 1 << 20} {
		a, b := startNode(t, "a", tree{"films/old": "1"}), startNode(t, "b", nil)
		connect(a, b)
		holds(t, a.tree(), a, b)
		b.failFirstOfTwo("fetch.create", syscall.ENOSPC)
		b.on("apply.new", func() error {
			entries, err := os.ReadDir(b.path("films"))
			if !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return folder.IsBeside(e.Name()) }) {
				t.Errorf("a file of %d bytes was not written beside its path", size)
			}
			return err
		})
		a.write("films/new", noise(2, size))
		holds(t, a.tree(), a, b)
	}
}

func TestHistoryShortensNamesThatTheDiskRefuses(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("n", 140)
	a, b := startNode(t, "a", tree{name: "first"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, a.tree(), a, b)
	b.failFirstOfTwo("history.move", syscall.ENAMETOOLONG)
	a.write(name, "second")
	holds(t, a.tree(), a, b)
	var byName, inDir []control.HistoryVersion
	b.inLoop(func(r *Replica) {
		byName = r.history.KeptVersions(name, 2)
		_ = r.history.Kept("", func(k control.HistoryVersion) error { inDir = append(inDir, k); return nil }) // inDir shows it
	})
	if len(byName) != 1 || len(byName[0].File) > len(folder.HistoryDir+"/")+143 || len(inDir) != 1 || inDir[0].Path != name {
		t.Errorf("got %v by its name and %v in its directory, want one version in at most 143 bytes", byName, inDir)
	}
}

// A sizedDisk has 100 MiB, and no limit of inodes.
type sizedDisk struct{ free atomic.Uint64 }

func (d *sizedDisk) Free() (uint64, error)        { return d.free.Load(), nil }
func (*sizedDisk) Capacity() (uint64, error)      { return 100 << 20, nil }
func (*sizedDisk) Inodes() (_, _ uint64, _ error) { return 0, 0, nil }
func (*sizedDisk) BlockSize() uint64              { return 4 << 10 }

func TestDirectoriesWaitForRoom(t *testing.T) {
	t.Parallel()
	a, b, disk := startNode(t, "a", tree{"d/e/f": "1", "d/e/g": "2", "d/h": "3"}), startNode(t, "b", nil), new(sizedDisk)
	b.inLoop(func(r *Replica) { r.reservations = diskspace.New(disk) })
	until(t, "a has published its files", func() bool { return a.status().Files == 3 })
	connect(a, b)
	want := control.Work{Files: 2, Bytes: 1<<20 + 2*4<<10} // downloads keep the real disk's ledger, so the files are here
	until(t, "a block is missing for each directory, and the reserve", func() bool { return b.status().NoRoom == want })
	if _, err := os.Stat(b.path("d")); err == nil {
		t.Error("a directory has taken the reserve")
	}
	disk.free.Store(uint64(want.Bytes))
	holds(t, a.tree(), a, b)
}
