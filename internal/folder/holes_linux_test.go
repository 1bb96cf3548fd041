//go:build !portable

package folder

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/merkle"
)

// sparseFile returns a file with holes, and with every kind of data that is not on the disk yet.
func sparseFile(t *testing.T, size int64) *os.File {
	f, err := os.Create(filepath.Join(t.TempDir(), "sparse"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	_ = unix.Fallocate(int(f.Fd()), 0, 8<<20, 4<<20) // where it is supported
	_, written := f.WriteAt(bytes.Repeat([]byte("written"), 1000), 3<<20+17)
	_, allocated := f.WriteAt([]byte("in allocated space"), 10<<20)
	if err := errors.Join(written, allocated, f.Truncate(size)); err != nil {
		t.Fatal(err)
	}
	mapped, err := unix.Mmap(int(f.Fd()), 16<<20, page, unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(mapped) })
	copy(mapped, "through a map")
	return f
}

func TestSparseFileHasTheBlocksOfItsBytes(t *testing.T) {
	const size = 24<<20 + 5
	f, fo := sparseFile(t, size), new(Folder)
	first, _, err1 := merkle.SplitFile(fo.Reader(t.Context(), f, false), nil) // before a read fills the cache
	second, err2 := fo.SplitLong(fo.Reader(t.Context(), f, false), size, nil)
	content, err3 := os.ReadFile(f.Name())
	want, _, err4 := merkle.Split(bytes.NewReader(content), nil)
	direct, _, err5 := merkle.SplitFile(fo.Reader(t.Context(), pastCache(f), false), nil)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		t.Fatal(err)
	}
	for i, got := range []merkle.BlockList{first, second, direct} {
		if !slices.Equal(got, want) {
			t.Errorf("reading %d: got hash %v, want %v", i, got.Root(), want.Root())
		}
	}
	at := int64(0)
	for i, hole := range HolesOf(f, slices.Repeat(want[:1], size/merkle.MaxBlock+1)) {
		if hole && (at+merkle.MaxBlock > size || bytes.Count(content[at:at+merkle.MaxBlock], []byte{0}) < merkle.MaxBlock) {
			t.Errorf("HolesOf takes block %d for a hole", i)
		}
		at += merkle.MaxBlock
	}
}

func TestHolesOfAHugeFileAreNotRead(t *testing.T) {
	const size = 20 << 30
	f, read := sparseFile(t, size), 0
	if holeEnd(f, 1<<30) != size {
		t.Skip("holes are read on this file system")
	}
	list, _, err := merkle.SplitFile(new(Folder).Reader(t.Context(), f, false).Counting(func(n int) error {
		if read += n; read > 32<<20 {
			return errors.New("read more than 32 MiB")
		}
		return nil
	}), nil)
	if err != nil || list.Size() != size {
		t.Errorf("got blocks of %d bytes, error %v; want %d bytes", list.Size(), err, int64(size))
	}
}
