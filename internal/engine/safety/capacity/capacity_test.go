package capacity

import "testing"

type disk struct{ bytes uint64 }

func (*disk) Name() string                { return "" }
func (d *disk) Capacity() (uint64, error) { return d.bytes, nil }

func scan(t *testing.T, g *Guard, during func()) {
	t.Helper()
	g.ScanBegins()
	during()
	if err := g.Accept(); err != nil {
		t.Fatal(err)
	}
}

func TestChangeOfOverATenthCountsAsResized(t *testing.T) {
	state, d := t.TempDir(), &disk{1000}
	scan(t, Load(state, d), func() {})
	for bytes, want := range map[uint64]bool{1101: true, 1100: false, 1000: false, 900: false, 899: true, 1: true, 0: false} {
		if got := Load(state, &disk{bytes}).Resized(); got != want {
			t.Errorf("from 1000 to %d bytes: resized = %v, want %v", bytes, got, want)
		}
	}
	if Load(t.TempDir(), &disk{1}).Resized() {
		t.Error("a disk has changed its size before any capacity was accepted")
	}
}

func TestOnlyAWholeScanAcceptsASmallerDisk(t *testing.T) {
	d := &disk{1000}
	g := Load(t.TempDir(), d)
	scan(t, g, func() {})
	scan(t, g, func() { d.bytes = 500 })
	if !g.Resized() {
		t.Error("a disk that has dropped out during the scan was accepted")
	}
	scan(t, g, func() {})
	if g.Resized() {
		t.Error("the next scan has not accepted the smaller disk")
	}
}

func TestReplacedDiskOfTheSameSizeIsNoticed(t *testing.T) {
	state, parts := t.TempDir(), []string{"one", "two"}
	load := func() *Guard {
		g := Load(state, &disk{1000})
		g.pool.list = func() []string { return parts }
		return g
	}
	scan(t, load(), func() {})
	scan(t, load(), func() { parts = []string{"one"} })
	for _, c := range []struct {
		parts []string
		want  bool
	}{{[]string{"two", "one"}, false}, {[]string{"one", "two", "three"}, false}, {nil, false}, {[]string{"one"}, true}, {[]string{"one", "new"}, true}} {
		if parts = c.parts; load().Resized() != c.want {
			t.Errorf("with the parts %q: resized = %v, want %v", parts, !c.want, c.want)
		}
	}
	if scan(t, load(), func() {}); load().Resized() {
		t.Error("a whole scan has not accepted the new disk")
	}
}
