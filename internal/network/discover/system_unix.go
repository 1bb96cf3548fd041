//go:build unix

package discover

// Available returns an error if Run cannot work on this system.
func Available() error { return nil }
