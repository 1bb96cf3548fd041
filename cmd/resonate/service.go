package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/service"
)

func serviceCommand() command {
	return command{
		name:     "service",
		operands: "install|uninstall|status|logs [-dir DIR] [-name NAME]",
		verbs:    []string{"install", "uninstall", "status", "logs"},
		short:    "run a folder's daemon in the background, as a systemd service",
		example: `resonate service install -dir ~/shared
resonate service logs -dir ~/shared`,
		long: `"install" creates a systemd user service for the folder, and starts it now and at every login. If the
folder has no configuration file, it writes NAME.toml from the flags and environment variables. The
service takes over from a daemon that is running in a terminal.

"uninstall" stops the service, and removes only the files that install created. The folder and its state stay.

"status" shows the state of the service and the daemon. "logs" runs journalctl. NAME defaults to the name of the
folder's configuration, or else the name of the folder.`,
		settings: true,
		define: func(set *flag.FlagSet, c console) action {
			o := serviceOptions{settings: config.Define(set), console: c}
			set.Lookup("dir").Usage = "the `folder`; by default the one that contains the working directory"
			set.StringVar(&o.name, "name", "", "`name` of the service and of its configuration")
			set.BoolVar(&o.follow, "follow", false, "with logs: keep printing new lines")
			set.BoolVar(&o.asJSON, "json", false, "with status: print JSON")
			return func(ctx context.Context, operands []string) error {
				verbs := map[string]func(context.Context) error{
					"install": o.install, "uninstall": o.uninstall, "status": o.status, "logs": o.logs,
				}
				if len(operands) != 1 || verbs[operands[0]] == nil {
					return failure.Usage{Command: "service", Cause: "want one of install, uninstall, status and logs"}
				}
				return verbs[operands[0]](ctx)
			}
		},
	}
}

// serviceOptions are the flags of the service command.
type serviceOptions struct {
	console
	settings *config.Settings
	name     string
	follow   bool
	asJSON   bool
}

// A served is a folder with its configuration and its unit.
type served struct {
	folder string
	config config.File
	homes  config.Homes
	mounts bool // the folder is mounted, too
}

func (v served) unit() string { return v.template().Unit(v.config.Name) }

// template returns the unit's template. A mount needs the one without restrictions.
func (v served) template() service.Template {
	if v.mounts {
		return service.Mount
	}
	return service.Folder
}

// find selects the folder and its configuration: by -dir or the working directory, or by -name.
func (o serviceOptions) find() (served, error) {
	v, err := o.findConfig()
	if err == nil {
		s := config.New()
		s.Fill(v.config, o.Env("HOME"))
		v.mounts = s.Mount.Path != "" || o.settings.Mount.Path != ""
	}
	return v, err
}

func (o serviceOptions) findConfig() (served, error) {
	h, err := config.FindHomes(o.Env)
	if err != nil {
		return served{}, err
	}
	if o.name != "" {
		if err := service.CheckName(o.name); err != nil {
			return served{}, failure.Usage{Command: "service", Cause: fmt.Sprintf("invalid value %q for -name: %v", o.name, err)}
		}
		v := served{homes: h, config: config.File{Name: o.name, Path: h.Path(o.name)}}
		if v.folder = v.config.Folder(o.Env("HOME")); v.folder == "" || o.settings.Dir != "" {
			v.folder, err = locate.Folder(o.settings.Dir)
		}
		return v, err
	}
	folder, err := locate.Folder(o.settings.Dir)
	if err != nil {
		return served{}, err
	}
	f, _, err := h.FileOf(folder, o.Env("HOME"))
	return served{folder: folder, config: f, homes: h}, err
}

// logs replaces this process with journalctl.
func (o serviceOptions) logs(context.Context) error {
	v, err := o.find()
	if err != nil {
		return err
	}
	args := service.Journal(v.unit(), o.follow)
	path, err := exec.LookPath(args[0])
	if errors.Is(err, exec.ErrNotFound) {
		return failure.New("show the log", errors.New("the systemd journal is unavailable: journalctl is not in PATH"), "see the logs of your service manager")
	}
	if err != nil {
		return fmt.Errorf("show the log: %w", err)
	}
	return fmt.Errorf("run %s: %w", strings.Join(args, " "), syscall.Exec(path, args, syscall.Environ()))
}
