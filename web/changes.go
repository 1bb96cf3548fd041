package web

import (
	"context"
	"errors"
	"slices"

	"resonate/control"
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
}

// changes holds the most recent changes.
type changes struct{ list []*change } // the newest first

// add records an event if it is a change. It replaces an earlier change of the same path.
func (c *changes) add(e control.Event) {
	if e.Kind != "published" && e.Kind != "applied" && e.Kind != "conflict" {
		return
	}
	c.list = slices.DeleteFunc(c.list, func(old *change) bool { return old.Event.Path == e.Path && old.Event.Kind != "conflict" })
	c.list = slices.Insert(c.list, 0, &change{Event: e})
	c.list = c.list[:min(len(c.list), maxChanges)]
}

// addOlder adds events, the newest last, that happened before all that were added so far, or are among them.
func (c *changes) addOlder(past []control.Event) {
	newer := c.list
	c.list = nil
	for _, e := range past {
		if !slices.ContainsFunc(newer, func(n *change) bool { return n.Event.Path == e.Path && n.Event.Kind == e.Kind }) {
			c.add(e)
		}
	}
	for _, n := range slices.Backward(newer) {
		c.add(n.Event)
	}
}

// ask updates which peers have each change, unless all are known to have it.
func (c *changes) ask(ctx context.Context, client *control.Client) {
	for _, it := range c.list {
		if it.All {
			continue
		}
		why, err := client.Why(ctx, it.Event.Path)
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
