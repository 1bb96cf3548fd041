package web

import (
	"fmt"
	"slices"
	"testing"

	"resonate/internal/control"
)

func TestChangesKeepWhatWasDone(t *testing.T) {
	event := func(stamp uint64, kind, what string) control.Event {
		return control.Event{Path: "a", Stamp: stamp, Kind: kind, What: what}
	}
	all := []control.Event{
		event(1, "published", "file"), event(2, "published", "file"), event(3, "applied", "file"),
		event(4, "published", "deleted"), event(5, "published", "file"),
	}
	want := []string{"5 false", "4 true", "3 true", "2 true"} // stamp, replaced
	for live := range len(all) + 1 {
		var c changes
		for _, e := range all[live:] {
			c.add(e)
		}
		c.addOlder(all)
		var got []string
		for _, it := range c.list {
			got = append(got, fmt.Sprint(it.Event.Stamp, it.Replaced))
		}
		if !slices.Equal(got, want) {
			t.Errorf("with live events from %d on: got %q, want %q", live, got, want)
		}
	}
}
