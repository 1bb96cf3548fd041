package sim

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/test/level"
)

var simDay = flag.Duration("sim-day", 2*time.Minute, "for how long the files of TestBusyDay are written")

// A busyWriter creates a file, and returns what changes it once. It calls changed after each write to the file.
type busyWriter func(c *cluster, path string, changed func()) (change func(i int) error)

func appendsLines(size int) busyWriter {
	return func(c *cluster, path string, _ func()) func(int) error {
		c.must(write(path, os.O_CREATE, countUpTo(size)))
		return func(i int) error { return write(path, os.O_APPEND, fmt.Sprintf("request %d was served\n", i)) }
	}
}

// commits imitates a database of 700 KB, of which each commit changes one page. It has a log or a journal.
func commits(withLog bool) busyWriter {
	const pages, checkpointAt = 170, 1000
	page := func(i int) []byte {
		data := make([]byte, sqlitePage)
		rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16)}).Read(data)
		return data
	}
	return func(c *cluster, path string, changed func()) func(int) error {
		file := newDatabase()
		for len(file) < pages*sqlitePage {
			file = append(file, page(-len(file)/sqlitePage)...)
		}
		if !withLog {
			file[18], file[19] = 1, 1
			c.must(write(path, os.O_CREATE, string(file)))
			return func(i int) error {
				at := (3 + rand.IntN(pages-3)) * sqlitePage
				err := write(path+"-journal", os.O_CREATE, "\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"+string(file[at:at+sqlitePage]))
				time.Sleep(5 * time.Millisecond)
				copy(file[at:], page(i))
				err = errors.Join(err, write(path, 0, string(file)))
				changed()
				time.Sleep(5 * time.Millisecond)
				return errors.Join(err, os.Remove(path+"-journal"))
			}
		}
		c.must(write(path, os.O_CREATE, string(file)))
		db, err := connect(path)
		c.must(err)
		return func(i int) error {
			if i < 0 {
				defer changed()
				return db.close(0)
			}
			if db.frames == checkpointAt {
				c.must(db.checkpoint())
				changed()
			}
			return db.commit(uint32(4+rand.IntN(pages-3)), page(i))
		}
	}
}

// TestBusyDay has a file written five times a second, after a photo was deleted. A whole day would take hours here, so
// the test of the same name in package history plays that, and this one shows that its figures are true.
func TestBusyDay(t *testing.T) {
	level.E2E(t)
	for name, writer := range map[string]busyWriter{
		"30KB.log": appendsLines(30 << 10), "900KB.log": appendsLines(900 << 10), "20MB.log": appendsLines(20 << 20),
		"rollback.db": commits(false), "wal.db": commits(true),
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "cluster locks\nnode A\nnode B", func(c *cluster) { t.Log(c.playBusyDay(name, writer)) })
		})
	}
}

func (c *cluster) playBusyDay(name string, writer busyWriter) (figures string) {
	a, b, photo := c.node("A"), c.node("B"), countUpTo(3<<20)
	seed, had := maphash.MakeSeed(), make(map[uint64]bool)
	changed := func() { had[maphash.String(seed, a.read(name))] = true }
	change := writer(c, a.dir+"/"+name, changed)
	changed()
	c.must(write(a.dir+"/photo", os.O_CREATE, photo))
	c.play("sleep 30s")
	c.must(os.Remove(a.dir + "/photo"))
	var peak int64
	archived := make(map[string]bool) // no version is thinned before the next sample
	for i, end := 0, time.Now().Add(*simDay); time.Now().Before(end); i++ {
		c.must(change(i))
		if time.Sleep(200 * time.Millisecond); i%16 == 0 {
			peak = max(peak, historyBytes(b, archived)-int64(len(photo)))
		}
	}
	c.must(change(-1))
	c.play("sleep 2m")
	final, grown := a.read(name), historyBytes(b, archived)-int64(len(photo))
	if b.read(name) != final || grown > 100*int64(len(final)) {
		c.fail("wrong", "the history has grown by %d bytes for a file of %d, of which B has %d", grown, len(final), len(b.read(name)))
	}
	var kept []control.HistoryVersion
	b.daemon.on(func() {
		d := b.daemon
		_, err := d.replica.Restore(d.ctx, "photo", time.Time{})
		if c.must(err); b.read("photo") != photo {
			c.fail("lost", "the photo is restored with other bytes")
		}
		kept, err = d.replica.History(d.ctx, name)
		c.must(err)
		for _, k := range kept {
			var got strings.Builder
			err := d.replica.ReadVersion(d.ctx, control.Version{HistoryVersion: k}, &got)
			isPart := strings.HasSuffix(name, ".log") && strings.HasPrefix(final, got.String()) && int64(got.Len()) == k.Size
			if err != nil || !isPart && !had[maphash.String(seed, got.String())] {
				c.fail("torn", "%s has %d bytes that the file never had (%v)", k.File, got.Len(), err)
			}
		}
	})
	files := len(list(filepath.Join(b.dir, folder.HistoryDir)))
	isFirst := func(k control.HistoryVersion) bool { return k.MTime.Sub(c.begun) < 20*time.Second }
	if files > 150 || !slices.ContainsFunc(kept, isFirst) {
		c.fail("wrong", "%d versions are kept; want few, with the one from before the first change", files)
	}
	size := float64(cmp.Or(len(final), 1))
	return fmt.Sprintf("%d KiB at the end; %d of %d versions are kept in %d KiB: %.1f times as much, and %.1f at the peak",
		len(final)>>10, files-1, len(archived)-1, grown>>10, float64(grown)/size, float64(peak)/size)
}

// historyBytes returns the size of a history, and adds the names of its versions to seen.
func historyBytes(n *node, seen map[string]bool) (bytes int64) {
	entries, _ := os.ReadDir(filepath.Join(n.dir, folder.HistoryDir))
	for _, e := range entries {
		seen[strings.TrimRight(e.Name(), "DZ")] = true
		if info, err := e.Info(); err == nil { // else it was just thinned
			bytes += info.Size()
		}
	}
	return bytes
}

// TestThinningSparesOtherWork has a busy file deleted once, and edited once on another machine.
func TestThinningSparesOtherWork(t *testing.T) {
	scenario(t, "cluster locks\nnode A\nnode B\nnode C", func(c *cluster) {
		a, b := c.node("A"), c.node("B")
		for i := range 120 {
			switch i {
			case 40:
				c.must(write(b.dir+"/f", os.O_TRUNC, "of B"))
			case 79:
				c.must(write(a.dir+"/f", os.O_TRUNC, "last"))
			case 80:
				c.must(os.Remove(a.dir + "/f"))
			default:
				c.must(write(a.dir+"/f", os.O_CREATE|os.O_TRUNC, fmt.Sprint("state ", i)))
			}
			time.Sleep(400 * time.Millisecond)
		}
		c.play("sleep 10m")
		var kept []string
		for _, f := range list(filepath.Join(c.node("C").dir, folder.HistoryDir)) {
			kept = append(kept, f.content)
		}
		if len(kept) > 20 || !slices.Contains(kept, "of B") || !slices.Contains(kept, "last") {
			c.fail("wrong", "C keeps %q; want few versions, with the edit of B and the deleted one", kept)
		}
	})
}
