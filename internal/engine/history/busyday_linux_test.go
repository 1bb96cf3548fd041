//go:build !portable

package history

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/maphash"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// The simulator needs hours for a day of its TestBusyDay. This file plays the same files to the history of the
// receiving node alone: the versions are real files, and the pruner runs under a fake clock. The writer, the watcher
// and the network are replaced by the rate at which the simulator delivers versions. Both tests log the same figures.

var busyFor = flag.Duration("busy-for", 4*time.Minute, "for how long the files of TestBusyDay are written")

const writeEvery = 200 * time.Millisecond

// A busyFile is a file in the memory of its writer.
type busyFile struct {
	path    string
	data    []byte
	appends bool // it only grows. The receiver patches such a file, and writes a database's files whole

	changed bool // since it was sent
	due     time.Time
	blocks  merkle.BlockList // of the version that was sent, if it is large
	sizes   map[int]bool     // of the sent versions of a file that only grows
	sums    map[uint64]bool  // of those of any other
}

func (f *busyFile) writeAt(data []byte, at int) {
	overwritten := copy(f.data[at:], data)
	f.data, f.changed = append(f.data, data[overwritten:]...), true
}

// pause is the watcher's longest: see watcher/throttle.go.
func (f *busyFile) pause() time.Duration {
	return 4 * time.Second * time.Duration(min(len(f.data), 2<<20)) / (2 << 20)
}

// A busyProgram returns its files, and what makes one write. It ends with write -1.
type busyProgram func() (files []*busyFile, write func(i int))

func appendsLines(size int) busyProgram {
	return func() ([]*busyFile, func(int)) {
		log := &busyFile{path: "log", appends: true}
		for i := 0; len(log.data) < size; i++ {
			log.writeAt(fmt.Appendln(nil, i), len(log.data))
		}
		return []*busyFile{log}, func(i int) { log.writeAt(fmt.Appendf(nil, "request %d was served\n", i), len(log.data)) }
	}
}

// commits changes one of 170 pages at a time. With a log, it takes a checkpoint after 1000 frames, as SQLite does.
func commits(withLog bool) busyProgram {
	const pages, pageSize, checkpointAt = 170, 4096, 1000
	return func() ([]*busyFile, func(int)) {
		source := rand.NewChaCha8([32]byte{})
		noise := func(n int) []byte { data := make([]byte, n); source.Read(data); return data }
		db, log := &busyFile{path: "db"}, &busyFile{path: "db-wal"}
		db.writeAt(noise(pages*pageSize), 0)
		current := slices.Clone(db.data)
		return []*busyFile{db, log}, func(i int) {
			if withLog && (i < 0 || i%checkpointAt == 0) {
				if i != 0 {
					db.writeAt(current, 0)
				}
				log.writeAt(noise(32), 0)
			}
			page, at := noise(pageSize), int(source.Uint64()%pages)*pageSize
			if copy(current[at:], page); !withLog {
				db.writeAt(page, at)
			} else if i >= 0 {
				log.writeAt(append(noise(24), page...), 32+i%checkpointAt*(24+pageSize))
			}
		}
	}
}

// A busyReceiver puts versions in place as a replica does.
type busyReceiver struct {
	t        *testing.T
	folder   *folder.Folder
	history  *historydir.History
	seed     maphash.Seed
	archived int
}

func (r *busyReceiver) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *busyReceiver) full(file string) string { return filepath.Join(r.folder.Root.Name(), file) }

func (r *busyReceiver) receive(f *busyFile) {
	f.changed, f.due = false, time.Now().Add(f.pause())
	if f.sums == nil {
		f.sizes, f.sums = make(map[int]bool), make(map[uint64]bool)
	}
	if f.sizes[len(f.data)] = true; !f.appends {
		f.sums[maphash.Bytes(r.seed, f.data)] = true
	}
	base := f.blocks
	if f.appends && len(f.data) >= historydir.MinDeltaSize {
		kept := base[:max(len(base)-1, 0)]
		tail, _, err := merkle.Split(bytes.NewReader(f.data[kept.Size():]), nil)
		r.must(err)
		f.blocks = slices.Concat(kept, tail)
	}
	old, err := r.folder.Root.Lstat(f.path)
	if err != nil {
		r.must(os.WriteFile(r.full(f.path), f.data, 0o644))
		return
	}
	swap := func(temp string, _ index.Disk) error {
		r.must(r.folder.Root.Exchange("test.swap", temp, f.path))
		r.history.Continued(f.path, old.Size, old.MTime, false)
		if r.archived++; base != nil {
			return r.history.KeepSpare(temp, f.path, folder.DiskOf(old), base)
		}
		return r.history.Keep(temp, f.path)
	}
	temp, now := r.folder.TempName(), time.Now()
	patch := r.history.PlanPatch(r.t.Context(), f.path, folder.DiskOf(old), base, f.blocks)
	if patch == nil {
		r.must(errors.Join(os.WriteFile(r.full(temp), f.data, 0o644), os.Chtimes(r.full(temp), now, now)))
		r.must(swap(temp, index.Disk{}))
		return
	}
	fetched, err := os.Create(r.full(temp))
	r.must(err)
	from := base[:len(base)-1].Size()
	_, err = fetched.WriteAt(f.data[from:], from)
	r.must(errors.Join(err, fetched.Close()))
	e := &merkle.Entry{Kind: merkle.File, Mode: 0o644, Size: int64(len(f.data)), MTime: now.UnixNano()}
	r.must(errors.Join(r.history.MakePatch(r.t.Context(), patch, temp, e, swap), os.Remove(r.full(temp))))
}

