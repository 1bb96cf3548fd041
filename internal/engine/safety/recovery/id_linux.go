package recovery

import (
	"os"
	"strings"
)

func systemID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // a container may hide it
	return strings.TrimSpace(string(id))
}
