//go:build !linux && !windows

package portmap

import (
	"context"
	"os/exec"
	"regexp"
)

var arpEntry = regexp.MustCompile(`\b[0-9a-f]{1,2}(:[0-9a-f]{1,2}){5}\b`)

// hardwareAddress returns that of a router if the system knows it, or else "".
func hardwareAddress(ctx context.Context, r router) string {
	out, _ := exec.CommandContext(ctx, "/usr/sbin/arp", "-n", r.addr.String()).Output() // fails without an entry
	return string(arpEntry.Find(out))
}
