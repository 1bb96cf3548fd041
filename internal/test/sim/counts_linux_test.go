package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/ignore"
	"resonate/internal/test/level"
)

// These tests count messages and lock requests. In simulated time, "nothing for ten seconds" is exact and cheap.

// write writes a file and its directories. The judge does not learn of it, so "agree" cannot follow.
func (n *node) write(path, content string) {
	full := filepath.Join(n.dir, path)
	n.c.must(os.MkdirAll(filepath.Dir(full), 0o755))
	n.c.must(os.WriteFile(full, []byte(content), 0o644))
}

// awaitSync is "agree" without the judge.
func (c *cluster) awaitSync() {
	if err := c.awaitRest(); err != nil {
		c.fail("restless", "%v", err)
	}
}

// sentDuring returns how many messages and bytes all nodes send during f and in the ten seconds after it.
func (c *cluster) sentDuring(f func()) (messages, bytes uint64) {
	var before []uint64
	for _, n := range c.nodes {
		s := n.status()
		before = append(before, s.MessagesSent, s.BytesSent)
	}
	f()
	time.Sleep(10 * time.Second)
	for i, n := range c.nodes {
		s := n.status()
		messages, bytes = messages+s.MessagesSent-before[2*i], bytes+s.BytesSent-before[2*i+1]
	}
	return messages, bytes
}

func TestIgnoredFilesCauseNoMessage(t *testing.T) {
	scenario(t, "node A\nnode B\nA: mkdir d\nA: create d/f w\nagree", func(c *cluster) {
		a := c.nodes[0]
		a.write(ignore.Name, "*.log\nout/\n")
		c.awaitFile(ignore.Name, "*.log\nout/\n", c.nodes...)
		c.awaitSync()
		time.Sleep(10 * time.Second)
		sent, _ := c.sentDuring(func() {
			for i, path := range []string{"x.log", "d/y.log", "out/deep/z", "x.log"} {
				a.write(path, fmt.Sprint(i))
				time.Sleep(time.Second)
			}
			c.must(os.Remove(filepath.Join(a.dir, "d/y.log")))
		})
		if watched := a.status().Watch.Directories; sent != 0 || watched != 2 {
			t.Errorf("%d messages were sent, and %d directories are watched; want 0 and 2", sent, watched)
		}
	})
}

// A send-only node and its peer differ in 200 files. They fall silent, and an edit is announced without the others.
func TestSendOnlyNodeAnnouncesOnlyItsChange(t *testing.T) {
	const files = 200
	scenario(t, "node A\nnode B\nagree", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		a.mode = replica.Send
		c.play("A: stop 1s", "sleep 5s")
		for _, n := range []*node{a, b} {
			for i := range files {
				n.write(fmt.Sprintf("d%d/f%d", i%5, i), "by "+n.name)
			}
			time.Sleep(10 * time.Second)
		}
		if len(b.status().Held) > 0 { // as a burst of rewrites
			b.daemon.on(func() { _, err := b.daemon.replica.Approve(c.ctx, nil); c.must(err) })
		}
		c.await("A knows what differs", func() bool { return len(a.status().Untaken) == files })
		time.Sleep(10 * time.Second)
		if sent, _ := c.sentDuring(func() {}); sent != 0 {
			t.Errorf("%d messages at rest, want none", sent)
		}
		c.sentDuring(func() { a.write("d0/f0", "first") }) // the peer may ask once for all that differs
		// Two or three comparisons take about 45 bytes each for a file. Announcing it would take 90 more.
		if _, bytes := c.sentDuring(func() { a.write("d0/f0", "second") }); bytes > 150*files {
			t.Errorf("an edit took %d bytes, want at most %d", bytes, 150*files)
		}
		if got := a.status().Files; got != files || b.read("d0/f0") != "second" {
			t.Errorf("A has %d synced files, and B has %q; want %d, and the edit", got, b.read("d0/f0"), files)
		}
	})
}

// lockRequests counts the requests that a node was granted. c.log must have been set before the node started.
func (n *node) lockRequests() int { return strings.Count(n.c.log.String(), " "+n.name+" msg=locked ") }

// What the first scan finds while its first lock is being granted is published under that lock.
func TestFirstScanAsksForFewLocks(t *testing.T) {
	level.E2E(t)
	scenario(t, "cluster locks lag=5ms", func(c *cluster) {
		c.log = new(strings.Builder)
		c.play("node A", "node B", "node C", "sleep 30s", "B: create g w", "agree", "A: stop 2s", "sleep 1s")
		a := c.nodes[0]
		for i := range 1000 {
			a.write(fmt.Sprint("f", i), fmt.Sprint(i))
		}
		c.awaitFile("f999", "999", c.nodes[1])
		if c.awaitSync(); a.lockRequests() == 0 || a.lockRequests() > 8 {
			t.Errorf("got %d requests, want a handful", a.lockRequests())
		}
	})
}

// Many new files take a few requests where another node had all the locks, and later ones take none.
func TestCheckoutAsksForFewLocks(t *testing.T) {
	level.E2E(t)
	scenario(t, "cluster locks", func(c *cluster) {
		c.log = new(strings.Builder)
		c.play("node A", "node B", "agree", "A: create f w", "agree")
		b := c.nodes[1]
		checkout := func(name string, files int) (requests int) {
			before := b.lockRequests()
			for i := range files {
				b.write(fmt.Sprintf("d%d/%s%d", i%20, name, i), name)
				time.Sleep(200 * time.Microsecond)
			}
			c.awaitSync()
			return b.lockRequests() - before
		}
		if n := checkout("new", 1000); n == 0 || n > 8 {
			t.Errorf("new files: got %d requests, want a handful", n)
		}
		if n := checkout("more", 100); n > 0 {
			t.Errorf("more files under the delegation: got %d requests, want none", n)
		}
	})
}
