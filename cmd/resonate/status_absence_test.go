package main

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
)

func TestStatusNamesAnAbsentMember(t *testing.T) {
	const note = "its absence keeps 1,200 deleted paths, which take about 1 MiB of memory and as much in the index; connect it\n"
	for _, remedy := range []string{"connect it", ""} {
		s := control.Status{Peers: []control.Peer{{Name: "laptop", State: "away", Tombstones: 1200, KeptBytes: 1 << 20, Remedy: remedy}}}
		text := renderStatus(s, time.Now())
		if strings.Contains(text, "laptop  away\n      "+note) != (remedy != "") {
			t.Errorf("with the remedy %q, the status is:\n%s", remedy, text)
		}
	}
}

func TestStatusSaysWhatAnAbsenceCosts(t *testing.T) {
	const note = "its absence keeps 9,000 deleted paths and 4,000 renames, which take about 4 MiB of memory and as much in the index; forget it\n"
	p := control.Peer{Name: "laptop", State: "away", Tombstones: 9000, Renames: 4000, KeptBytes: 4 << 20, Remedy: "forget it"}
	if text := renderStatus(control.Status{Peers: []control.Peer{p}}, time.Now()); !strings.Contains(text, note) {
		t.Errorf("the status is:\n%s\nwant: %s", text, note)
	}
}
