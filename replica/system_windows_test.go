package replica

import (
	"os"
	"syscall"
	"testing"
)

// The tests that call these functions need Unix.

func mkfifo(t testing.TB, _ string) error                { t.Skip("needs Unix"); return nil }
func asUser(t testing.TB, _ uint32) *syscall.SysProcAttr { t.Skip("needs Unix"); return nil }
func mapFirstByte(t testing.TB, _ *os.File) []byte       { t.Skip("needs Unix"); return nil }
func allocated(t testing.TB, _ string) int64             { t.Skip("needs Unix"); return 0 }
func inodeIn(t testing.TB, _ os.FileInfo) uint64         { t.Skip("needs Unix"); return 0 }
