//go:build !portable && !cgo

package process

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestChildrenKeepTheirTimerSlack(t *testing.T) {
	ofChild := func() string {
		var out strings.Builder
		cmd := exec.Command("cat", "/proc/self/timerslack_ns")
		cmd.Stdout = &out
		if _, err := Start(cmd, Background); err != nil || cmd.Wait() != nil {
			t.Fatalf("cannot read the slack of a child: %v", err)
		}
		return out.String()
	}
	before := ofChild()
	RelaxTimers()
	if after := ofChild(); after != before {
		t.Errorf("a child has a slack of %q, want %q", after, before)
	}
	if own, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); time.Duration(own) < timerSlack {
		t.Errorf("this process has a slack of %v (%v), want %v", time.Duration(own), err, timerSlack)
	}
}
