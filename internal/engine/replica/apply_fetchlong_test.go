package replica

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// noise returns n bytes that do not repeat.
func noise(seed byte, n int) string {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return string(b)
}

// changed returns content with one byte in the middle changed.
func changed(content string) string {
	i := len(content) / 2
	return content[:i] + string(content[i]^1) + content[i+1:]
}

// missing tells how many bytes of blocks are in a content and not in those that are had.
func missing(t testing.TB, content string, had ...string) (n int64) {
	t.Helper()
	have := make(map[merkle.Hash]bool)
	for _, h := range had {
		for _, b := range blocksOf(t, h) {
			have[b.Hash] = true
		}
	}
	for _, b := range blocksOf(t, content) {
		if !have[b.Hash] {
			n += int64(b.Size)
			have[b.Hash] = true
		}
	}
	return n
}

func blocksOf(t testing.TB, content string) merkle.BlockList {
	t.Helper()
	list, _, err := merkle.Split(strings.NewReader(content), nil)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// talkBytes is what may go over block streams, in bytes, beside the blocks: requests, the difference of two lists.
const talkBytes = 2 << 10

var longAgo = time.Now().Add(-48 * time.Hour)

// The new version shares blocks with files on the receiver's disk.
func TestOnlyMissingBlocksAreSent(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	old, large := noise(1, 3<<20), noise(2, 12<<20) // the list of the second is not announced
	for _, row := range []struct {
		name   string
		before tree
		change tree
	}{
		{"one byte", tree{"f": old}, tree{"f": changed(old)}},
		{"insertion at the start", tree{"f": old}, tree{"f": "ten bytes " + old}},
		{"cut off", tree{"f": old}, tree{"f": old[:2<<20]}},
		{"one byte of a long list", tree{"f": large}, tree{"f": changed(large)}},
		{"copy", tree{"d/f": old}, tree{"e/f": old}},
		{"copy of one block", tree{"f": old[:70<<10]}, tree{"g": old[:70<<10]}},
		{"repeated, new", tree{"f": old[:1<<20]}, tree{"g": strings.Repeat(large[:2<<20], 3)}},
		{"repeated", tree{"f": old[:1<<20]}, tree{"f": strings.Repeat(old[:1<<20], 3)}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", row.before), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, row.before, a, b)
			before := w.blocks.Load()
			want, most := tree{}, int64(talkBytes)
			var had []string
			for p, c := range row.before {
				want[p] = c
				had = append(had, c)
			}
			for p, c := range row.change {
				want[p] = c
				most += missing(t, c, had...)
				outside := a.dir + ".new" // in the folder, it would be published if the rename takes its time
				writeFile(t, outside, c)
				if err := errors.Join(os.MkdirAll(filepath.Dir(a.path(p)), 0o755), os.Rename(outside, a.path(p))); err != nil {
					t.Fatal(err)
				}
			}
			holds(t, want, a, b)
			if got := w.blocks.Load() - before; got > most {
				t.Errorf("%d bytes over block streams, want at most %d", got, most)
			}
			if left, _ := os.ReadDir(b.path(folder.TmpDir)); len(left) > 0 {
				t.Errorf("left in tmp: %v", left)
			}
		})
	}
}

// A path gets a content back that it had before.
func TestBlocksAreReusedFromTheHistory(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	old, other := noise(21, 4<<20), noise(22, 4<<20)
	for _, row := range []struct {
		name    string
		between func(a *node)
		content string
	}{
		{"replaced", func(a *node) { a.move("d/f", other) }, old},
		{"deleted", func(a *node) { a.remove("d/f") }, old},
		{"deleted with its directory", func(a *node) { a.remove("d") }, old},
		{"replaced, and changed", func(a *node) { a.move("d/f", other) }, "ten bytes " + old},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := offering(t, "a", tree{"g": "g", "d/f": old}), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, tree{"g": "g", "d/f": old}, a, b)
			row.between(a)
			until(t, "it is in the history", func() bool { return slices.Contains(b.history()["d/f"], old) })
			sameFolders(t, a, b)
			before := w.blocks.Load()
			a.move("d/f", row.content)
			holds(t, tree{"g": "g", "d/f": row.content}, a, b)
			if got, most := w.blocks.Load()-before, missing(t, row.content, old)+talkBytes; got > most {
				t.Errorf("%d bytes over block streams, want at most %d", got, most)
			}
		})
	}
}

