//go:build !386 && !arm

package kernel

// hasTime64 is asked only on 32-bit systems. On those besides x86 and ARM, resonate does not compile.
func hasTime64() bool { return false }
