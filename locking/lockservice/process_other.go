//go:build !linux || portable

package lockservice

// ownProcess is empty, because this system has no reliable way to tell that a process has exited.
func ownProcess() string { return "" }

func processEnded(string) bool { return false }
