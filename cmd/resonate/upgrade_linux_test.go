package main

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// TestUpgrade upgrades from the program that -old-release names to this one, and shares a folder, a store and a USB
// disk with it.
func TestUpgrade(t *testing.T) {
	runUpgrades(t, "upgrade", "upgrade-gitignore", "upgrade-ignore", "upgrade-select", "upgrade-store", "upgrade-usb")
}

// TestUpgradeInFull has the upgrades that take longer. Beside the released program, with the suffix .test, must be the
// release's tests of this package.
func TestUpgradeInFull(t *testing.T) {
	runUpgrades(t, "upgrade-fleet", "upgrade-host", "upgrade-killed", "upgrade-moves", "upgrade-offers")
}

// runUpgrades runs scripts of the repository's testdata.
func runUpgrades(t *testing.T, scripts ...string) {
	if *oldRelease == "" {
		t.Skip("it needs -old-release: run it with .ci/run upgrade, or .ci/full upgrade")
	}
	program := filepath.Join(t.TempDir(), "resonate")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("build the program: %v\n%s", err, out)
	}
	for _, script := range scripts {
		t.Run(script, func(t *testing.T) {
			t.Parallel() // each has a network of its own
			runScript(t, script+".sh", "RESONATE="+program, "OLD="+*oldRelease, "OLD_TEST="+*oldRelease+".test")
		})
	}
}
