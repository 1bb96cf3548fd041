//go:build unix

package service

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"resonate/pkg/fs/durable"
)

// trayEntry is what the packages install in /etc/xdg/autostart. The user's entry has the same name, and so replaces it.
//
//go:embed resonate-tray.desktop
var trayEntry string

func (p Places) trayEntryPath() string {
	return filepath.Join(p.Config, "autostart", "resonate-tray.desktop")
}

// InstallTray has the tray of the program at a path start at each login. It returns the program that is started.
func InstallTray(p Places, program string) (started string, err error) {
	if !utf8.ValidString(program) || strings.ContainsFunc(program, unicode.IsControl) || strings.ContainsAny(program, "=%") {
		return "", fmt.Errorf("a desktop cannot start %q: move the program to a path without control characters, = and %%", program)
	}
	// The Desktop Entry Specification 1.5 has escapes for an argument, and on top of those for any value.
	argument := strings.NewReplacer(`"`, `\"`, "`", "\\`", `$`, `\$`, `\`, `\\`).Replace(program)
	value := strings.NewReplacer(`\`, `\\`).Replace
	text := strings.NewReplacer("TryExec=resonate", "TryExec="+value(program), "\nExec=resonate", "\nExec=\""+value(argument)+`"`).Replace(trayEntry)
	if err = os.MkdirAll(filepath.Dir(p.trayEntryPath()), 0o700); err == nil {
		err = durable.ReplaceFile(p.trayEntryPath(), []byte(text))
	}
	if err != nil {
		return "", fmt.Errorf("write the tray's start-up entry: %w", err)
	}
	return program, nil
}

// RemoveTray removes what InstallTray has installed. It is no error if that is gone.
func RemoveTray(p Places) error {
	if err := durable.Remove(p.trayEntryPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the tray's start-up entry: %w", err)
	}
	return nil
}
