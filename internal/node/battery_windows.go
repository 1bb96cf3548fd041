package node

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

var getSystemPowerStatus = windows.NewLazySystemDLL("kernel32.dll").NewProc("GetSystemPowerStatus")

// hasBattery reports whether this machine is a laptop, which may be away for long.
func hasBattery() bool {
	var status struct { // SYSTEM_POWER_STATUS
		_, batteryFlag, _, _ byte
		_, _                 uint32
	}
	const noBattery = 128 // also set if the state is unknown
	ok, _, _ := getSystemPowerStatus.Call(uintptr(unsafe.Pointer(&status)))
	return ok != 0 && status.batteryFlag&noBattery == 0
}
