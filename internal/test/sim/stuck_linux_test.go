package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/sim/kernel"
	"resonate/locking"
	"resonate/pkg/fs/safefs"
)

// A node has no room for more files than a peer announces without an acknowledgement. It still learns of the deletion
// that makes room.
func TestFullDiskLearnsOfDeletions(t *testing.T) {
	level.E2E(t)
	const files = 4096 + 100 // more than session.maxUnacked
	scenario(t, "node A\nnode B\nA: create old w\nagree", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		full := true
		b.fault = func(l safefs.Label) error {
			if full && l == "fetch.create" {
				return syscall.ENOSPC
			}
			return nil
		}
		for i := range files {
			a.write(fmt.Sprint(i), "new")
		}
		c.await("A has published all", func() bool { return a.status().Files == files+1 })
		c.must(os.Remove(filepath.Join(a.dir, "old")))
		c.await("B has deleted the old file", func() bool { return b.read("old") == "" })
		full = false
		c.await("B has all files", func() bool { return b.status().Files == files })
	})
}

// A file that changes during each read, like the disk of a virtual machine, delays neither other files nor an unlock.
// It is sent when its writer has closed it.
func TestBusyFileDelaysNothing(t *testing.T) {
	scenario(t, "node A\nnode B\nA: create g old\nagree", func(c *cluster) {
		a, b := c.nodes[0], c.nodes[1]
		a.write("disk", strings.Repeat("\x00", 1<<20))
		c.awaitSync()
		a.onCall = func(call kernel.Call) {
			if strings.Contains(call.Name, "read") && strings.HasSuffix(call.Path(), "/disk") {
				time.Sleep(100 * time.Millisecond)
			}
		}
		f, err := os.OpenFile(filepath.Join(a.dir, "disk"), os.O_WRONLY, 0)
		if c.must(err); err != nil {
			return
		}
		stop := make(chan struct{})
		c.clients.Go(func() {
			defer f.Close()
			for i := 0; sleep(stop, 10*time.Millisecond); i++ {
				_, err := f.WriteAt([]byte(fmt.Sprint(i)), 1<<20)
				c.must(err)
			}
		})
		c.await("the file is reported", func() bool { return strings.Contains(troubles(a.status()), "written continuously") })
		ctx, cancel := context.WithTimeout(c.ctx, 5*time.Second)
		defer cancel()
		a.daemon.on(func() { err = a.daemon.replica.AwaitRead(ctx, locking.Scope{Kind: locking.Tree}) })
		if err != nil {
			t.Errorf("an unlock of the whole folder waits for the file: %v", err)
		}
		a.write("g", "new")
		c.awaitFile("g", "new", b)
		close(stop)
		c.clients.Wait()
		c.awaitFile("disk", a.read("disk"), b)
		c.awaitSync()
	})
}
