//go:build !linux && !darwin && !freebsd

package capacity

func variesInUse(string) bool { return false }
