package replica

import (
	"fmt"
	"sync"
	"testing"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/test/level"
)

// The transfer of a large file is stopped halfway.
func TestBothSidesReportTheProgressOfOneFile(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const size = progress.LongBytes + 4<<20
	content := noise(17, size)
	for name, row := range map[string]struct{ before, after string }{
		"new":     {"", content},
		"changed": {"x", content},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"f": row.before}), startNode(t, "b", nil)
			w := newWire(a, b)
			seen := make(chan struct{})
			goOn := sync.OnceFunc(func() { close(seen) })
			defer goOn()
			w.onRead = func(total int64) {
				if total > 12<<20 {
					<-seen
				}
			}
			w.restore()
			holds(t, tree{"f": row.before}, a, b)
			if row.before == "" {
				a.remove("f")
				holds(t, tree{}, a, b)
			}
			a.write("f", row.after)
			for _, n := range []*node{a, b} {
				what := map[*node]string{a: "send", b: "receive"}[n]
				eventually(t, n.name+" tells how far it is", func() string {
					p := n.status().Progress
					if p == nil || p.What != what || p.FilesTotal != 1 || p.BytesTotal != size || p.Bytes < 1<<20 || p.Bytes >= size ||
						p.BytesPerSecond <= 0 || p.SecondsLeft <= 0 {
						return fmt.Sprintf("got %+v", p)
					}
					return ""
				})
			}
			goOn()
			holds(t, tree{"f": row.after}, a, b)
			for _, n := range []*node{a, b} {
				eventually(t, n.name+" has nothing more to tell", func() string {
					if p := n.status().Progress; p != nil {
						return fmt.Sprintf("got %+v", p)
					}
					return ""
				})
			}
		})
	}
}

// A transfer of many small files and a larger one is stopped halfway, and both sides are asked.
func TestProgressCountsAllFilesAndNoDirectories(t *testing.T) {
	t.Parallel()
	const files = 1003
	all := tree{"large": noise(18, 4<<20)}
	for i := range files - 1 {
		all[fmt.Sprintf("d%d/f%d", i%40, i)] = fmt.Sprint(i)
	}
	a, b := startNode(t, "a", all), startNode(t, "b", nil)
	settled(t, a) // else the last files of its scan could be a transfer of their own, before b asks for the others
	w := newWire(a, b)
	seen := make(chan struct{})
	goOn := sync.OnceFunc(func() { close(seen) })
	defer goOn()
	w.onRead = func(int64) { <-seen }
	w.restore()
	for n, what := range map[*node]string{a: "send", b: "receive"} {
		eventually(t, n.name+" counts all files", func() string {
			if p := n.status().Progress; p == nil || p.What != what || p.FilesTotal != files || p.Files >= files {
				return fmt.Sprintf("got %+v", p)
			}
			return ""
		})
	}
	goOn()
	settled(t, a, b)
	for _, n := range []*node{a, b} {
		if p := n.status().Progress; p != nil {
			t.Errorf("%s: got %+v after the end", n.name, p)
		}
	}
}