// The session is cut when half of a large file has arrived.
func TestDownloadResumesAfterADisconnect(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	content := noise(3, 10<<20) // at the cut, each of four streams loses up to a block
	for _, row := range []struct {
		name    string
		between func(a, b *node)
		want    string
		extra   int // bytes that may be sent twice, in percent
	}{
		{"another session", func(_, b *node) {}, content, 20},
		{"the part cannot be reopened", func(_, b *node) { b.on("fetch.reopen", func() error { return syscall.EIO }) }, content, 20},
		{"another run", func(_, b *node) { b.end(); b.start() }, content, 20},
		{"after a kill", func(_, b *node) { b.kill(); b.start() }, content, 20},
		{"a later version", func(a, _ *node) { a.write("f", changed(content)) }, changed(content), 20},
		{ // what is there is cut into blocks again, which loses some around each hole
			"a later version after a kill", func(a, b *node) { b.kill(); b.start(); a.write("f", "x"+content) }, "x" + content, 33,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", nil), startNode(t, "b", nil)
			w := newWire(a, b)
			w.restore()
			w.cutAfter(5<<20, func() { a.write("f", content) })
			row.between(a, b)
			settled(t, a)
			if got := b.tree()["f"]; got == content || got == row.want { // a busy machine may see it half written before, and let that out
				t.Fatal("f is through already")
			}
			w.restore()
			holds(t, tree{"f": row.want}, a, b)
			if got, most := w.blocks.Load(), int64(len(content)*(100+row.extra)/100); got > most {
				t.Errorf("%d bytes over block streams in all, want at most %d", got, most)
			}
			if left, _ := os.ReadDir(b.path(folder.TmpDir)); len(left) > 0 {
				t.Errorf("left in tmp: %v", left)
			}
		})
	}
}

// Both peers announce the file before any of it is fetched.
func TestDownloadIsSplitBetweenTwoPeers(t *testing.T) {
	t.Parallel()
	want := tree{"f": noise(4, 12<<20)}
	a, b, c := startNode(t, "a", want), startNode(t, "b", nil), startNode(t, "c", nil)
	ac := connect(a, c)
	holds(t, want, a, c)
	ac.cut()
	announced := make(chan struct{})

	b.on("fetch.create", func() error { <-announced; return nil })
	ab, cb := newWire(a, b), newWire(c, b)
	ab.onRead, cb.onRead = waitsFor(cb), waitsFor(ab)
	ab.restore()
	cb.restore()
	b.waitAnnouncedByBoth("f")
	close(announced)
	holds(t, want, a, b, c)
	if x, y := ab.blocks.Load(), cb.blocks.Load(); x < 1<<20 || y < 1<<20 || x+y > 13<<20 {
		t.Errorf("%d bytes from one, %d from the other; want some from both, and no more than all", x, y)
	}
}

// waitsFor stops what comes over one wire after some of it, until as much came over the other: how the two share the
// work is else a matter of who runs first.
func waitsFor(other *wire) func(int64) {
	return func(total int64) {
		for end := time.Now().Add(10 * time.Second); total > 2<<20 && other.blocks.Load() < 1<<20 && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
	}
}

// An honest peer has the same file.
func TestDownloadSucceedsDespiteAPeerWithWrongBlocks(t *testing.T) {
	t.Parallel()
	want := tree{"f": noise(5, 4<<20)}
	a, b := startNode(t, "a", want), startNode(t, "b", nil)
	settled(t, a)
	until(t, "f is agreed", func() bool { return a.entry("f") != nil })
	announced := make(chan struct{})
	b.on("fetch.create", func() error { <-announced; return nil })
	l := newLiar(b, 0x11)
	l.serveLies()
	l.meet()
	l.tells(syncproto.Announcement{Path: "f", Entry: a.entry("f"), Blocks: blocksOf(t, want["f"])})
	connect(a, b)
	b.waitAnnouncedByBoth("f")
	close(announced)
	holds(t, want, a, b)
}

