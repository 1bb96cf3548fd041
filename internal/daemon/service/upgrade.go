package service

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// killMode is what the units of the first five releases lack, before their line with WatchdogSec.
const killMode = "# Only the daemon is asked to stop. It still needs its ssh processes, to hand over locks and to upload.\nKillMode=mixed\n"

// UpgradeUnits corrects the units that an earlier release has written below config, the user's $XDG_CONFIG_HOME. All
// else in them stays as it is. The change also applies to the services that are running.
func UpgradeUnits(ctx context.Context, config string) (err error) {
	s, changed := &Systemd{units: filepath.Join(config, "systemd", "user")}, false
	for _, t := range []Template{Host, Folder, Mount} {
		old, _ := os.ReadFile(filepath.Join(s.units, t.File())) // most are not installed
		before, after, found := strings.Cut(string(old), "\nWatchdogSec=")
		if !found || !t.ours(old) || strings.Contains(string(old), "\nKillMode=") {
			continue
		}
		_, written, failed := t.write(s.units, before+"\n"+killMode+"WatchdogSec="+after)
		changed, err = changed || written, errors.Join(err, failed)
	}
	if changed {
		_, failed := s.run(ctx, "daemon-reload")
		err = errors.Join(err, failed)
	}
	return err
}
