//go:build unix

package node

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestPmsetFindsBattery(t *testing.T) {
	for script, want := range map[string]bool{"echo AC Power": false, "echo ' -InternalBattery-0'": true, "exit 1": true} {
		program := filepath.Join(t.TempDir(), "pmset")
		// A shell writes the file: a child of this process could inherit our descriptor for writing.
		if err := exec.Command("sh", "-c", `echo "$1" >"$0" && chmod +x "$0"`, program, "#!/bin/sh\n"+script).Run(); err != nil {
			t.Fatal(err)
		}
		if got := pmsetFindsBattery(program); got != want {
			t.Errorf("%s: got %v, want %v", script, got, want)
		}
	}
}
