//go:build !portable

package historydir

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A patchedImage is a keptImage with the next version at "d/image", which patches replace.
type patchedImage struct {
	*keptImage
	now      []byte   // at the path
	previous [][]byte // the expected versions in the history, the oldest first
}

func newPatchedImage(t *testing.T) *patchedImage {
	h := &patchedImage{keptImage: keepImage(t, 0)}
	data := make([]byte, imageSize+2<<20)
	rand.NewChaCha8([32]byte{}).Read(data[:imageSize]) // it ends with a hole
	h.keep(time.Now().Add(-time.Hour), data)
	h.previous, h.now = [][]byte{data}, flipped(data, 1<<20)
	h.must(errors.Join(os.Mkdir(h.full("d"), 0o755), os.WriteFile(h.full("d/image"), h.now, 0o644)))
	return h
}

func flipped(data []byte, at ...int) []byte {
	data = slices.Clone(data)
	for _, i := range at {
		data[i]++
	}
	return data
}

func (h *patchedImage) blocks(data []byte) merkle.BlockList {
	list, _, err := merkle.Split(bytes.NewReader(data), nil)
	h.must(err)
	return list
}

var errNoPatch = errors.New("no patch is planned")

// patch makes a patch to next, and hands the patched file to swap.
func (h *patchedImage) patch(next []byte, swap func(temp string) error) error {
	info, err := h.root.Lstat("d/image")
	h.must(err)
	list := h.blocks(next)
	p := h.PlanPatch(h.t.Context(), "d/image", folder.DiskOf(info), h.blocks(h.now), list)
	if p == nil {
		return errNoPatch
	}
	fetched := h.folder.TempName() + folder.Partial
	f, err := os.Create(h.full(fetched))
	h.must(err)
	at := 0
	for i, b := range list {
		if !p.Has(i) {
			h.must(folder.WriteSparse(f, next[at:at+int(b.Size)], int64(at)))
		}
		at += int(b.Size)
	}
	h.must(f.Close())
	defer os.Remove(f.Name())
	e := &merkle.Entry{Kind: merkle.File, Mode: 0o644, Size: list.Size(), MTime: int64(len(h.previous)) * 1e9}
	return h.MakePatch(h.t.Context(), p, fetched, e, func(temp string, _ index.Disk) error { return swap(temp) })
}

// swapIn returns what puts next in place as the replica does.
func (h *patchedImage) swapIn(next []byte) func(temp string) error {
	return func(temp string) error {
		if err := h.root.Exchange("apply.swap", temp, "d/image"); err != nil {
			return err
		}
		h.previous, h.now = append(h.previous, h.now), next
		return h.Keep(temp, "d/image")
	}
}

// restart ends the run without a word, and begins another.
func (h *patchedImage) restart() {
	h.Close()
	h.folder.Close()
	h.fault = func(safefs.Label) error { return nil }
	h.History = openForTest(h.t, h.options)
}

func (h *patchedImage) wantAtPath() {
	h.t.Helper()
	if got, err := os.ReadFile(h.full("d/image")); err != nil || !bytes.Equal(got, h.now) {
		h.t.Fatalf("the path has %d other bytes than were put there (%v)", len(got), err)
	}
}

// wantVersions wants the history to give all earlier versions, and no other.
func (h *patchedImage) wantVersions() {
	h.t.Helper()
	all := h.list()
	if len(all) != len(h.previous) {
		h.t.Fatalf("%d versions are listed, want %d", len(all), len(h.previous))
	}
	for i, k := range all {
		temp := h.folder.TempName()
		h.must(h.CopyKept(h.t.Context(), k, temp))
		got, err := os.ReadFile(h.full(temp))
		h.must(errors.Join(err, os.Remove(h.full(temp))))
		if !bytes.Equal(got, h.previous[i]) {
			h.t.Errorf("version %d is restored with other bytes", i)
		}
	}
	if left, _ := h.root.ReadDir(folder.PatchDir); len(left) > 0 {
		h.t.Errorf("%s still has %v", folder.PatchDir, left)
	}
}

