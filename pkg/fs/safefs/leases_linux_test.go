//go:build !portable

package safefs

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestTryLeases has a file system that never grants a lease distinguished from one on which somebody writes.
func TestTryLeases(t *testing.T) {
	for _, row := range []struct {
		name  string
		fault error
		busy  bool
	}{{"leases are granted", nil, true}, {"none is ever granted", unix.EAGAIN, false}, {"there are none", unix.EINVAL, true}} {
		t.Run(row.name, func(t *testing.T) {
			dir := t.TempDir()
			r := openTest(t, dir, openBeneath)
			write(t, dir+"/tmp/lease.part", "left behind")
			r.SetFault(func(l Label) error {
				if l == "lease" {
					return row.fault
				}
				return nil
			})
			must(t, r.TryLeases("t", "tmp"))
			if entries, err := os.ReadDir(dir + "/tmp"); err != nil || len(entries) > 0 {
				t.Errorf("left behind: %v, %v", entries, err)
			}
			f, err := os.Create(dir + "/written")
			must(t, err)
			defer f.Close()
			if busy, err := r.BusyWriting("written"); busy != row.busy || (err == nil) != row.busy {
				t.Errorf("a file that is open for writing is busy: %v, %v, want %v", busy, err, row.busy)
			}
		})
	}
}
