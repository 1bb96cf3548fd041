package main

import (
	"errors"
	"flag"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var cloningMkfs = flag.String("mkfs", "mkfs.xfs", "what makes the file system on which blocks are cloned")

const imageSize = 24 << 20

// cloningPair returns two nodes that have a long file "image". The receiver's disk clones blocks.
func cloningPair(t *testing.T) (p *pair, content []byte) {
	p = newPair(t, true)
	mountImage(p.receiver, 512<<20, *cloningMkfs, "-q")
	content = make([]byte, imageSize)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(content)
	p.must(os.WriteFile(filepath.Join(p.publisher.dir, "image"), content, 0o644))
	p.publisher.start()
	p.receiver.start()
	p.mustAgree()
	return p, content
}

// roomTaken returns how many bytes of the disk of a directory are in use.
func (p *pair) roomTaken(dir string) int64 {
	f, err := os.Open(dir)
	p.must(err)
	defer f.Close()
	var st unix.Statfs_t
	p.must(errors.Join(unix.Syncfs(int(f.Fd())), unix.Statfs(dir, &st)))
	return int64(st.Blocks-st.Bfree) * int64(st.Bsize)
}

// change does something to a file that is open for writing.
func (p *pair) change(path string, do func(*os.File) error) {
	p.t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	p.must(err)
	p.must(errors.Join(do(f), f.Close()))
}

func writesAt(offset int64, data []byte) func(*os.File) error {
	return func(f *os.File) error { _, err := f.WriteAt(data, offset); return err }
}

// TestSmallEditTakesLittleRoom edits a long file in several ways. Each version is in the receiver's history, and takes
// a small part of the file's size there.
func TestSmallEditTakesLittleRoom(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	p, first := cloningPair(t)
	for _, edit := range []struct {
		name string
		do   func(*os.File) error
	}{
		{"one byte", writesAt(imageSize/2, []byte{^first[imageSize/2]})},
		{"zeros over data", writesAt(imageSize/4+1, make([]byte, 1<<20))},
		{"the start", writesAt(0, []byte("header"))},
		{"appended", writesAt(imageSize, []byte("one more line\n"))},
		{"cut", func(f *os.File) error { return f.Truncate(imageSize - 3<<20 - 5) }},
		{"a hole at the end", func(f *os.File) error { return f.Truncate(2 * imageSize) }},
	} {
		before := p.roomTaken(p.receiver.dir)
		p.change(filepath.Join(p.publisher.dir, "image"), edit.do)
		p.mustAgree()
		if more := p.roomTaken(p.receiver.dir) - before; more > imageSize/4 {
			t.Errorf("%s: the receiver's disk has %d bytes more, for a file of %d", edit.name, more, imageSize)
		}
	}
	kept := false
	p.must(filepath.WalkDir(filepath.Join(p.receiver.dir, ".resonate", "history"), func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // a directory has none
		kept = kept || slices.Equal(content, first)
		return err
	}))
	if !kept {
		safety.Errorf(t, "the first version is not in the history")
	}
}

// TestChangedFileIsNotCloned changes the receiver's file without an event, and restores its mtime. The sender's next
// version must not reuse these bytes.
func TestChangedFileIsNotCloned(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	p, _ := cloningPair(t)
	path, unwatched := filepath.Join(p.receiver.dir, "image"), filepath.Join(p.receiver.dir, ".resonate", "history", "other name")
	before, err := os.Stat(path)
	p.must(errors.Join(err, os.MkdirAll(filepath.Dir(unwatched), 0o700), os.Link(path, unwatched)))
	p.change(unwatched, writesAt(imageSize/4, []byte("unheard")))
	p.must(errors.Join(os.Chtimes(unwatched, before.ModTime(), before.ModTime()), os.Remove(unwatched)))
	p.change(filepath.Join(p.publisher.dir, "image"), writesAt(imageSize/2, []byte("edited")))
	p.must(p.publisher.wait(agreeWithin))
	p.mustAgree()
}
