package offers

import (
	"encoding/json"
	"testing"
)

// FuzzStoredOffer checks that an offer keeps its kind in the file, and that an earlier release finds another node in a
// read-only one.
func FuzzStoredOffer(f *testing.F) {
	f.Add([]byte(`{"node":"abc","read_only":true}`))
	f.Add([]byte(`{"node":"abc/read-only"}`))
	f.Add([]byte(`{"read_only":true}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var o, again Offer
		var earlier struct{ Node string }
		if json.Unmarshal(data, &o) != nil {
			return
		}
		data, err := json.Marshal(o)
		if err != nil {
			return // a time that has no form
		}
		if err := json.Unmarshal(data, &again); err != nil || again.Node != o.Node && !o.Received() || again.ReadOnly != o.ReadOnly {
			t.Errorf("got %+v, %v; want %+v", again, err, o)
		}
		if err := json.Unmarshal(data, &earlier); err != nil || o.ReadOnly && !o.Received() && earlier.Node == o.Node {
			t.Errorf("an earlier release reads the node %q, %v", earlier.Node, err)
		}
	})
}
