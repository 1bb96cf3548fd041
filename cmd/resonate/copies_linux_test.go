package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/casefoldfs"
	"resonate/internal/test/level"
	"resonate/pkg/timers"
)

// A copyTrial asks one feature of a node whether it takes its peer for a copy of a file.
type copyTrial struct {
	node, peer *daemon
	path       string
	content    string // what the peer must have if the answer is yes
}

// A copyAct is what a feature does with the file.
type copyAct int

const (
	actReads  copyAct = iota + 1
	actSyncs          // it makes a lazy voter download the file
	actWrites         // and its new version replaces the change of a receive-only peer
)

// copyUsers are the features that depend on who stores a file. Each has a directory of its name.
var copyUsers = []struct {
	name   string
	act    copyAct
	counts func(*copyTrial, context.Context) bool
}{
	{"verdict", actReads, (*copyTrial).verdict},
	{"why", actReads, (*copyTrial).why},
	{"leave", actReads, (*copyTrial).mayLeave},
	{"wait", actReads, (*copyTrial).waitForMajority},
	{"fsync-unchanged", actSyncs, func(o *copyTrial, ctx context.Context) bool { return o.inMount(ctx, "sync "+o.path) }},
	{"fsync", actWrites, func(o *copyTrial, ctx context.Context) bool { return o.inMount(ctx, o.writer()) }},
	{"put", actWrites, (*copyTrial).put},
	{"freeing", actReads, (*copyTrial).free},
	{"lock", actWrites, func(o *copyTrial, ctx context.Context) bool {
		return o.inMount(ctx, "flock -F "+o.path+" "+o.writer())
	}},
	{"eviction", actReads, (*copyTrial).evict}, // the last, because the node stays lazy
}

// copyPeers are the states of the peer. It gets into its state after it has received the files.
var copyPeers = []struct {
	name      string
	args      []string
	refuses   bool    // its disk refuses the names of the files
	storesFor copyAct // it counts for this act and the later ones; 0: for none
	prepare   func(peer *daemon, paths []string)
}{
	{name: "stores", storesFor: actReads},
	{name: "ignores", prepare: func(peer *daemon, _ []string) { peer.mustRun("ignore", "file*") }},
	{name: "has unselected", prepare: func(peer *daemon, paths []string) {
		peer.mustRun("select", "other")
		peer.awaitAbsent(paths)
	}},
	{name: "cannot store", refuses: true},
	{name: "has evicted", storesFor: actSyncs, prepare: func(peer *daemon, paths []string) {
		peer.restartWith("-lazy", "-cache-size", "1KB")
		peer.awaitAbsent(paths)
		peer.restartWith("-lazy")
	}},
	{name: "has changed", storesFor: actWrites, args: []string{"-mode", "receive"}, prepare: func(peer *daemon, paths []string) {
		for _, path := range paths {
			peer.write(path, "changed")
		}
		peer.c.until(time.Minute, func() error {
			if s, err := peer.status(); err != nil || len(s.Held) < len(paths) {
				return errors.Join(err, errors.New("the changes are not held"))
			}
			return nil
		})
	}},
}

// refusalTime is how long a feature gets to count a peer by mistake.
const refusalTime = 2 * time.Second

// TestWhoCountsAsACopy tries each of copyUsers against each of copyPeers. The third voter is a witness, so each
// majority needs the peer.
func TestWhoCountsAsACopy(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if !level.CanMount() {
		level.Unable(t, "needs /dev/fuse, and root or fusermount3")
	}
	content := strings.Repeat("synced\n", 1000)
	for _, state := range copyPeers {
		t.Run(state.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			node := c.add("node")
			peer := c.add("peer", node)
			if state.refuses {
				if err := casefoldfs.Mount(t, t.TempDir(), peer.dir, casefoldfs.Options{Refuse: "%"}); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(peer.kill)
			}
			var paths []string
			for _, user := range copyUsers {
				paths = append(paths, user.name+"/file%")
				node.write(user.name+"/file%", user.name+content)
			}
			node.write("other/empty", "")
			node.args = []string{"-mount", "auto", "-publish", "majority"}
			node.startMounted()
			peer.args = state.args
			peer.start(envLocks + "=" + clusterLocks)
			c.addWitness("witness")
			node.awaitThreeVoters()
			if state.prepare != nil {
				state.prepare(peer, paths)
				node.awaitThreeVoters()
			}
			for i, user := range copyUsers {
				o := &copyTrial{node: node, peer: peer, path: paths[i], content: user.name + content}
				want, maxWait := state.storesFor != 0 && user.act >= state.storesFor, refusalTime
				if want || user.name == "verdict" || user.name == "leave" {
					maxWait = time.Minute
				}
				ctx, cancel := context.WithTimeout(t.Context(), maxWait)
				got := user.counts(o, ctx)
				cancel()
				if onDisk := o.isAtPeer(); got != want || got && !onDisk {
					t.Errorf("%s: counts the peer: %v, want %v; on its disk: %v", user.name, got, want, onDisk)
				}
			}
		})
	}
}

