package catalog

import (
	"resonate/merkle"
	"resonate/reconcile"
)

// undelivered counts the entries that this node has made, and that no other is known to have. It follows each change of
// the tree, so a status needs no walk. Directories and notes do not count.
type undelivered struct {
	after         merkle.Stamp // another node has all changes up to here
	live, deleted tally
}

// A tally counts entries by their stamps.
type tally struct {
	byStamp map[merkle.Stamp]int32
	sum     int
}

func (t *tally) add(s merkle.Stamp, n int32) {
	if t.byStamp == nil {
		t.byStamp = make(map[merkle.Stamp]int32)
	}
	n = max(n, -t.byStamp[s])
	t.sum += int(n)
	t.byStamp[s] += n
	if t.byStamp[s] == 0 {
		delete(t.byStamp, s)
	}
}

func (t *tally) dropUpTo(last merkle.Stamp) {
	for s, n := range t.byStamp {
		if s <= last {
			t.add(s, -n)
		}
	}
	if t.sum == 0 {
		t.byStamp = nil // a map never shrinks
	}
}

// countUndelivered adds n for an entry, which may be nil, if it counts.
func (cat *Catalog) countUndelivered(path string, e *merkle.Entry, n int32) {
	switch u := &cat.undelivered; {
	case e == nil || e.Version.Author != cat.o.Self || e.Version.Stamp <= u.after || e.IsDir() || reconcile.IsNotePath(path):
	case e.Live():
		u.live.add(e.Version.Stamp, n)
	default:
		u.deleted.add(e.Version.Stamp, n)
	}
}

// NoteDelivered notes that another node with a folder, or the store, has all changes up to seen.
func (cat *Catalog) NoteDelivered(seen merkle.Vector) {
	if u, last := &cat.undelivered, seen.Of(cat.o.Self); last > u.after {
		u.after = last
		u.live.dropUpTo(last)
		u.deleted.dropUpTo(last)
	}
}

// Undelivered counts this node's files, links and deletions that are later than all that NoteDelivered was given.
func (cat *Catalog) Undelivered() int { return cat.undelivered.live.sum + cat.undelivered.deleted.sum }
