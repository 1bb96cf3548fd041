package service

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/windows/registry"
)

const trayValue = "resonate-tray"

// InstallTray has the tray of the program at a path start at each login. It returns the program that is started: the
// host's copy without a console, so that an upgrade of the host also reaches the tray.
func InstallTray(p Places, program string) (started string, err error) {
	s := Native(p)
	if err := s.Check(context.Background()); err != nil {
		return "", err
	}
	return s.(runEntry).installTray(program)
}

func (r runEntry) installTray(program string) (string, error) {
	if err := r.copyProgram(program); err != nil {
		return "", fmt.Errorf("copy the program to %s: %w", r.Programs, err)
	}
	command := `"` + r.supervisor() + `" tray -` + TrayFlag
	if err := r.edit(func(key registry.Key) error { return key.SetStringValue(trayValue, command) }); err != nil {
		return "", fmt.Errorf("write the tray's start-up entry: %w", err)
	}
	return r.supervisor(), nil
}

// RemoveTray removes what InstallTray has installed. It is no error if that is gone.
func RemoveTray(p Places) error {
	if r, usual := Native(p).(runEntry); usual {
		return r.removeTray()
	}
	return nil
}

func (r runEntry) removeTray() error {
	if err := r.edit(func(key registry.Key) error { return key.DeleteValue(trayValue) }); err != nil && !errors.Is(err, registry.ErrNotExist) {
		return fmt.Errorf("remove the tray's start-up entry: %w", err)
	}
	r.removeUnusedCopies()
	return nil
}