func TestPatches(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("restores a large file many times")
	}
	h := newPatchedImage(t)
	for _, edit := range []func(old []byte) []byte{
		func(old []byte) []byte { return flipped(old, 0, 5<<20) },
		func(old []byte) []byte { return flipped(old, imageSize+1<<20) }, // in the hole
		func(old []byte) []byte { return slices.Concat(old, []byte("one more line\n")) },
		func(old []byte) []byte { return old[:len(old)-300_000] },
		func(old []byte) []byte { return slices.Concat(old, make([]byte, 600_000)) },
		func(old []byte) []byte { return slices.Concat(old[:2<<20], make([]byte, 700_000), old[2<<20+700_000:]) },
	} {
		next := edit(h.now)
		h.must(h.patch(next, h.swapIn(next)))
		h.wantAtPath()
	}
	if got, most := h.room(), int64(2*len(h.now)); got > most {
		t.Errorf("seven versions take %d bytes, want at most %d", got, most)
	}
	h.must(os.Remove(h.full("d/image"))) // the history rests on nothing in the folder
	h.wantVersions()
	h.must(h.thin(time.Now(), 1, 3, 4))
	h.previous = [][]byte{h.previous[0], h.previous[2], h.previous[5], h.previous[6]}
	h.wantVersions()
}

func TestWhatIsNotPatched(t *testing.T) {
	t.Parallel()
	h := newPatchedImage(t)
	spare, next := h.full(h.list()[0].File), flipped(h.now, 5<<20)
	refuses := func(what string, next []byte) {
		if err := h.patch(next, h.swapIn(next)); err != errNoPatch {
			t.Fatalf("%s: got %v, want %v", what, err, errNoPatch)
		}
	}
	refuses("all has moved", slices.Concat([]byte("x"), h.now))

	f, err := os.Open(spare)
	h.must(err)
	refuses("the spare is open", next)
	mapped, err := syscall.Mmap(int(f.Fd()), 0, page, syscall.PROT_READ, syscall.MAP_SHARED)
	h.must(errors.Join(err, f.Close()))
	refuses("the spare is mapped", next)
	h.must(errors.Join(syscall.Munmap(mapped), os.Link(spare, h.full("link"))))
	refuses("the spare has another name", next)
	h.must(os.Remove(h.full("link")))
	h.must(h.patch(next, h.swapIn(next)))
}

// TestSpareThatIsChanged changes the version in the history when its blocks are known, and puts its date back.
func TestSpareThatIsChanged(t *testing.T) {
	t.Parallel()
	h := newPatchedImage(t)
	k, next := h.list()[0], flipped(h.now, 5<<20)
	change := func(at int) {
		h.previous[0] = flipped(h.previous[0], at)
		for before, _ := h.root.Lstat(k.File); h.spareUnchanged(&spare{file: k.File, info: before}); {
			h.must(errors.Join(os.WriteFile(h.full(k.File), h.previous[0], 0), os.Chtimes(h.full(k.File), k.MTime, k.MTime)))
		}
	}
	h.fault = func(l safefs.Label) error {
		if l == "patch.lease" {
			change(3 << 20)
		}
		return nil
	}
	if err := h.patch(next, h.swapIn(next)); !errors.Is(err, errSpareChanged) {
		t.Fatalf("got %v, want %v", err, errSpareChanged)
	}
	h.fault = func(safefs.Label) error { return nil }
	h.must(h.patch(next, h.swapIn(next)))
	h.wantAtPath()
	h.wantVersions()
}

// TestSpareThatIsOpenedUnderTheLease has the kernel send SIGIO to this process, too.
func TestSpareThatIsOpenedUnderTheLease(t *testing.T) {
	t.Parallel()
	h := newPatchedImage(t)
	spare, next, read := h.full(h.list()[0].File), flipped(h.now, 5<<20), make(chan []byte)
	h.fault = func(l safefs.Label) error {
		if l == "patch.take" {
			fd, err := syscall.Open(spare, syscall.O_RDONLY|syscall.O_NONBLOCK, 0)
			if err != syscall.EAGAIN {
				t.Errorf("an open under the lease gives %d, %v; want it to wait", fd, err)
			}
		}
		if l == "patch.undone" {
			go func() { data, _ := os.ReadFile(spare); read <- data }()
		}
		return nil
	}
	if err := h.patch(next, h.swapIn(next)); !errors.Is(err, safefs.ErrInUse) {
		t.Fatalf("got %v, want %v", err, safefs.ErrInUse)
	}
	if !bytes.Equal(<-read, h.previous[0]) {
		t.Error("the reader has not got the version that it asked for")
	}
	h.wantVersions()
}

