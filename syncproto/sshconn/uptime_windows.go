package sshconn

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var queryUnbiasedInterruptTime = windows.NewLazySystemDLL("kernel32.dll").NewProc("QueryUnbiasedInterruptTime")

// uptime returns the time since boot, with and without sleep. Go's monotonic clock includes sleep on Windows.
func uptime() (up, awake time.Duration) {
	var ticks uint64
	queryUnbiasedInterruptTime.Call(uintptr(unsafe.Pointer(&ticks))) // fails only for a nil pointer
	return windows.DurationSinceBoot(), time.Duration(ticks) * 100 * time.Nanosecond
}
