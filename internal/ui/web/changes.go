package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
)

// maxChanges is how many changes of a folder are shown.
const maxChanges = 30

// A change is a change of a path, with the peers that have it.
type change struct {
	Event control.Event     `json:"event"`
	Has   []control.PeerHas `json:"has"`
	All   bool              `json:"all"` // all members store it
	// NotHere is set if this machine ignores the path, cannot store it or has not downloaded it.
	NotHere bool `json:"not_here,omitempty"`
	// Replaced is set if the path has changed again since. Who has this change is then unknown.
	Replaced bool `json:"replaced,omitempty"`
	// Restorable is set for a deletion whose file a reachable history has.
	Restorable bool `json:"restorable,omitempty"`

	asked string // the state of the peers when that was decided
}

// changes holds the most recent changes.
type changes struct {
	list     []*change       // the newest first
	byDevice []control.Event // the latest changes by devices that are not published yet
}

// publishTime is how long after a device's change the next version of its path counts as the device's.
const publishTime = 30 * time.Second

// credit returns e with the name of the device that has made the change, if one has.
func (c *changes) credit(e control.Event) control.Event {
	if e.Kind == "device" {
		c.byDevice = append(c.byDevice[max(0, len(c.byDevice)-maxChanges):], e)
	} else if e.Kind == "published" {
		c.byDevice = slices.DeleteFunc(c.byDevice, func(d control.Event) bool {
			same := d.Path == e.Path || d.Path == e.From
			if same && e.Time.Sub(d.Time).Abs() < publishTime {
				e.Device = d.Device
			}
			return same
		})
	}
	return e
}

// add records an event if it is a change. Successive edits of a path by one machine count as one.
func (c *changes) add(e control.Event) {
	e = c.credit(e)
	if e.Equal || e.Kind != "published" && e.Kind != "applied" && e.Kind != "conflict" {
		return
	}
	if e.What == "deleted" && c.wasMoved(e.Path) { // a peer has renamed it too
		return
	}
	last := slices.IndexFunc(c.list, func(old *change) bool { return old.Event.Path == e.Path && old.Event.Kind != "conflict" })
	switch {
	case last < 0:
	case continues(e, c.list[last].Event):
		c.list = slices.Delete(c.list, last, last+1)
	default:
		c.list[last] = &change{Event: c.list[last].Event, Replaced: true}
	}
	c.list = slices.Insert(c.list, 0, &change{Event: e})
	c.list = c.list[:min(len(c.list), maxChanges)]
}

// wasMoved reports whether the last change of a path was its rename.
func (c *changes) wasMoved(path string) bool {
	i := slices.IndexFunc(c.list, func(old *change) bool { return old.Event.Path == path || old.Event.From == path })
	return i >= 0 && c.list[i].Event.From == path
}

// continues reports whether e does to a path what old did, so that old need not be shown too.
func continues(e, old control.Event) bool {
	sameAuthor := e.Author == nil || old.Author == nil || e.Author.ID == old.Author.ID
	return e.Kind == old.Kind && e.What == old.What && old.From == "" && sameAuthor && e.Device == old.Device
}

// addOlder adds events, the newest last, that happened before all that were added so far, or are among them.
func (c *changes) addOlder(past []control.Event) {
	newer := c.list
	c.list = nil
	for _, e := range past {
		c.add(e)
	}
	for _, n := range slices.Backward(newer) {
		same := func(e control.Event) bool {
			return e.Path == n.Event.Path && e.Kind == n.Event.Kind && e.Stamp == n.Event.Stamp
		}
		if !slices.ContainsFunc(past, same) {
			c.add(n.Event)
		}
	}
}

// ask updates which peers have each change, unless all are known to have it.
func (c *changes) ask(ctx context.Context, client *control.Client) {
	for _, it := range c.list {
		if it.All || it.Replaced {
			continue
		}
		why, err := client.Why(ctx, control.WhyQuery{Path: it.Event.Path, NoCount: true})
		if errors.Is(err, control.ErrNoDaemon) {
			return
		}
		if err == nil {
			it.Has, it.NotHere = why.Peers, why.NotStored != ""
			missing := it.NotHere || slices.ContainsFunc(it.Has, func(p control.PeerHas) bool { return p.Has != "yes" })
			// A deletion is forgotten once all have seen it.
			it.All = len(it.Has) > 0 && !missing || it.Event.What == "deleted" && !why.Known
		}
	}
}

// askRestorable updates which deletions can be undone, whenever a peer has come, gone or caught up.
func (c *changes) askRestorable(ctx context.Context, client *control.Client, peers []control.Peer) {
	for _, it := range c.list {
		if it.Event.What != "deleted" || it.Replaced {
			continue
		}
		state := "peers"
		for _, p := range peers {
			if p.State == "connected" { // one that catches up may keep the file then
				state += fmt.Sprint(" ", p.ID, p.InSync || it.Restorable)
			}
		}
		if it.asked == state {
			continue
		}
		if deleted, err := control.ListDeleted(ctx, client, it.Event.Path); err == nil {
			it.Restorable = slices.ContainsFunc(deleted.Files, func(f control.DeletedFile) bool { return f.Version != nil })
			it.asked = state
		}
	}
}
