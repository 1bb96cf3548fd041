package machine

import (
	"os"
	"strings"
)

// systemID returns the ID of this installation of the system, or "".
func systemID() string {
	for _, path := range []string{"/etc/machine-id", "/var/lib/dbus/machine-id"} {
		if text, _ := os.ReadFile(path); len(text) > 0 {
			return strings.TrimSpace(string(text))
		}
	}
	return ""
}