// TestPatchThatIsCutShort has every file operation fail from the nth on, as after a kill: of a patch that is swapped
// in, and of one that is refused and undone. The next start has to give all versions, whatever became of the file.
func TestPatchThatIsCutShort(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("restores a large file many times")
	}
	for _, swapped := range []bool{true, false} {
		h := newPatchedImage(t)
		for n, calls := 0, 1; calls >= n; n++ {
			calls = 0
			kill := func(safefs.Label) error {
				if calls++; calls > n {
					return errors.New("killed")
				}
				return nil
			}
			next := flipped(h.now, 3<<20, imageSize+1<<20)[:len(h.now)-1]
			swap := func(string) error { h.fault = kill; return errors.New("refused") }
			if swapped {
				h.fault, swap = kill, h.swapIn(next)
			}
			if err := h.patch(next, swap); err == errNoPatch && n > 0 {
				t.Fatalf("after a kill at operation %d: %v", n-1, err)
			}
			h.wantAtPath()
			h.must(os.Rename(h.full("d/image"), h.full("away")))
			h.restart()
			h.wantVersions()
			h.must(os.Rename(h.full("away"), h.full("d/image")))
		}
		if k := h.list()[0]; k.MTime.After(k.Time) {
			t.Errorf("the oldest version has the date %v, want the one that it was kept with", k.MTime)
		}
	}
}

// TestPatchOnAFullDisk has no room for the second block, nor at first to undo the patch.
func TestPatchOnAFullDisk(t *testing.T) {
	h, writes := newPatchedImage(t), 0
	h.fault = func(l safefs.Label) error {
		if l == "patch.write" {
			writes++
		}
		if writes > 1 && (l == "patch.write" || l == "patch.restore") {
			return syscall.ENOSPC
		}
		return nil
	}
	next := flipped(h.now, 5<<20)
	if err := h.patch(next, h.swapIn(next)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v, want %v", err, syscall.ENOSPC)
	}
	h.wantAtPath()
	film := h.full(KeptPath("film", time.Now().Add(-time.Hour)))
	h.must(os.WriteFile(film, make([]byte, MinDeltaSize), 0o600))
	if err := h.Trim(t.Context(), time.Now(), time.Second, 0); err == nil {
		t.Error("the difference that undoes the patch was trimmed")
	}
	if _, err := os.Stat(film); err == nil {
		t.Error("the patch keeps another file in the history")
	}
	writes = 0
	h.must(h.FinishPatches())
	if k := h.list()[0]; isDifference(k.File) {
		t.Errorf("%s is not whole again", k.File)
	}
	h.wantVersions()
}

// TestKillAfterAWriteInTheInstantOfTheSwap leaves what came out to the replica, which takes it for the user's.
func TestKillAfterAWriteInTheInstantOfTheSwap(t *testing.T) {
	t.Parallel()
	h := newPatchedImage(t)
	next, users := flipped(h.now, 5<<20), ""
	_ = h.patch(next, func(temp string) error {
		h.must(errors.Join(os.WriteFile(h.full("d/image"), []byte("mine"), 0), h.root.Exchange("apply.swap", temp, "d/image")))
		h.fault, users = func(safefs.Label) error { return errors.New("killed") }, temp
		return nil
	})
	h.restart()
	h.previous = append(h.previous, next)
	h.wantVersions()
	if got, err := os.ReadFile(h.full(users)); string(got) != "mine" {
		t.Errorf("what came out has %.20q (%v), want what the user wrote", got, err)
	}
}

// TestPatchBesideACommit has the spare synced all the time. The commit of the index does that once, after each patch.
func TestPatchBesideACommit(t *testing.T) {
	h := newPatchedImage(t)
	for i := range 3 {
		kept, next := h.list(), flipped(h.now, (2+i)<<20)
		spare := kept[slices.IndexFunc(kept, func(k control.HistoryVersion) bool { return !isDifference(k.File) })].File
		patched := make(chan error, 1)
		go func() { patched <- h.patch(next, h.swapIn(next)) }()
		for len(patched) == 0 && h.exists(spare) {
			h.must(h.root.SyncPaths(slices.Values([]string{spare})))
		}
		h.must(<-patched)
	}
}
