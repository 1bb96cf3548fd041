package historydir

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// imageSize is the size of the large files of the tests, in bytes.
const imageSize = 8 << 20

// A keptImage is a folder whose history has some versions of the large file "d/image", one an hour.
type keptImage struct {
	*History
	options  folder.Options
	t        *testing.T
	versions map[time.Time][]byte
	times    []time.Time
	fault    func(safefs.Label) error
}

var thinNow = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

// keepImage keeps n versions, each of which has one byte changed and ten inserted.
func keepImage(t *testing.T, n int) *keptImage {
	h := &keptImage{t: t, versions: make(map[time.Time][]byte), fault: func(safefs.Label) error { return nil }}
	h.options = folder.Options{
		Dir: t.TempDir(), StateHome: t.TempDir(), Log: slog.New(slog.DiscardHandler), Fault: func(l safefs.Label) error { return h.fault(l) },
	}
	h.History = openForTest(t, h.options)
	data := make([]byte, imageSize+1<<20)
	rand.NewChaCha8([32]byte{}).Read(data[:imageSize]) // it ends with a hole
	for i := range n {
		data = slices.Insert(slices.Clone(data), 1<<19, []byte("0123456789")...)
		data[(i+1)<<20]++
		h.keep(thinNow.Add(time.Duration(i-n)*time.Hour), data)
	}
	return h
}

func (h *keptImage) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *keptImage) full(file string) string { return filepath.Join(h.root.Name(), file) }

func (h *keptImage) keep(at time.Time, data []byte) {
	name := h.full(KeptPath("d/image", at))
	h.must(errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, data, 0o640), os.Chtimes(name, at, at.Add(-time.Hour))))
	h.versions[at], h.times = data, append(h.times, at)
}

func (h *keptImage) list() (all []control.HistoryVersion) {
	h.must(h.Kept("d/image", func(k control.HistoryVersion) error { all = append(all, k); return nil }))
	slices.SortFunc(all, func(a, b control.HistoryVersion) int { return a.Time.Compare(b.Time) })
	return all
}

// thin removes the versions with some indexes, and makes differences of the others.
func (h *keptImage) thin(now time.Time, indexes ...int) error {
	drop, all := make(map[string]int64), h.list()
	for _, i := range indexes {
		drop[wholePath(all[i].File)] = all[i].MTime.UnixNano()
	}
	files, err := h.History.versions(all[0].File)
	h.must(err)
	return h.thinPath(h.t.Context(), files, drop, now)
}

// room returns how many bytes the versions take.
func (h *keptImage) room() (sum int64) {
	for _, k := range h.list() {
		info, err := h.root.Lstat(k.File)
		h.must(err)
		sum += info.Size
	}
	return sum
}

// wantAll wants each version listed once, and restored as it was.
func (h *keptImage) wantAll() {
	h.t.Helper()
	all := h.list()
	if len(all) != len(h.versions) {
		h.t.Fatalf("%d versions are listed, want %d", len(all), len(h.versions))
	}
	for _, k := range all {
		temp, want := h.folder.TempName(), h.versions[k.Time.UTC()]
		h.must(h.CopyKept(h.t.Context(), k, temp))
		got, err := os.ReadFile(h.full(temp))
		info, statErr := os.Stat(h.full(temp))
		h.must(errors.Join(err, statErr, os.Remove(h.full(temp))))
		if !bytes.Equal(got, want) || k.Size != int64(len(want)) || info.Mode() != 0o640 && !h.root.Limits().NoModes || !info.ModTime().Equal(k.Time.Add(-time.Hour)) {
			h.t.Errorf("%s: listed with %d bytes; restored with %d, %v, %v; want the %d that were kept", k.File, k.Size, len(got), info.Mode(), info.ModTime(), len(want))
		}
	}
}

func TestEarlierVersionsBecomeDifferences(t *testing.T) {
	t.Parallel()
	h := keepImage(t, 5)
	stale := h.list()[0]
	h.must(h.thin(thinNow))
	if got, most := h.room(), int64(len(h.versions[h.times[4]]))+4*(1<<20); got > most {
		t.Errorf("five versions take %d bytes, want at most %d", got, most)
	}
	h.wantAll()
	h.must(h.CopyKept(t.Context(), stale, h.folder.TempName()))
}

func TestWhatMayStillChangeStaysWhole(t *testing.T) {
	t.Parallel()
	for name, hinder := range map[string]func(h *keptImage, newest string) time.Time{
		"just kept": func(h *keptImage, _ string) time.Time { return h.times[1].Add(time.Second) },
		"another name": func(h *keptImage, newest string) time.Time {
			h.must(os.Link(newest, h.full("link")))
			return thinNow
		},
		"other content": func(h *keptImage, newest string) time.Time {
			h.must(os.WriteFile(newest, bytes.Repeat([]byte("x"), imageSize), 0o640))
			return thinNow
		},
	} {
		h := keepImage(t, 2)
		h.must(h.thin(hinder(h, h.full(h.list()[1].File))))
		if k := h.list()[0]; isDifference(k.File) {
			t.Errorf("%s: the older version is a difference", name)
		}
	}
}

