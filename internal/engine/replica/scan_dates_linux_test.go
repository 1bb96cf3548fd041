//go:build !386 && !arm

package replica

import (
	"testing"

	"golang.org/x/sys/unix"
)

// date returns the mtime at a path, in seconds since 1970.
func (n *node) date(p string) int64 {
	n.t.Helper()
	var st unix.Stat_t
	if err := unix.Lstat(n.path(p), &st); err != nil {
		n.t.Fatal(err)
	}
	return st.Mtim.Sec
}

// The dates cannot be expressed in nanoseconds since 1970. The original keeps its date, whatever happens to the copy.
func TestExtremeDatesAreClampedOnlyOnPeers(t *testing.T) {
	t.Parallel()
	const year2400, year1500, first, last = 13569465600, -14831769600, -9223372037, 9223372036
	base := tree{"late": "from Outlook", "early": "from a museum"}
	a, b := newNode(t, "a", base), startNode(t, "b", nil)
	dates := map[string]int64{"late": year2400, "early": year1500}
	for p, sec := range dates {
		when := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Sec: sec}}
		if err := unix.UtimesNanoAt(unix.AT_FDCWD, a.path(p), when, 0); err != nil {
			t.Fatal(err)
		}
		dates[p] = a.date(p) // as this disk can have it
	}
	a.start()
	connect(a, b)
	holds(t, base, a, b)
	check := func() {
		t.Helper()
		for p, want := range dates {
			if got := a.date(p); got != want {
				t.Errorf("%s: the original is of second %d by now, want %d", p, got, want)
			}
			if got := b.date(p); got != min(max(want, first), last) {
				t.Errorf("%s: the copy is of second %d, that of the original is %d", p, got, want)
			}
		}
	}
	check()
	for p := range dates {
		b.chmod(p, 0o600)
	}
	until(t, "a has the modes", func() bool { return a.entry("late").Mode == 0o600 && a.entry("early").Mode == 0o600 })
	sameFolders(t, a, b)
	check()
	if dates["late"] == year2400 && a.problemAt("late") == "" {
		t.Error("the date is not reported")
	}
}
