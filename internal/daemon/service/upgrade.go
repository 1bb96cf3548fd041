package service

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// killMode is what the units of the first five releases lack, before their line with WatchdogSec.
const killMode = "# Only the daemon is asked to stop. It still needs its ssh processes, to hand over locks and to upload.\nKillMode=mixed\n"

// restrictions matches those of the first seven releases, which break a ProxyCommand.
var restrictions = regexp.MustCompile(`(?s)# Restrictions for an unprivileged service .*\nLockPersonality=yes\n\n`)

// UpgradeUnits corrects the units that an earlier release has written below config, the user's $XDG_CONFIG_HOME. All
// else in them stays as it is. A service that is running loses the restrictions at its next start.
func UpgradeUnits(ctx context.Context, config string) (err error) {
	s, changed := &Systemd{units: filepath.Join(config, "systemd", "user")}, false
	for _, t := range []Template{Host, Folder, Mount} {
		old, _ := os.ReadFile(filepath.Join(s.units, t.File())) // most are not installed
		text := restrictions.ReplaceAllString(string(old), "")
		if !strings.Contains(text, "\nKillMode=") {
			text = strings.Replace(text, "\nWatchdogSec=", "\n"+killMode+"WatchdogSec=", 1)
		}
		if !t.ours(old) || text == string(old) {
			continue
		}
		_, written, failed := t.write(s.units, text)
		changed, err = changed || written, errors.Join(err, failed)
	}
	if changed {
		_, failed := s.run(ctx, "daemon-reload")
		err = errors.Join(err, failed)
	}
	return err
}
