package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder/historydir"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var (
	filmSize  = flag.Int64("film-size", 40<<20, "bytes of the file that TestLazyReadsMoreThanTheCache reads")
	filmCache = flag.Int64("film-cache", 4<<20, "bytes of its cache")
)

// diskUse returns how much of the disk the files below a directory take.
func diskUse(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() { // else it has just gone
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// noise returns the same random bytes for the same seed.
func noise(seed byte, size int64) io.Reader {
	return io.LimitReader(rand.NewChaCha8([32]byte{seed}), size)
}

func putNoise(t *testing.T, path string, seed byte, size int64) {
	t.Helper()
	f, err := os.Create(path + ".new")
	if err == nil {
		_, err = io.Copy(f, noise(seed, size))
		err = errors.Join(err, f.Close(), os.Rename(f.Name(), path))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// wantNoise reads r to its end, and calls each now and then.
func wantNoise(t *testing.T, r io.Reader, seed byte, size int64, each func()) {
	t.Helper()
	got, want := sha256.New(), sha256.New()
	_, err := io.Copy(want, noise(seed, size))
	for ; err == nil; each() {
		_, err = io.CopyN(got, r, 1<<20)
	}
	if err != io.EOF || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		safety.Fatalf(t, "the file has other bytes than the peer's, or the read has failed: %v", err)
	}
}

func openInMount(t *testing.T, d *daemon, name string) *os.File {
	t.Helper()
	f, err := os.Open(filepath.Join(d.mount(), name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// TestLazyReadsMoreThanTheCache reads files from start to end, also after they were renamed or deleted while open.
func TestLazyReadsMoreThanTheCache(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, full, lazy := besideFull(t, func(dir string) {
		putNoise(t, filepath.Join(dir, "film"), 1, *filmSize)
		putNoise(t, filepath.Join(dir, "moved"), 2, 8<<20+*filmCache)
		putNoise(t, filepath.Join(dir, "deleted"), 3, 8<<20+*filmCache)
	}, "-cache-size", fmt.Sprint(*filmCache))
	begun, peak := time.Now(), int64(0)
	wantNoise(t, openInMount(t, lazy, "film"), 1, *filmSize, func() { peak = max(peak, diskUse(lazy.dir)) })
	if t.Logf("%d bytes in %v, with at most %d bytes on the disk", *filmSize, time.Since(begun), peak); peak > *filmCache {
		t.Errorf("the folder took %d bytes, want at most %d", peak, *filmCache)
	}

	moved, deleted := openInMount(t, lazy, "moved"), openInMount(t, lazy, "deleted")
	if err := errors.Join(os.Rename(moved.Name(), moved.Name()+"2"), os.Remove(deleted.Name())); err != nil {
		t.Fatal(err)
	}
	c.settled()
	wantNoise(t, moved, 2, 8<<20+*filmCache, func() {})
	wantNoise(t, deleted, 3, 8<<20+*filmCache, func() {})

	// The old version is still open. A new reader must not get it.
	putNoise(t, filepath.Join(full.dir, "moved2"), 4, 8<<20+*filmCache)
	c.settled()
	if _, err := moved.ReadAt(make([]byte, 1), 0); err != nil && !errors.Is(err, syscall.EIO) {
		t.Error(err)
	}
	wantNoise(t, openInMount(t, lazy, "moved2"), 4, 8<<20+*filmCache, func() {})
}

// TestLazyCacheBoundsTheHistory has a peer replace a cached file again and again. An older version that only this
// machine has had is no cache, and stays.
func TestLazyCacheBoundsTheHistory(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	const size, cache = 512 << 10, 2<<20 + 64<<10 // four versions, and the directories that they are in
	c, full, lazy := besideFull(t, func(dir string) { putNoise(t, filepath.Join(dir, "poster"), 0, size) },
		"-cache-size", fmt.Sprint(cache))
	own := filepath.Join(lazy.dir, historydir.KeptPath("own", time.Now().Add(-time.Hour)))
	if err := os.MkdirAll(filepath.Dir(own), 0o700); err != nil {
		t.Fatal(err)
	}
	putNoise(t, own, 99, 4096)
	for version := range byte(8) {
		f := openInMount(t, lazy, "poster")
		wantNoise(t, f, version, size, func() {})
		f.Close()
		putNoise(t, filepath.Join(full.dir, "poster"), version+1, size)
		c.settled()
	}
	c.until(time.Minute, func() error {
		s := mustStatus(t, lazy).OnDemand
		if used := diskUse(lazy.dir); used > cache+size/2 || s.HereBytes != size || s.HistoryBytes/size != 3 {
			return fmt.Errorf("the folder takes %d bytes, and the status has %+v; want one file and three old versions", used, s)
		}
		return nil
	})
	if _, err := os.Stat(own); err != nil {
		safety.Errorf(t, "a version that only this machine has was removed: %v", err)
	}
}
