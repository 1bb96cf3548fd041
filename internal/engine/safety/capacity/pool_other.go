//go:build !linux

package capacity

func partsOf(string) []string { return nil }
