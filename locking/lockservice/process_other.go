//go:build !linux || portable

package lockservice

// This file stands in for process_linux.go on other systems. A crashed node's session is not ended early there.

// ownProcess is empty, because this system has no reliable way to tell that a process has exited.
func ownProcess() string { return "" }

func processEnded(string) bool { return false }
