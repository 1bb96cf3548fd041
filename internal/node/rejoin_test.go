package node

import "testing"

func TestSucceeds(t *testing.T) {
	self := rejoinInfo{
		machine: "key", machineName: "laptop", former: []string{"marked", "original"},
		hasFolder: func(node string) bool { return node == "original" },
	}
	for _, row := range []struct {
		name string
		node absentNode
		want bool
	}{
		{"this machine's lost disk", absentNode{ID: "old", Machine: "key", MachineName: "renamed"}, true},
		{"the stopped original of a copy", absentNode{ID: "original", Machine: "key", MachineName: "laptop"}, false},
		{"the marker of an earlier installation", absentNode{ID: "marked", Machine: "other", MachineName: "laptop"}, true},
		{"a marker from another machine", absentNode{ID: "marked", Machine: "other", MachineName: "server"}, false},
		{"a namesake", absentNode{ID: "old", Machine: "other", MachineName: "laptop"}, false},
		{"a removed namesake", absentNode{ID: "old", Machine: "other", MachineName: "laptop", Forgotten: true}, true},
		{"a node without a claim", absentNode{ID: "marked"}, false},
	} {
		if got := self.succeeds(row.node); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}
