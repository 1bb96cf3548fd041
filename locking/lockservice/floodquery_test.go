package lockservice

import (
	"testing"

	"resonate/locking"
)

func FuzzCutNodes(f *testing.F) {
	f.Add([]byte("\x010123456789abcdef\x01path"))
	f.Add([]byte("\x02too short"))
	f.Fuzz(func(t *testing.T, b []byte) {
		ids, rest := cutNodes(b)
		if size := 1 + len(ids)*len(locking.NodeID{}) + len(rest); len(ids) > maxSought || rest != nil && size != len(b) {
			t.Errorf("got %d nodes and %d further bytes out of %d bytes", len(ids), len(rest), len(b))
		}
	})
}