func TestThinningKeepsWhatOlderVersionsNeed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it writes many large files")
	}
	h := keepImage(t, 5)
	h.must(h.thin(thinNow))
	h.keep(thinNow.Add(-time.Minute), h.versions[h.times[0]])
	h.must(h.thin(thinNow, 1, 2, 4)) // two differences, and the base of another
	for _, i := range []int{1, 2, 4} {
		delete(h.versions, h.times[i])
	}
	h.wantAll()
}

func TestThinningLeavesWhatIsInUse(t *testing.T) {
	t.Parallel()
	h := keepImage(t, 3)
	h.must(h.thin(thinNow))
	all := h.list()
	h.must(os.Link(h.full(all[2].File), h.full("link"))) // it may change, so it cannot be the base of the first
	h.must(h.thin(thinNow, 1))
	h.must(os.Remove(h.full("link")))
	files, err := h.History.versions(all[0].File)
	h.must(errors.Join(err, h.thinPath(t.Context(), files, map[string]int64{wholePath(all[1].File): 1}, thinNow)))
	h.wantAll()
}

// TestMakingRoomNeedsNoRoom has each operation fail but the removals of a trim, and then the first of those too.
func TestMakingRoomNeedsNoRoom(t *testing.T) {
	t.Parallel()
	h := keepImage(t, 4)
	for _, at := range h.times[1:] { // they were current for a moment
		h.must(os.Chtimes(h.full(KeptPath("d/image", at)), at, at))
	}
	h.must(h.thin(thinNow))
	refusals := 1
	h.fault = func(l safefs.Label) error {
		if refusals--; l != "history.trim" || refusals >= 0 {
			return syscall.ENOSPC
		}
		return nil
	}
	if freed, err := h.Shrink(t.Context(), thinNow, Space{Bytes: imageSize}); err == nil || len(h.list()) != 4 {
		t.Fatalf("got %v, %v, want nothing removed after the oldest difference has stayed", freed, err)
	}
	for left := 3; left >= 0; left-- {
		_, err := h.Shrink(t.Context(), thinNow, Space{Bytes: 1})
		if all := h.list(); err != nil || len(all) != left || left > 0 && !all[0].Time.Equal(h.times[4-left]) {
			t.Fatalf("got %v, %v, want the newest %d versions", all, err, left)
		}
	}
}

func TestDifferencesCountWithTheirRoom(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("it writes many large files")
	}
	h := keepImage(t, 4)
	h.must(h.thin(thinNow))
	use, err := h.Totals.Measure(h.t.Context())
	if h.must(err); use.Bytes > h.room()+1<<20 {
		t.Errorf("the history counts %d bytes, want about %d", use.Bytes, h.room())
	}
	h.must(h.Trim(t.Context(), thinNow, 0, use.Bytes))
	h.wantAll()
	h.must(h.Trim(t.Context(), thinNow, 0, use.Bytes-1))
	delete(h.versions, h.times[0])
	h.wantAll()
}

// TestThinningThatIsCutShort has every file operation fail from the nth on, as after a kill.
func TestThinningThatIsCutShort(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("it writes many large files")
	}
	for n := 0; ; n++ {
		h, calls := keepImage(t, 3), 0
		h.must(h.thin(thinNow))
		h.keep(thinNow.Add(-2*time.Minute), h.versions[h.times[1]])
		h.keep(thinNow.Add(-time.Minute), h.versions[h.times[2]])
		h.fault = func(safefs.Label) error {
			if calls++; calls > n {
				return errors.New("killed")
			}
			return nil
		}
		_ = h.thin(thinNow, 1, 2)
		h.fault = func(safefs.Label) error { return nil }
		for _, at := range h.times[1:3] {
			if !slices.ContainsFunc(h.list(), func(k control.HistoryVersion) bool { return k.Time.Equal(at) }) {
				delete(h.versions, at)
			}
		}
		h.wantAll()
		h.must(h.thin(thinNow))
		if all := h.list(); !isDifference(all[len(all)-2].File) {
			t.Errorf("cut short at operation %d: the next run leaves an older version whole", n)
		}
		if calls <= n {
			return
		}
	}
}

func TestDifferenceWithoutItsBase(t *testing.T) {
	t.Parallel()
	h := keepImage(t, 2)
	h.must(h.thin(thinNow))
	all := h.list()
	h.must(os.Truncate(h.full(all[1].File), 1<<20))
	if err := h.CopyKept(t.Context(), all[0], h.folder.TempName()); !errors.Is(err, errNoBase) {
		t.Errorf("got %v, want %v", err, errNoBase)
	}
}

func FuzzReadDifference(f *testing.F) {
	var good bytes.Buffer
	list := merkle.BlockList{{Hash: merkle.HashBlock([]byte("a")), Size: 1}, {Hash: merkle.Hash{1}, Size: 9}}
	if err := writeDifference(&good, list, []bool{true, false}, func(merkle.Block) ([]byte, error) { return []byte("a"), nil }); err != nil {
		f.Fatal(err)
	}
	f.Add(good.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		x, err := readDifference(bytes.NewReader(data), int64(len(data)))
		if err != nil && bytes.Equal(data, good.Bytes()) {
			t.Fatal(err)
		}
		for _, at := range x.at {
			if at < int64(differenceHeaderSize) || at > int64(len(data)) {
				t.Errorf("a block is said to lie at %d of %d bytes", at, len(data))
			}
		}
	})
}
