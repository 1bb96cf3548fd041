//go:build !386 && !arm

package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hanwen/go-fuse/v2/posixtest"

	"resonate/internal/test/level"
)

// otherThanPOSIX are tests of go-fuse which ask for something else than a local file system does, or the mount.
var otherThanPOSIX = map[string]string{
	"FcntlFlockLocksFile": "fcntl(2): the locks of one process do not keep each other off",
	"FdLeak":              "it counts what this whole process has open, other tests included",
	"FstatDeleted":        "a time of access changes when resonate reads a new file",
}

// TestMountAsPOSIXHasIt runs the suite of go-fuse in a mount.
func TestMountAsPOSIXHasIt(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c := mounted(t, "a", "b")
	for name, test := range posixtest.All {
		if otherThanPOSIX[name] != "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(c.daemons[0].mount(), name)
			if err := os.Mkdir(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			test(t, dir)
		})
	}
	c.mustLookAlike()
}
