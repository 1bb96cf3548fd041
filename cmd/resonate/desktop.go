package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"

	"resonate/cmd/resonate/internal/filemanager"
	"resonate/cmd/resonate/internal/tray"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/service"
	"resonate/pkg/sys/process"
)

func desktopCommand() command {
	return command{
		name:     "desktop",
		operands: "install|uninstall",
		verbs:    []string{"install", "uninstall"},
		short:    "set up the tray and the file manager's extension",
		page:     "advanced/desktop",
		example:  "resonate desktop install",
		long:     `The Linux packages do this for you. Run it again if you move the program.`,
		define: func(set *flag.FlagSet, c *call) action {
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				if err := noOperands(set, rest); err != nil {
					return err
				}
				if len(operands) == 0 {
					return c.usage("name what to do: install or uninstall")
				}
				if errors.Is(tray.Check(c.Env), tray.ErrUnsupported) {
					return tray.ErrUnsupported
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if verb == "install" {
					return installDesktop(c, h)
				}
				return uninstallDesktop(ctx, c, h)
			}
		},
	}
}

// dataHome returns the user's $XDG_DATA_HOME, or "" on a system without the file manager's extension.
func dataHome(env func(string) string) (string, error) {
	switch {
	case runtime.GOOS != "linux":
		return "", nil
	case filepath.IsAbs(env("XDG_DATA_HOME")):
		return env("XDG_DATA_HOME"), nil
	case filepath.IsAbs(env("HOME")):
		return filepath.Join(env("HOME"), ".local", "share"), nil
	}
	return "", errors.New("cannot find the place for the file manager's extension: set HOME or XDG_DATA_HOME")
}

func installDesktop(c *call, h config.Homes) error {
	program, errProgram := config.Installable()
	data, errData := dataHome(c.Env)
	if err := errors.Join(errProgram, errData); err != nil {
		return err
	}
	started, err := service.InstallTray(admin.Places(h), program)
	if err != nil {
		return err
	}
	fmt.Fprintln(c.Out, "the tray starts at each login, if you have a folder")
	if data != "" {
		if err := errors.Join(service.InstallMenuEntry(data, program), filemanager.Install(data, program)); err != nil {
			return err
		}
		fmt.Fprintln(c.Out, "the file manager loads the extension at its next start, if python3-nautilus, nemo-python or python3-caja is installed")
	}
	if tray.Check(c.Env) != nil {
		return nil // this is no desktop session
	}
	cmd, err := process.Detach(func() *exec.Cmd {
		cmd := exec.Command(started, "tray")
		cmd.Dir = filepath.VolumeName(started) + string(filepath.Separator)
		return cmd
	})
	if err != nil {
		return fmt.Errorf("start the tray: %w", err)
	}
	fmt.Fprintln(c.Out, "the tray is started; if you see no icon, run resonate tray for the cause")
	return cmd.Process.Release()
}

func uninstallDesktop(ctx context.Context, c *call, h config.Homes) error {
	tray.Stop(ctx, tray.Options{Homes: h, Env: c.Env})
	data, err := dataHome(c.Env)
	if data != "" {
		err = errors.Join(service.RemoveMenuEntry(data), filemanager.Uninstall(data))
	}
	if err := errors.Join(err, service.RemoveTray(admin.Places(h))); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, "the tray is stopped, and what resonate desktop install has set up is removed")
	return err
}
