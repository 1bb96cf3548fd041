//go:build unix

package replica

import (
	"testing"

	"resonate/watcher"
)

// needsLinux skips a test of something that the code for other systems lacks.
func needsLinux(t testing.TB, what string) {
	t.Helper()
	if watcher.Mechanism != "inotify" {
		t.Skipf("only the code for Linux has %s", what)
	}
}
