//go:build !darwin && !freebsd

package boot

import (
	"os"
	"strings"
)

func systemID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has it
	return strings.TrimSpace(string(id))
}
