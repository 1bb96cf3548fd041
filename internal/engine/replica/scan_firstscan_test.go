package replica

import (
	"os"
	"testing"
)

// lateScan has the first scan of the next run begin when the function is called that it returns.
func (n *node) lateScan() (begin func()) {
	n.tune = func(r *Replica) { r.scanner.scans++ }
	return func() {
		n.inLoop(func(r *Replica) {
			r.scanner.scans--
			clear(r.scanner.rescan)
			r.scanner.startScan("", true)
		})
	}
}

// The node must still not claim to be in sync until the scan has ended.
func TestNewFileIsSentBeforeTheFirstScan(t *testing.T) {
	t.Parallel()
	a, b, scan := restartedWithoutScan(t, tree{"d/x": "x"}, func(a *node) { a.write("d/x", "while away") })
	a.write("d/new", "new")
	until(t, "the new file is at the peer", func() bool { return b.has("d/new", "new") })
	a.inLoop(func(r *Replica) {
		if !r.backlog.busy(changing) {
			t.Error("no work is left before the first scan")
		}
	})
	scan()
	holds(t, tree{"d/x": "while away", "d/new": "new"}, a, b)
}

// restartedWithoutScan syncs two nodes, and restarts the first after away has run. That one watches its folder, and
// scans it when scan is called.
func restartedWithoutScan(t *testing.T, base tree, away func(a *node)) (a, b *node, scan func()) {
	a, b = startNode(t, "a", base), startNode(t, "b", nil)
	w := connect(a, b)
	holds(t, base, a, b)
	w.cut()
	a.stopNode()
	away(a)
	scan = a.lateScan()
	a.start()
	w.restore()
	var ready <-chan struct{}
	a.inLoop(func(r *Replica) { ready = r.watcher.Ready() })
	<-ready
	return a, b, scan
}

// has tells whether a file of the node has a content.
func (n *node) has(path, content string) bool {
	got, err := os.ReadFile(n.path(path))
	return err == nil && string(got) == content
}
