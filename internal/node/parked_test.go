package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"resonate/pkg/fs/safefs"
)

// TestWrittenOnceMoreWhereLocked has a machine write to a file that another has locked, and once more in the instant
// before that is undone: both are kept beside the file.
func TestWrittenOnceMoreWhereLocked(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	var a, b *testNode
	a, b = pairOf(t, map[string]string{"f": "base"}, func(o *Options) {
		isB := filepath.Base(o.Folder.Dir) == "b"
		o.Folder.Fault = func(l safefs.Label) error {
			if isB && l == "apply.new" && armed.CompareAndSwap(true, false) {
				b.write("f", "second")
			}
			return nil
		}
	})
	a.locks("f", 0)
	armed.Store(true)
	b.write("f", "first")
	for _, m := range []*testNode{a, b} {
		eventually(t, "both are beside it at "+m.name, func() string {
			var beside []string
			for _, name := range m.names() {
				if name != "f" {
					beside = append(beside, m.read(name))
				}
			}
			if slices.Sort(beside); m.read("f") != "base" || !slices.Equal(beside, []string{"first", "second"}) {
				return fmt.Sprintf("%q in f, of %q: %q", m.read("f"), m.names(), beside)
			}
			return ""
		})
	}
}
