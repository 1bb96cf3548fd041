//go:build !linux && !darwin && !freebsd

package recovery

// systemID returns no BootID. Windows has none that is documented, so there a kill counts as a loss of power.
func systemID() string { return "" }
