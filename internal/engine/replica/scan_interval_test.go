package replica

import (
	"testing"
	"time"
)

func TestFullScanStartsAfterTheScanInterval(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		interval, passed time.Duration
		want             bool
	}{
		{0, DefaultScanInterval - time.Second, false},
		{0, DefaultScanInterval, true},
		{time.Hour, time.Hour - time.Second, false},
		{time.Hour, time.Hour, true},
		{-1, 1000 * time.Hour, false},
	} {
		a := newNode(t, "a", nil)
		a.o.ScanInterval = c.interval
		a.start()
		asked := false
		until(t, "the first scan has ended", func() bool {
			a.inLoop(func(r *Replica) {
				if asked = r.catalog.Scanned() && !r.scanner.scanIsDue(); !asked {
					return
				}
				if r.scanner.rescanWhenDue(r.scanner.lastScan.Add(c.passed)); r.scanner.scanIsDue() != c.want {
					t.Errorf("interval %v, after %v: got a scan: %v, want %v", c.interval, c.passed, !c.want, c.want)
				}
			})
			return asked
		})
	}
}
