package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// changesOfEveryWay is how many changes TestEveryWayToChange makes on each file system.
const changesOfEveryWay = 500

// TestEveryWayToChange changes files in every way that leaves another content, and gives them times as they come, old
// and equal ones among them. After each few changes "wait" returns, and both folders have the same contents. One of the
// file systems knows whole seconds only.
func TestEveryWayToChange(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("makes a thousand changes")
	}
	t.Run("ticks of nanoseconds", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t)
		everyWay(c, c.add("a"), 1)
	})
	t.Run("ticks of a second", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t)
		a := c.add("a")
		mountWholeSeconds(a)
		everyWay(c, a, 2)
	})
}

// mountWholeSeconds puts the daemon's folder on a file system whose inodes have no room for more than whole seconds.
func mountWholeSeconds(d *daemon) { mountImage(d, 32<<20, "mke2fs", "-q", "-t", "ext4", "-I", "128") }

// mountImage puts the daemon's folder on a new file system of the given size, created by a command.
func mountImage(d *daemon, size int64, mkfs string, args ...string) {
	t := d.c.t.(*testing.T)
	image := d.dir + ".image"
	if err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(mkfs, append(args, image)...).CombinedOutput(); err != nil {
		level.Unable(t, fmt.Sprintf("%s: %v %s", mkfs, err, out))
	}
	if out, err := exec.Command("mount", "-o", "loop", image, d.dir).CombinedOutput(); err != nil {
		level.Unable(t, fmt.Sprintf("cannot mount an image: %v %s", err, out))
	}
	d.unmountAtEnd(t)
	if err := os.RemoveAll(filepath.Join(d.dir, "lost+found")); err != nil {
		t.Fatal(err)
	}
}

// everyWay has the user of one daemon make changes, and compares both folders after every few of them.
func everyWay(c *cluster, a *daemon, seed uint64) {
	t := c.t
	b := c.add("b", a)
	a.start()
	b.start()
	e := &editor{t: t, dir: a.dir, rand: rand.New(rand.NewPCG(seed, 0))}
	for i := range 24 {
		e.must(os.WriteFile(e.file(i), e.bytes(), 0o644))
	}
	c.mustAgree()
	for done := 0; done < changesOfEveryWay; {
		e.did = e.did[:0]
		for range 1 + e.rand.IntN(4) {
			e.change()
			done++
		}
		if err := a.wait(time.Minute); err != nil {
			t.Fatalf("wait after %s: %v", strings.Join(e.did, ", "), err)
		}
		_, differences, err := compareFolders(context.Background(), c.dirs())
		if err != nil {
			t.Fatal(err)
		}
		if len(differences) > 0 {
			safety.Fatalf(t, "seed %d, change %d: \"wait\" returned after %s, but\n%s", seed, done, strings.Join(e.did, ", "), strings.Join(differences, "\n"))
		}
	}
}

// An editor changes the files of a folder, all of which have the same few sizes.
type editor struct {
	t    testing.TB
	dir  string
	rand *rand.Rand
	did  []string // since the last comparison
}

func (e *editor) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatalf("after %s: %v", strings.Join(e.did, ", "), err)
	}
}

func (e *editor) file(n int) string { return filepath.Join(e.dir, fmt.Sprintf("file%d", n)) }

// bytes are unlike any others, and as long as many others.
func (e *editor) bytes() []byte {
	b := make([]byte, []int{100, 4096, 20_000}[e.rand.IntN(3)])
	for i := range b {
		b[i] = byte(e.rand.Uint32())
	}
	return b
}

// change changes one file in one way, and then perhaps its times.
func (e *editor) change() {
	ways := []struct {
		name string
		do   func(path string) error
	}{
		{"write in place", e.writeInPlace}, {"rename over", e.renameOver}, {"write through a map", e.writeMapped}, {"truncate", e.truncate},
		{"punch", e.punch}, {"cp -p", e.copyWithTimes}, {"tar", e.unpack}, {"touch", func(string) error { return nil }}, {"write through a hard link", e.writeLinked},
	}
	way, path := ways[e.rand.IntN(len(ways))], e.file(e.rand.IntN(24))
	before, err := os.Stat(path)
	e.must(err)
	e.did = append(e.did, way.name+" "+filepath.Base(path))
	e.must(way.do(path))
	at, note := time.Time{}, ""
	switch e.rand.IntN(4) {
	case 0:
		at, note = before.ModTime(), " with the date before"
	case 1:
		at, note = fixedDate, " with a fixed date"
	case 2:
		at, note = time.Unix(1_000_000_000+e.rand.Int64N(700_000_000), e.rand.Int64N(1e9)), " with any date"
	default:
		return
	}
	e.did[len(e.did)-1] += note
	e.must(os.Chtimes(path, at, at))
}

// fixedDate is what builds that can be repeated give to every file.
var fixedDate = time.Unix(1_704_067_200, 0)

func (e *editor) writeInPlace(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(e.bytes())
	return errors.Join(err, f.Close())
}

func (e *editor) renameOver(path string) error {
	return errors.Join(os.WriteFile(path+".new", e.bytes(), 0o644), os.Rename(path+".new", path))
}

func (e *editor) writeMapped(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	m, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	copy(m, e.bytes())
	return unix.Munmap(m)
}

// truncate cuts a file and makes it as long as it was.
func (e *editor) truncate(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return errors.Join(os.Truncate(path, info.Size()/2), os.Truncate(path, info.Size()))
}

func (e *editor) punch(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 10, 50)
}

// copyWithTimes copies another file over this one, in place and with its times.
func (e *editor) copyWithTimes(path string) error {
	from := e.file(e.rand.IntN(24))
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(from)
	return errors.Join(err, os.WriteFile(path, data, 0), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

// unpack does as tar does: the old file goes, and a new one of the same name has the date of the archive.
func (e *editor) unpack(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	data := bytes.Repeat(e.bytes(), 1+len(old)/100)[:len(old)]
	return errors.Join(os.Remove(path), os.WriteFile(path, data, 0o644), os.Chtimes(path, fixedDate, fixedDate))
}

// writeLinked writes through another name of the file, which goes then.
func (e *editor) writeLinked(path string) error {
	other := path + ".link"
	return errors.Join(os.Link(path, other), e.writeInPlace(other), os.Remove(other))
}
