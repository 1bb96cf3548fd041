package winfs

import (
	"log/slog"
	"strings"
	"testing"

	"golang.org/x/sys/windows"
)

func TestRefusalIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	refusalLogged.Store(false)
	for _, refusal := range []error{nil, windows.ERROR_ACCESS_DENIED, windows.ERROR_INVALID_FUNCTION, windows.ERROR_NOT_SUPPORTED} {
		if err := DirFlushError(refusal); err != nil {
			t.Errorf("got %v, want no error", err)
		}
	}
	if DirFlushError(windows.ERROR_IO_DEVICE) == nil || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("want an error for a failing disk, and one line in the log:\n%s", &log)
	}
}
