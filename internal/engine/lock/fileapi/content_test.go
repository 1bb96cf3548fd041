package fileapi

import (
	"errors"
	"syscall"
	"testing"

	"resonate/internal/control"
)

func TestFullDiskIsReportedAsSuch(t *testing.T) {
	for cause, full := range map[error]bool{syscall.ENOSPC: true, syscall.EDQUOT: true, syscall.EIO: false} {
		if err := DiskError(cause); errors.Is(err, control.ErrNoSpace) != full || !errors.Is(err, cause) {
			t.Errorf("DiskError(%v) = %v, want the cause kept, and ErrNoSpace: %v", cause, err, full)
		}
	}
}