// waitAnnouncedByBoth waits until two connected peers have announced the version of a path that is being fetched.
func (n *node) waitAnnouncedByBoth(path string) {
	n.t.Helper()
	until(n.t, "both have announced it", func() (both bool) {
		n.inLoop(func(r *Replica) {
			queue := r.at(path).incoming
			both = len(queue) == 1 && len(r.backlog.fetcher.Rank(queue[0].from)) == 2
		})
		return both
	})
}

func TestFileThatChangesDuringItsDownloadConverges(t *testing.T) {
	t.Parallel()
	first, second := noise(6, 4<<20), noise(7, 4<<20)
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	w := newWire(a, b)
	var once atomic.Bool
	w.onRead = func(total int64) {
		if total > 1<<20 && once.CompareAndSwap(false, true) {
			a.write("f", second)
		}
	}
	w.restore()
	a.write("f", first)
	holds(t, tree{"f": second}, a, b)
	if !once.Load() {
		t.Error("it never changed")
	}
}

// The disk has no room for a file while partial downloads of other files are kept.
func TestFullDiskDropsParts(t *testing.T) {
	n, b := startNode(t, "n", nil), newNode(t, "b", nil)
	b.start()
	b.end()
	other := folder.TmpDir + "/0000-1-" + partTag("other") + folder.Partial
	writeFile(t, b.path(other), "some")
	b.on("fetch.create", func() error {
		if _, err := os.Stat(b.path(other)); err == nil {
			return syscall.ENOSPC
		}
		return nil
	})
	b.start()
	connect(n, b)
	want := tree{"f": noise(8, 1<<20)}
	n.write("f", want["f"])
	holds(t, want, n, b)
}

// The test leaves more partial downloads than the limit allows, and an expired one.
func TestKeptPartsAreBounded(t *testing.T) {
	n := newNode(t, "n", nil)
	n.start()
	n.end()
	for i := range transfer.MaxParts + 5 {
		name := fmt.Sprintf("%s/0000-%d-%s%s", folder.TmpDir, i, partTag(fmt.Sprint("f", i)), folder.Partial)
		writeFile(t, n.path(name), "some")
	}
	writeFile(t, n.path(folder.TmpDir+"/0000-x-"+partTag("f3")+folder.Partial), "another of one path")
	writeFile(t, n.path(folder.TmpDir+"/0000-y"+folder.Partial), "of a small file")
	old := n.path(folder.TmpDir + "/0000-z-" + partTag("old") + folder.Partial)
	writeFile(t, old, "old")
	if err := errors.Join(os.Chmod(old, 0o600), os.Chtimes(old, longAgo, longAgo)); err != nil { // as one that is not whole
		t.Fatal(err)
	}
	n.start()
	settled(t, n)
	left, err := os.ReadDir(n.path(folder.TmpDir))
	if err != nil || len(left) != transfer.MaxParts {
		t.Errorf("%d files left, %v; want %d", len(left), err, transfer.MaxParts)
	}
	// Without modes, the age of a part is that of its ctime, which the test has not set back.
	if _, err := os.Stat(old); err == nil && hasModes {
		t.Error("what is older than a day is kept")
	}
}

// partTag is what the name of the temporary file of a long file ends with.
func partTag(path string) string {
	h := merkle.HashBlock([]byte(path))
	return hex.EncodeToString(h[:16])
}

// keepPart has a node keep a part of the file at a path, as an earlier run leaves one. It is called in the loop.
func (n *node) keepPart(r *Replica, path string) {
	temp := r.folder.TempName() + "-" + partTag(path) + folder.Partial
	n.write(temp, "some")
	if !r.backlog.parts.Recover(temp) {
		n.t.Errorf("%s is not kept as a part", temp)
	}
}
