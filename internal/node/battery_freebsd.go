package node

import "syscall"

// hasBattery reports whether this machine is a laptop, which may be away for long.
func hasBattery() bool {
	units, err := syscall.SysctlUint32("hw.acpi.battery.units") // see acpi_battery(4)
	return err == nil && units > 0
}
