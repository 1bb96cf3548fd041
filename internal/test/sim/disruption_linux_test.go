package sim

import (
	"math"
	"slices"
	"time"

	"resonate/internal/test/sim/kernel"
)

// disruptions are the steps that go wrong with a node. The first operand of each says for how long.
var disruptions = map[string]func(*node, step){
	"kill":    func(n *node, s step) { n.kill(duration(s.arg(0))) },
	"stop":    func(n *node, s step) { n.stop(duration(s.arg(0))) },
	"pause":   func(n *node, s step) { n.pause(duration(s.arg(0))) },
	"power":   func(n *node, s step) { n.losePower(duration(s.arg(0))) },
	"restore": func(n *node, s step) { n.restore(duration(s.arg(0))) },
	"full":    func(n *node, s step) { n.fill(duration(s.arg(0))) },
	"fail":    func(n *node, s step) { n.failDisk(duration(s.arg(0))) },
	"cut":     func(n *node, s step) { n.atCables(s, (*cable).cut) },
	"stall":   func(n *node, s step) { n.atCables(s, (*cable).stall) },
}

func (n *node) kill(down time.Duration) {
	n.stayDown(down)
	n.daemon.kill()
	n.c.ledger.killed = true
	if n.full { // the daemon could not write down what it has sent
		n.c.ledger.distrust(n)
	}
}

// stayDown has the daemon start no sooner than after a time.
func (n *node) stayDown(down time.Duration) {
	n.downUntil = time.Now().Add(max(down, time.Until(n.downUntil)))
}

// stop ends the daemon as SIGTERM does.
func (n *node) stop(down time.Duration) {
	n.stayDown(down)
	d := n.daemon
	d.ending = true
	n.c.clients.Go(func() {
		if d.serving && d.lockService != nil {
			d.on(d.lockService.ReleaseAll)
		}
		d.serving = false
		d.stop()
	})
}

// pause is "resonate pause -for".
func (n *node) pause(length time.Duration) {
	if d := n.daemon; d.serving {
		d.on(func() { _, _ = d.replica.Pause(d.ctx, length) }) // else the daemon has ended
	}
}

// losePower takes from the disk what was not synced. The peers hear nothing until the machine is back.
func (n *node) losePower(down time.Duration) {
	n.atCables(step{args: []string{min(down, silenceNoticed).String()}}, (*cable).stall)
	n.kill(down)
	before := n.onDisk()
	n.disk.PowerLoss()
	if n.c.mixed == nil {
		n.c.ledger.distrust(n)
		n.c.ledger.forgive(n, before)
	}
}

// silenceNoticed is how long a session outlasts a peer that says nothing.
const silenceNoticed = 15 * time.Second

// atCables does something to the node's cables: to those to the peers that the step names, or else to all.
func (n *node) atCables(s step, f func(*cable, time.Duration)) {
	length, peers := duration(s.arg(0)), s.args[1:]
	for _, w := range n.c.cables {
		named := len(peers) == 0 || slices.Contains(peers, w.a.name) || slices.Contains(peers, w.b.name)
		if (w.a == n || w.b == n) && named {
			f(w, length)
		}
	}
}

// A backup is a snapshot of a whole disk: the folder and the state of one moment.
type backup struct {
	tree     *kernel.Tree
	underWay []*deed
	joined   bool
	linked   bool // the folder may have had hard links
	copied   bool // a node had just begun with a copy of a folder, and may tell of all of it again
}

func (n *node) backUp() {
	tree, err := n.c.kernel.Snapshot(n.disk.Path())
	n.c.must(err)
	n.backup = &backup{tree, slices.Clone(n.c.ledger.deeds), n.joined, n.c.ledger.linked, n.c.ledger.copied}
}

// stopForBackup stops the daemon, as the manual asks, and returns when it has exited.
func (n *node) stopForBackup() {
	const poll = 5 * time.Millisecond
	n.c.ledger.disturbed = true
	n.c.noteDisruption()
	for n.stop(2 * poll); !n.daemon.killed && sleep(n.c.ctx.Done(), poll); {
		n.stayDown(2 * poll)
	}
}

// restore puts the last backup in place, on a machine that is restarted.
func (n *node) restore(down time.Duration) {
	if n.backup == nil {
		return
	}
	n.kill(down)
	before := n.onDisk()
	n.disk.PowerLoss()
	n.withSoundDisk(func() { n.c.must(n.c.kernel.Restore(n.backup.tree, n.disk.Path())) })
	n.disk.Sync()
	n.joined = n.backup.joined
	n.c.ledger.copied = n.c.ledger.copied || n.backup.copied
	n.c.ledger.linked = n.c.ledger.linked || n.backup.linked
	n.c.ledger.noteRestored(n)
	n.c.ledger.distrust(n, n.backup.underWay...)
	n.c.ledger.forgive(n, before)
}

// fill leaves the daemon next to no room on the disk.
func (n *node) fill(length time.Duration) {
	n.ail(length)
	n.full = true
	n.disk.SetFree(littleRoom())
}

// littleRoom is enough for nothing, for small files, or for a long one.
func littleRoom() int64 { return int64(upTo(3)) * 16 << 10 }

// failDisk has some writes and syncs fail.
func (n *node) failDisk(length time.Duration) {
	n.ail(length)
	n.failing = kernel.Faults{Writes: 10, Syncs: 3}
	n.disk.Fail(n.failing)
	n.c.ledger.distrust(n)
}

// ail has the disk be sound again after a time.
func (n *node) ail(length time.Duration) {
	n.ailingUntil = time.Now().Add(length)
	n.c.clients.Go(func() {
		if sleep(n.c.ctx.Done(), length) && !time.Now().Before(n.ailingUntil) {
			n.full, n.failing = false, kernel.Faults{}
			n.disk.SetFree(math.MaxInt64 / 2)
			n.disk.Fail(n.failing)
		}
	})
}

// withSoundDisk spares a user the troubles of the disk, so that the judge need not follow steps that fail half-way.
func (n *node) withSoundDisk(f func()) {
	n.disk.Fail(kernel.Faults{})
	defer n.disk.Fail(n.failing)
	if n.full {
		n.disk.SetFree(math.MaxInt64 / 2)
		defer n.disk.SetFree(littleRoom())
	}
	f()
}
