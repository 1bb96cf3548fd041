//go:build unix

package node

import (
	"bytes"
	"context"
	"os/exec"
	"time"
)

// pmsetFindsBattery reports whether the pmset program of macOS lists a battery.
// If pmset(1) fails, the machine counts as a laptop: most Macs are.
func pmsetFindsBattery(program string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, "-g", "batt").Output()
	return err != nil || bytes.Contains(out, []byte("InternalBattery"))
}