// bytes returns the sum of the sizes of the files in the history.
func (r *busyReceiver) bytes() (sum int64) {
	stats, err := r.folder.Root.StatDir(folder.HistoryDir)
	r.must(err)
	for _, s := range stats {
		sum += s.Info.Size
	}
	return sum
}

// verify reads each version of a file, and returns their number.
func (r *busyReceiver) verify(f *busyFile) (versions int) {
	r.must(r.history.Kept(f.path, func(k control.HistoryVersion) error {
		var got bytes.Buffer
		err := r.history.ReadKept(r.t.Context(), k, func(merkle.Attributes) error { return nil }, &got)
		isPart := f.appends && f.sizes[got.Len()] && bytes.HasPrefix(f.data, got.Bytes())
		if versions++; err != nil || !isPart && !f.sums[maphash.Bytes(r.seed, got.Bytes())] {
			r.t.Errorf("%s has %d bytes that the file never had (%v)", k.File, got.Len(), err)
		}
		return nil
	}))
	return versions
}

// TestBusyDay has a file written five times a second, after a photo was deleted. -busy-for=24h plays the whole day,
// which is much quicker with a TMPDIR in memory.
func TestBusyDay(t *testing.T) {
	level.E2E(t)
	for name, program := range map[string]busyProgram{
		"30KB.log": appendsLines(30 << 10), "900KB.log": appendsLines(900 << 10), "20MB.log": appendsLines(20 << 20),
		"rollback.db": commits(false), "wal.db": commits(true),
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { playBusyDay(t, program) }) })
	}
}

func playBusyDay(t *testing.T, program busyProgram) {
	fo, h := claim(t)
	r := &busyReceiver{t: t, folder: fo, history: h, seed: maphash.MakeSeed()}
	ctx, stop := context.WithCancel(t.Context())
	defer synctest.Wait()
	defer stop()
	defaults := Bounds{Age: 30 * day, Size: 10 << 30, Reserve: 1 << 30}
	go NewPruner(fo, h, defaults, slog.New(slog.NewTextHandler(t.Output(), nil))).Run(ctx)

	photo := &busyFile{path: "photo", data: bytes.Repeat([]byte("a photo"), 400_000)}
	r.receive(photo)
	r.must(h.Keep(photo.path, photo.path))
	before, peak := r.bytes(), int64(0)

	files, write := program()
	send := func() {
		for _, f := range files {
			if f.changed && !time.Now().Before(f.due) {
				r.receive(f)
			}
		}
	}
	for i := range int(*busyFor / writeEvery) {
		send()
		write(i)
		time.Sleep(writeEvery)
		if synctest.Wait(); i%16 == 0 {
			peak = max(peak, r.bytes()-before)
		}
		if passed := time.Duration(i+1) * writeEvery; passed%(2*time.Hour) == 0 {
			t.Logf("after %v: %d KiB", passed, (r.bytes()-before)>>10)
		}
	}
	write(-1)
	time.Sleep(4 * time.Second)
	send()
	time.Sleep(2 * time.Minute)
	synctest.Wait()

	grown, size, versions := r.bytes()-before, int64(0), 0
	for _, f := range files {
		size, versions = size+int64(len(f.data)), versions+r.verify(f)
	}
	t.Logf("%d KiB at the end; %d of %d versions are kept in %d KiB: %.1f times as much, and %.1f at the peak",
		size>>10, versions, r.archived, grown>>10, float64(grown)/float64(size), float64(peak)/float64(size))
	if grown >= 100*size {
		t.Errorf("the history has grown by %d bytes, want less than 100 times %d", grown, size)
	}
	if r.verify(photo) != 1 {
		t.Error("the photo is gone")
	}
}
