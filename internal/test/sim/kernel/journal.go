//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"

	"golang.org/x/sys/unix"
)

// A record describes how to undo a change that is not durable yet.
type record struct {
	call   uint64
	kind   recordKind
	node   *inode
	link   *link
	name   string
	before attributes
	from   int64
	pages  []page
}

type recordKind uint8

const (
	changed  recordKind = iota // node had the attributes before
	attached                   // link got its name
	detached                   // link had the name in the directory node
	cut                        // node had the pages, from that index on
)

func (d *Disk) log(r record) {
	r.call = d.kernel.calls
	d.journal = append(d.journal, r)
}

func (r *record) undo() {
	switch r.kind {
	case changed:
		r.node.attributes = r.before
	case attached:
		r.link.delist()
	case detached:
		r.node.insert(r.link, r.name)
	case cut:
		r.node.pages = append(r.node.pages[:r.from], r.pages...)
	}
}

// through returns how many records belong to a call or to those before it.
func (d *Disk) through(call uint64) int {
	i := len(d.journal)
	for i > 0 && d.journal[i-1].call > call {
		i--
	}
	return i
}

// commit makes the changes of a call durable, together with all earlier ones.
func (d *Disk) commit(call uint64) { d.journal = slices.Delete(d.journal, 0, d.through(call)) }

// flush makes the dirty pages and the size of an inode durable.
func (n *inode) flush() {
	for i := range n.pages {
		if p := &n.pages[i]; p.state == dirty {
			*p = page{data: p.data}
		}
	}
	n.storedSize = n.size
}

// loseWrites makes the writeback of the dirty pages fail.
func (n *inode) loseWrites() {
	for i := range n.pages {
		if p := &n.pages[i]; p.state == dirty {
			p.state, n.failed, n.disk.failed = lost, true, true
		}
	}
}

// failSync simulates a failed fsync of the inode, or a failed syncfs of its disk. Linux reports a failed write once
// through each of the two calls, so the other call still has to report it.
func (n *inode) failSync(wholeDisk bool) {
	if !wholeDisk {
		n.loseWrites()
		n.failed = false
		return
	}
	for _, other := range n.disk.dirty {
		other.loseWrites()
	}
	n.disk.failed = false
}

// fsync commits the journal up to the last change of the file, and no further. That includes its name, as on ext4.
func (f *file) fsync(args) (int, errno) {
	n := f.link.node
	if n.failed || n.disk.oneIn(n.disk.faults.Syncs) {
		n.failSync(false)
		return 0, unix.EIO
	}
	n.flush()
	n.disk.commit(n.logged)
	return 0, 0
}

func (f *file) syncfs(args) (int, errno) {
	d := f.link.node.disk
	if d.failed || d.oneIn(d.faults.Syncs) {
		d.root.failSync(true)
		return 0, unix.EIO
	}
	d.sync()
	return 0, 0
}

// Sync makes everything that was written so far durable. A disk never syncs by itself, however much time passes.
func (d *Disk) Sync() {
	d.kernel.mu.Lock()
	defer d.kernel.mu.Unlock()
	d.sync()
}

func (d *Disk) sync() {
	for _, n := range d.dirty {
		n.flush()
		n.dirty = false
	}
	clear(d.dirty)
	d.dirty = d.dirty[:0]
	d.commit(d.kernel.calls)
}

// PowerLoss kills the processes of the machine, revokes all open files on the disk, and gives the machine a new boot
// ID. The disk is immediately ready for new processes.
//
// Unsynced changes to names and attributes survive up to a random call. Each file keeps all, none or some of its
// unsynced pages. It may also fall back to the size that it had at its last sync, even if it was renamed later.
func (d *Disk) PowerLoss() {
	k := d.kernel
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range d.processes {
		p.killed = true
	}
	k.revoke(func(owner *Process, f *file) bool {
		return owner != nil && owner.disk == d || f.link != nil && f.link.node.disk == d
	})
	for i, keep := len(d.journal)-1, d.drawSurvivors(); i >= keep; i-- {
		d.journal[i].undo()
	}
	d.processes, d.used, d.failed = nil, 0, false
	d.recover(d.root, make(map[*inode]bool))
	d.sync()
	d.drawBootID()
}

// drawSurvivors picks how many journal records have reached the disk. It favours none and all.
func (d *Disk) drawSurvivors() int {
	switch draw := d.dice.IntN(4); {
	case draw == 0 || len(d.journal) == 0:
		return 0
	case draw == 1:
		return len(d.journal)
	}
	return d.through(d.journal[d.dice.IntN(len(d.journal))].call)
}

// recover decides which content of an inode and of its descendants survives, and recounts space and inode numbers.
func (d *Disk) recover(n *inode, seen map[*inode]bool) {
	if seen[n] {
		return
	}
	seen[n] = true
	if i, found := slices.BinarySearch(d.free, n.number); found {
		d.free = slices.Delete(d.free, i, i+1)
	}
	if n.is(unix.S_IFREG) {
		n.loseCache()
	}
	n.blocks, n.failed = 0, false
	n.recount()
	for _, l := range n.entries {
		d.recover(l.node, seen)
	}
}

func (n *inode) loseCache() {
	const keepsAll, keepsSome, keepsNothing = 0, 1, 2 // the fourth outcome keeps only the size
	fate := n.disk.dice.IntN(4)
	for i := range n.pages {
		p := &n.pages[i]
		if p.state == lost || p.state == dirty && fate != keepsAll && (fate != keepsSome || n.disk.oneIn(2)) {
			p.forget()
		}
	}
	if fate == keepsNothing {
		n.size = n.storedSize
	}
	n.trim()
	n.flush()
}
