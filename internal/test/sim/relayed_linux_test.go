package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/test/level"
	"resonate/locking"
)

// These tests depend on how long a node waits for a change or a root that others are about to send.

// twoPairs are two sites of two nodes each. Either node of a site may be the one that passes changes to the other site.
const twoPairs = "node A site=x\nnode B site=x\nnode C site=y\nnode D site=y\nagree\nsleep 1m"

// incompressible returns n bytes that depend on seed.
func incompressible(seed, n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b) // it never fails
	return string(b)
}

func TestContentCrossesBetweenSitesOnce(t *testing.T) {
	level.E2E(t)
	scenario(t, twoPairs, func(c *cluster) {
		crossed := func() (bytes int) {
			for _, w := range c.cables {
				if w.a.site != w.b.site {
					bytes += w.sent
				}
			}
			return bytes
		}
		for i, n := range c.nodes {
			before, total := crossed(), 0
			for j, size := range []int{40 << 10, 40 << 10, 40 << 10, 1 << 20} {
				n.write(fmt.Sprintf("%s/%d", n.name, j), incompressible(10*i+j, size))
				total += size
			}
			c.awaitFile(n.name+"/3", incompressible(10*i+3, 1<<20), c.nodes...)
			if c.awaitSync(); crossed()-before > total*21/20 {
				t.Errorf("%d bytes crossed after %s wrote %d", crossed()-before, n.name, total)
			}
		}
	})
}

func TestSitesSyncWithoutEitherNode(t *testing.T) {
	for dead := range 2 {
		scenario(t, twoPairs, func(c *cluster) {
			c.play(c.nodes[dead].name + ": kill 1h")
			c.nodes[1-dead].write("f", "f")
			c.awaitFile("f", "f", c.nodes[2:]...)
			c.nodes[3].write("g", "g")
			c.awaitFile("g", "g", c.nodes[1-dead])
		})
	}
}

// A node that gets a lock does not wait for its neighbour, whose disk is full, to bring the newest version.
func TestNewestVersionBypassesAFullNode(t *testing.T) {
	for full := range 2 {
		scenario(t, twoPairs, func(c *cluster) {
			locker, content := c.nodes[3-full], incompressible(1, 1<<20)
			c.nodes[2+full].fill(time.Hour)
			c.nodes[0].write("f", content)
			c.awaitFile("f", content, c.nodes[1])
			begun := time.Now()
			locker.call(func(ctx context.Context, r *replica.Replica) error {
				return r.AwaitNewest(ctx, locking.Scope{Kind: locking.OnePath, Path: "f"}, &locking.Grant{Unknown: true})
			})
			if has, took := locker.read("f") == content, time.Since(begun); !has || took > 3*time.Second {
				t.Errorf("after %v %s has the version: %v; want it within 3s", took, locker.name, has)
			}
		})
	}
}

// A few changes in each of many directories all count as edits, and some overtake the others.
func TestChangesOfModesSendNoContents(t *testing.T) {
	const files = 1000
	scenario(t, "node A\nnode B\nagree", func(c *cluster) {
		a, name := c.nodes[0], func(i int) string { return fmt.Sprint("d", i/5, "/f", i) }
		for i := range files {
			a.write(name(i), incompressible(i, 8000))
		}
		c.awaitFile(name(files-1), incompressible(files-1, 8000), c.nodes[1])
		c.awaitSync()
		time.Sleep(10 * time.Second)
		_, bytes := c.sentDuring(func() {
			for i := range files {
				c.must(os.Chmod(filepath.Join(a.dir, name(i)), 0o600))
			}
		})
		if t.Log(bytes); bytes > 200*files {
			t.Errorf("%d bytes were sent, want at most %d", bytes, 200*files)
		}
	})
}

// One node drops the tombstones of a moved directory before the other. That must not make them compare their trees.
func TestMoveIsAnnouncedWithoutItsFiles(t *testing.T) {
	const files = 100
	scenario(t, "node A\nnode B\nagree", func(c *cluster) {
		a := c.nodes[0]
		for i := range files {
			a.write(fmt.Sprint("d0/sub/f", i), fmt.Sprint(i))
		}
		c.awaitFile("d0/sub/f99", "99", c.nodes[1])
		c.awaitSync()
		for i := range 8 {
			from, to := fmt.Sprint("d", i), fmt.Sprint("d", i+1)
			_, bytes := c.sentDuring(func() { c.must(os.Rename(filepath.Join(a.dir, from), filepath.Join(a.dir, to))) })
			if c.awaitFile(to+"/sub/f99", "99", c.nodes[1]); bytes > 12*files {
				t.Errorf("move %d took %d bytes, want at most %d", i, bytes, 12*files)
			}
		}
	})
}
