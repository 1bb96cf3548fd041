//go:build !darwin && !windows

package service

// Native returns the system's own Starter for the host on macOS and Windows. Here it returns nil: use UnitStarter.
func Native(Places) Starter { return nil }
