package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
)

// TestMountUnderStress has the file system stressors of stress-ng at work in a mount, one after the other, and fio
// write and verify files there, by calls and through memory maps. What they leave is the same everywhere.
func TestMountUnderStress(t *testing.T) {
	level.Soak(t)
	if testing.Short() {
		t.Skip("takes a minute")
	}
	t.Parallel()
	c := mounted(t, "a", "b")
	fio := func(engine string) []string {
		return []string{"fio", "--name=" + engine, "--ioengine=" + engine, "--size=8m", "--bs=4k", "--rw=randrw", "--verify=crc32c", "--verify_fatal=1",
			"--verify_state_save=0", "--numjobs=2"}
	}
	for name, command := range map[string][]string{
		// Left out is what needs no file system, or none like this.
		"stress-ng": {"stress-ng", "--class", "filesystem", "--exclude", "binderfs,bind-mount,eventfd,ioprio,procfs,verity,fiemap", "--seq", "1", "--verify",
			"--timeout", "1", "--temp-path", "."},
		"fio by calls": fio("psync"),
		"fio by a map": fio("mmap"),
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath(command[0]); err != nil {
				level.Unable(t, "needs "+command[0])
			}
			cmd := exec.Command(command[0], command[1:]...)
			cmd.Dir = filepath.Join(c.daemons[0].mount(), name)
			if err := os.Mkdir(cmd.Dir, 0o755); err != nil {
				t.Fatal(err)
			}
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	c.mustLookAlike()
}
