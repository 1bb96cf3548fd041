package node

// hasBattery reports whether this machine is a laptop, which may be away for long.
func hasBattery() bool { return pmsetFindsBattery("/usr/bin/pmset") }
