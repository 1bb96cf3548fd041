package main

import (
	"strings"
	"testing"
	"time"

	"resonate/control"
)

func TestStatusNamesAnAbsentMember(t *testing.T) {
	const note = "its absence keeps 1,200 deleted paths in memory (tombstones); connect it\n"
	for _, remedy := range []string{"connect it", ""} {
		s := control.Status{Peers: []control.Peer{{Name: "laptop", State: "away", Tombstones: 1200, Remedy: remedy}}}
		text := renderStatus(s, time.Now())
		if strings.Contains(text, "laptop  away\n      "+note) != (remedy != "") {
			t.Errorf("with the remedy %q, the status is:\n%s", remedy, text)
		}
	}
}
