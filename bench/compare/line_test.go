//go:build unix

package main

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

func TestShapes(t *testing.T) {
	const delay = 5 * time.Millisecond
	for _, row := range []struct {
		args string
		want []shape
	}{
		{"-cases source", []shape{{}}},
		{"-cases source -delay 5ms", []shape{{delay: delay}}},
		{"-cases pass-ssh -delay 5ms", []shape{{delay: delay}}},
		{"-cases pass-disk -delay 5ms -slow", []shape{{}}},
		{"-cases return -slow", []shape{{slowRate, slowBucket, 0}}},
		{"-cases return -delay 5ms -slow", []shape{{slowRate, slowBucket, delay}}},
		{"-cases save-film -delay 5ms", []shape{{slowRate, slowBucket, delay}}},
		{"-cases save-idle -delay 5ms", []shape{{delay: delay}}},
		{"-cases line-log -delay 5ms -rates 1,2", []shape{{1, fastBucket, delay}, {2, fastBucket, delay}}},
	} {
		o, err := parse(strings.Fields(row.args), io.Discard)
		must(t, err)
		cases, err := pick(workloads, o.workloads)
		must(t, err)
		if got := o.shapes(cases[0]); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", row.args, got, row.want)
		}
	}
}

// TestDelay runs the program. A login over ssh takes more than ten round trips, however fast the machine is.
func TestDelay(t *testing.T) {
	level.E2E(t)
	if _, err := os.Stat("/dev/net/tun"); (err != nil || os.Geteuid() != 0) && os.Getenv("RESONATE_CI") != "1" {
		t.Skip("a delay needs root and /dev/net/tun")
	}
	out, err := exec.CommandContext(t.Context(), "go", "run", ".", "-work", t.TempDir(), "-resonate", "unused", "-quick",
		"-delay", "100ms", "-tools", "rsync-backup", "-cases", "first").CombinedOutput()
	seconds := regexp.MustCompile(`first file, s \| ([0-9.]+) `).FindSubmatch(out)
	if err != nil || seconds == nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if got, _ := strconv.ParseFloat(string(seconds[1]), 64); got < 1 {
		t.Errorf("the first file took %v s, want at least ten round trips", got)
	}
	if want := "A round trip between the two sides takes 100ms."; !strings.Contains(string(out), want) {
		t.Errorf("got:\n%s\nwant %q in it", out, want)
	}
}
