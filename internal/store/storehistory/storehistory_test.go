package storehistory

import (
	"testing"
	"time"

	"resonate/internal/store/format"
	"resonate/merkle"
)

func TestConcurrentVersionsGetDifferentTimes(t *testing.T) {
	var records []format.Earlier
	for _, node := range []merkle.NodeID{{1}, {2}, {3}} {
		e := &merkle.Entry{
			Kind: merkle.Symlink, Target: node.String(),
			Version: merkle.Version{Vector: merkle.Vector{{Node: node, Stamp: 1}}, Author: node, Stamp: 1},
		}
		records = append(records, format.Earlier{Path: "f", Entry: e, Until: time.Unix(60, 0)})
	}
	times := make(map[int64]bool)
	for _, v := range Merge(records, nil) {
		times[v.Until.UnixMilli()] = true
	}
	if len(times) != len(records) {
		t.Errorf("got the times %v, want one for each version", times)
	}
}