func (o *copyTrial) isAtPeer() bool {
	data, _ := os.ReadFile(filepath.Join(o.peer.dir, o.path))
	return string(data) == o.content
}

// verdict reports whether the status shows the peer without a shortfall. The report of one may take a second.
func (o *copyTrial) verdict(ctx context.Context) bool {
	if o.isAtPeer() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 2*refusalTime)
		defer cancel()
	}
	return !comesTrue(ctx, func() bool {
		s, _ := o.node.status()
		return slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return p.NotStored+p.Refused+p.Held > 0 })
	})
}

func (o *copyTrial) why(ctx context.Context) bool {
	return comesTrue(ctx, func() bool {
		var w control.Why
		out, _ := o.node.command("why", "-json", filepath.Join(o.node.dir, o.path)).Output()
		if err := json.Unmarshal(out, &w); err != nil {
			o.node.c.t.Fatalf("why: %v: %s", err, out)
		}
		return slices.ContainsFunc(w.Peers, func(p control.PeerHas) bool { return p.Has == "yes" })
	})
}

func (o *copyTrial) mayLeave(ctx context.Context) bool {
	last, err := control.GetLastCopies(ctx, o.node.locks(), "")
	if err != nil {
		o.node.c.t.Errorf("last copies: %v", err)
	}
	return !slices.ContainsFunc(last.Places, func(p control.FileGroup) bool { return strings.HasPrefix(o.path, p.Path) })
}

func (o *copyTrial) waitForMajority(ctx context.Context) bool {
	return o.node.command("wait", "-majority", "-timeout", secondsLeft(ctx), filepath.Join(o.node.dir, o.path)).Run() == nil
}

// writer returns a command that replaces the content, and calls fsync.
func (o *copyTrial) writer() string {
	o.content = "\x00\x00\x00"
	return "dd if=/dev/zero bs=3 count=1 conv=fsync of=" + o.path
}

func (o *copyTrial) inMount(ctx context.Context, command string) bool {
	_, err := o.node.inMount("timeout -s KILL " + secondsLeft(ctx) + " " + command)
	return err == nil
}

func (o *copyTrial) put(ctx context.Context) bool {
	o.content = "put"
	a, err := o.node.file(ctx, http.MethodPut, strings.ReplaceAll(o.path, "%", "%25"), strings.NewReader(o.content))
	return err == nil && a.status == http.StatusNoContent
}

func (o *copyTrial) free(ctx context.Context) bool {
	_ = o.node.command("select", "-dir", o.node.dir, "remove", filepath.Dir(o.path)).Run() // the disk shows the result
	return comesTrue(ctx, func() bool { return !o.node.hasOnDisk(o.path) })
}

func (o *copyTrial) evict(ctx context.Context) bool {
	end, _ := ctx.Deadline()
	maxWait := time.Until(end) // the restart does not count
	o.node.restartWith("-lazy", "-cache-size", "1KB")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxWait)
	defer cancel()
	return comesTrue(ctx, func() bool { return !o.node.hasOnDisk(o.path) })
}

func secondsLeft(ctx context.Context) string {
	end, _ := ctx.Deadline()
	return fmt.Sprintf("%.0fs", max(time.Until(end).Seconds(), 1))
}

// comesTrue reports whether a condition holds before ctx ends.
func comesTrue(ctx context.Context, condition func() bool) bool {
	for !condition() {
		if timers.Sleep(ctx, 200*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

func (d *daemon) hasOnDisk(path string) bool {
	_, err := os.Lstat(filepath.Join(d.dir, path))
	return err == nil
}

func (d *daemon) awaitAbsent(paths []string) {
	d.c.until(time.Minute, func() error {
		if i := slices.IndexFunc(paths, d.hasOnDisk); i >= 0 {
			return fmt.Errorf("%s still has %s", d.name, paths[i])
		}
		return nil
	})
}

// restartWith restarts a daemon with a mount and other flags, and waits until it is connected with all others.
func (d *daemon) restartWith(args ...string) {
	d.stop()
	d.args, d.sharesMounts = append([]string{"-mount", "auto"}, args...), true // so that the mount is cleaned up
	d.startMounted()
	d.c.until(time.Minute, func() error {
		s, err := d.status()
		if connected := slices.DeleteFunc(s.Peers, func(p control.Peer) bool { return p.State != "connected" }); len(connected) < 2 {
			return errors.Join(err, errors.New("it is not connected"))
		}
		return nil
	})
}

// awaitThreeVoters returns when three nodes vote, and the peers know all that d has.
func (d *daemon) awaitThreeVoters() {
	d.c.until(2*time.Minute, func() error {
		if q, err := d.locks().Quorum(d.c.t.Context()); err != nil || !votesAmong(q, 3) {
			return errors.Join(err, errors.New("there are not three voters"))
		}
		s, err := d.status()
		if !slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return !p.Witness && p.InSync }) {
			return errors.Join(err, errors.New("the peer is not in sync"))
		}
		return nil
	})
}
