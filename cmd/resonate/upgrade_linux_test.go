package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestUpgrade runs the scripts testdata/upgrade*.sh, from the program that -old-release names to this one. Beside that
// program, with the suffix .test, must be the release's tests of this package.
func TestUpgrade(t *testing.T) {
	if *oldRelease == "" {
		t.Skip("it needs -old-release: run it with .ci/run upgrade, or .ci/full upgrade")
	}
	program := filepath.Join(t.TempDir(), "resonate")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("build the program: %v\n%s", err, out)
	}
	scripts, err := filepath.Glob("../../testdata/upgrade*.sh")
	if len(scripts) == 0 {
		t.Fatalf("found no scripts (%v)", err)
	}
	for _, script := range scripts {
		script = filepath.Base(script)
		t.Run(strings.TrimSuffix(script, ".sh"), func(t *testing.T) {
			t.Parallel() // each has a network of its own
			runScript(t, script, "RESONATE="+program, "OLD="+*oldRelease, "OLD_TEST="+*oldRelease+".test")
		})
	}
}
