package web

import (
	"fmt"
	"slices"
	"testing"
	"time"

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

func TestFileThatBothHaveRenamedIsNotDeleted(t *testing.T) {
	var c changes
	deleted := control.Event{Kind: "applied", Path: "old", What: "deleted"}
	c.add(control.Event{Kind: "published", Path: "new", What: "file", From: "old"})
	if c.add(deleted); len(c.list) != 1 {
		t.Errorf("got %d changes, want only the rename", len(c.list))
	}
	c.add(control.Event{Kind: "applied", Path: "old", What: "file"})
	if c.add(deleted); c.list[0].Event.What != "deleted" {
		t.Errorf("got %+v, want the deletion of the new file under that name", c.list[0].Event)
	}
}

func TestChangeOfADeviceIsItsOwn(t *testing.T) {
	var c changes
	at := time.Unix(1e9, 0)
	for _, e := range []control.Event{
		{Kind: "device", Path: "photo", Device: "phone", Time: at},
		{Kind: "device", Path: "unchanged", Device: "phone", Time: at},
		{Kind: "published", Path: "photo", Time: at},
		{Kind: "published", Path: "photo", Time: at.Add(time.Second)},
		{Kind: "published", Path: "unchanged", Time: at.Add(time.Hour)},
	} {
		c.add(e)
	}
	var got []string
	for _, it := range c.list {
		got = append(got, it.Event.Path+":"+it.Event.Device)
	}
	if want := []string{"unchanged:", "photo:", "photo:phone"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
