package runner

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
)

func TestLogFileIsReportedOnlyIfItGetsTheOutput(t *testing.T) {
	p := &process{Folder: &Folder{Settings: config.New(), Homes: config.Homes{State: t.TempDir()}}}
	p.Settings.File.Name = "shared"
	own := p.Homes.LogPath(p.Settings.File)
	for _, row := range []struct{ output, want string }{{own, own}, {filepath.Join(t.TempDir(), "other.log"), ""}} {
		log, _, err := service.OpenLog(row.output)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		if p.output = log; p.logFile() != row.want {
			t.Errorf("with the output in %s: got %q, want %q", row.output, p.logFile(), row.want)
		}
	}
	if p.output = os.Stderr; p.logFile() != "" {
		t.Errorf("with standard error: got %q", p.logFile())
	}
}
