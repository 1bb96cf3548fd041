package node

import "path/filepath"

// hasBattery reports whether this machine is a laptop, which may be away for long.
func hasBattery() bool {
	found, _ := filepath.Glob("/sys/class/power_supply/BAT*")
	return len(found) > 0
}
