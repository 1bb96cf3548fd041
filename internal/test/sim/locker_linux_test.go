package sim

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/locking"
)

const threeLockers = "cluster locks locker lag=2ms\nnode A\nnode B\nnode C\nsleep 30s\nagree"

// atOnce runs f so many times at once, in the daemons of the nodes in turn.
func (c *cluster) atOnce(times int, f func(i int, d *daemon)) {
	for i := range times {
		d := c.nodes[i%len(c.nodes)].daemon
		c.clients.Go(func() { d.on(func() { f(i, d) }) })
	}
	c.clients.Wait()
}

// Of twenty uploads of a new path one succeeds, and the others get its version.
func TestOneUploadCreates(t *testing.T) {
	scenario(t, threeLockers, func(c *cluster) {
		versions, errs := make([]control.FileVersion, 20), make([]error, 20)
		c.atOnce(len(errs), func(i int, d *daemon) {
			q := control.FilePut{Path: "new/f", Absent: true, Wait: time.Minute}
			versions[i], _, errs[i] = d.locker.Files().Put(d.ctx, q, strings.NewReader(fmt.Sprint(i)))
		})
		won := slices.Index(errs, nil)
		if won < 0 {
			t.Errorf("no upload has succeeded: %v", errs)
			return
		}
		for i, err := range errs {
			changed, ok := errors.AsType[*control.ChangedError](err)
			if i != won && (!ok || changed.Current == nil || changed.Current.Hash != versions[won].Hash ||
				changed.Current.Node != c.nodes[won%3].status().NodeID || changed.Current.Name == "") {
				t.Errorf("upload %d: got %v, want that %+v is there", i, err, versions[won])
			}
		}
		c.playFeature(fmt.Sprint("A,B,C: files new/f=", won))
	})
}

// increment adds one to the number in each file, if none has changed since it was read. One file is a plain upload.
func (d *daemon) increment(paths ...string) error {
	var changes []control.FileChange
	for _, path := range paths {
		f, err := d.locker.Files().Open(d.ctx, path)
		if err != nil {
			return err
		}
		old, err := io.ReadAll(f.Content)
		if err = errors.Join(err, f.Content.Close()); err != nil {
			return err
		}
		q := control.FilePut{Path: path, Match: []string{f.Hash}, Wait: time.Minute}
		changes = append(changes, control.FileChange{FilePut: q, Content: fmt.Append(nil, number(string(old))+1)})
	}
	if len(changes) == 1 {
		_, _, err := d.locker.Files().Put(d.ctx, changes[0].FilePut, strings.NewReader(string(changes[0].Content)))
		return err
	}
	_, err := d.locker.Files().PutAll(d.ctx, changes, time.Minute, func() {})
	return err
}

// Six scripts on three nodes count by compare-and-swap, in one file or in two at once. No increment is lost.
func TestCountingByCompareAndSwap(t *testing.T) {
	level.E2E(t)
	for _, paths := range [][]string{{"n"}, {"n", "d/m"}} {
		scenario(t, threeLockers, func(c *cluster) {
			all := "{" + strings.Join(paths, ",") + "}"
			c.playFeature("A: write " + all + "=0\nrest")
			c.atOnce(6, func(_ int, d *daemon) {
				for done, tries := 0, 0; done < 3 && !t.Failed(); tries++ {
					err := d.increment(paths...)
					if _, late := errors.AsType[*control.ChangedError](err); err == nil {
						done++
					} else if !late || tries > 100 {
						t.Errorf("increment %q: %v", paths, err)
					}
				}
			})
			c.playFeature("A,B,C: files " + all + "=18")
		})
	}
}

// New files keep coming in a directory that another node has locked. They wait together until the unlock.
func TestManyChangesWaitForOneLock(t *testing.T) {
	const last = locking.MaxWaiters + 10
	scenario(t, "cluster locks locker\nnode A\nnode B\nagree", func(c *cluster) {
		c.playFeature("A: lock d/")
		for i := range last + 1 {
			c.playFeature(fmt.Sprintf("B: write d/%d=new\nsleep 100ms", i))
		}
		c.playFeature(fmt.Sprintf("B: problems d/%d=*holds_a_lock_on* ...", last))
		d := c.nodes[0].daemon
		d.on(func() {
			if claims, err := d.lockService.Claims(d.ctx, locking.Scope{Kind: locking.Tree, Path: "d"}); err != nil || len(claims) > 10 {
				t.Errorf("the table has %d claims (%v), want a handful", len(claims), err)
			}
		})
		c.playFeature(fmt.Sprintf("A: unlock d/\nA: files d/{0..%d}=new\nB: problems", last))
	})
}
