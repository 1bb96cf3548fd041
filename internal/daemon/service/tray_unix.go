//go:build unix

package service

import (
	_ "embed"
	"path/filepath"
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
	return program, writeEntry(p.trayEntryPath(), trayEntry, program)
}

// RemoveTray removes what InstallTray has installed. It is no error if that is gone.
func RemoveTray(p Places) error { return removeEntry(p.trayEntryPath()) }
