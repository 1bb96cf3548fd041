package main

import (
	"testing"

	"resonate/internal/test/level"
)

// TestCarriedOnExFAT carries a folder between two machines on a real exFAT file system.
func TestCarriedOnExFAT(t *testing.T) {
	level.E2E(t)
	runHosts(t, "exfat.sh", "mount.exfat-fuse", "mkfs.exfat", "fsck.exfat", "losetup", "blockdev")
}
