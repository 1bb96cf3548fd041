//go:build darwin || freebsd

package recovery

import (
	"encoding/hex"
	"syscall"
)

// systemID tries the sysctls of macOS, of FreeBSD, and of their older versions. The boot time also changes when the
// clock is set. A kill then counts as a loss of power, which is safe.
func systemID() string {
	for _, name := range []string{"kern.bootsessionuuid", "kern.boot_id", "kern.boottime"} {
		if id, err := syscall.Sysctl(name); err == nil && id != "" {
			return hex.EncodeToString([]byte(id))
		}
	}
	return ""
}
