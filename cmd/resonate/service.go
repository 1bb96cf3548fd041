package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/daemon/service"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

func serviceCommand() command {
	return command{
		name:     "service",
		operands: "install|uninstall|status|logs [-dir DIR] [-name NAME] [-all]",
		verbs:    []string{"install", "uninstall", "status", "logs"},
		short:    "show or remove the service of a folder, or install one of its own",
		page:     "service",
		example:  "resonate service logs -all -follow",
		long: `resonate start installs one service for all folders. "install" gives this folder a separate systemd
service instead. On Windows and macOS it reinstalls the common one, as after an upgrade. "uninstall" stops the folder
until you start it again, and keeps its files.`,
		settings: true,
		part: func(l commandLine) partRule {
			return verbRules{"install": startsFolder(l), "status": meansFolder, "logs": meansFolder}.of(l)
		},
		define: func(set *flag.FlagSet, c *call) action {
			o := serviceOptions{settings: config.Define(set), call: c}
			c.gitignoreFlag(set)
			set.Lookup("dir").Usage = "the `folder`; by default the one that contains the working directory"
			set.StringVar(&o.name, "name", "", "`name` of the service and of its configuration")
			set.BoolVar(&o.follow, "follow", false, "with logs: keep printing new lines")
			all := set.Bool("all", false, "act on the service for all folders")
			set.BoolVar(&o.asJSON, "json", false, "with status: print JSON")
			return func(ctx context.Context, operands []string) error {
				verbs := map[string]func(context.Context) error{
					"install": o.install, "uninstall": o.uninstall, "status": o.status, "logs": o.logs,
				}
				if len(operands) != 1 || verbs[operands[0]] == nil {
					return c.usage("want one of install, uninstall, status and logs")
				}
				if *all {
					return o.onHost(ctx, operands[0])
				}
				return verbs[operands[0]](ctx)
			}
		},
	}
}

// serviceOptions are the flags of the service command.
type serviceOptions struct {
	*call
	settings *config.Settings
	name     string
	follow   bool
}

// A serviceFolder is a folder with its configuration and its unit.
type serviceFolder struct {
	folder string
	config config.File
	homes  config.Homes
	mounts bool // the folder is mounted, too
	hosted bool // it runs in the host
}

func (v serviceFolder) unit() string { return v.template().Unit(v.config.Name) }

// template returns the unit's template. A mount has its own.
func (v serviceFolder) template() service.Template {
	switch {
	case v.hosted:
		return service.Host
	case v.mounts:
		return service.Mount
	}
	return service.Folder
}

// find selects the folder and its configuration: by -dir or the working directory, or by -name.
func (o serviceOptions) find() (serviceFolder, error) {
	v, err := o.findConfig()
	if err == nil {
		s := config.New()
		s.Fill(v.config, o.Env("HOME"))
		v.mounts = s.Mount.Path != "" || o.settings.Mount.Path != ""
		v.hosted = v.homes.IsHosted(v.config.Name) && locate.RealPath(s.Dir) == locate.RealPath(v.folder)
	}
	return v, err
}

func (o serviceOptions) findConfig() (serviceFolder, error) {
	h, err := config.FindHomes(o.Env)
	if err != nil {
		return serviceFolder{}, err
	}
	if o.name != "" {
		if err := service.CheckName(o.name); err != nil {
			return serviceFolder{}, o.usage(fmt.Sprintf("invalid value %q for -name: %v", o.name, err))
		}
		v := serviceFolder{homes: h, config: config.File{Name: o.name, Path: h.Path(o.name)}}
		if v.folder = v.config.Folder(o.Env("HOME")); v.folder == "" || o.settings.Dir != "" {
			v.folder, err = locate.Folder(o.settings.Dir)
		}
		return v, err
	}
	folder, err := locate.Folder(o.settings.Dir)
	f, configured := h.FileOf(folder, o.Env("HOME"))
	if err != nil && !(configured && errors.Is(err, locate.ErrMissing)) { // the service of a missing folder can be removed
		return serviceFolder{}, err
	}
	return serviceFolder{folder: folder, config: f, homes: h}, nil
}

// logs shows the log of a folder.
func (o serviceOptions) logs(ctx context.Context) error {
	v, err := o.find()
	if err != nil {
		return err
	}
	if v.hosted {
		return o.hostLogs(ctx, v.homes, v.config.Name)
	}
	if o.isNative() {
		return errNotStarted(v)
	}
	if _, installed := service.Installed(v.homes.Config, v.config.Name); !installed {
		if err := o.showLogFile(v.homes.LogPath(v.config)); !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return showJournal(service.Journal(v.unit(), o.follow))
}

// showLogFile shows the end of the log of a folder that was started without systemd.
func (o serviceOptions) showLogFile(path string) error {
	lines, err := admin.Tail(path, logLines)
	if err == nil && o.follow {
		return o.usage("-follow needs systemd; the folder's log is " + display.Name(path))
	}
	if err != nil || len(lines) == 0 {
		return err
	}
	_, err = fmt.Fprintln(o.Out, display.Lines(strings.Join(lines, "\n")))
	return err
}

func errNotStarted(v serviceFolder) error {
	return failure.New(display.Name(v.folder), errors.New("the folder does not run in the host"), "start it with: "+startAdvice(v.folder))
}

// showJournal replaces this process with a command line of journalctl.
func showJournal(args []string) error {
	path, err := exec.LookPath(args[0])
	if errors.Is(err, exec.ErrNotFound) {
		return failure.New("show the log", errors.New("the systemd journal is unavailable: journalctl is not in PATH"), "see the logs of your service manager")
	}
	if err != nil {
		return fmt.Errorf("show the log: %w", err)
	}
	return fmt.Errorf("run %s: %w", strings.Join(args, " "), syscall.Exec(path, args, syscall.Environ()))
}

// uninstall stops the service, and removes the files that install created.
func (o serviceOptions) uninstall(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serviceDeadline)
	defer cancel()
	v, err := o.find()
	if err != nil {
		return err
	}
	switch {
	case v.hosted:
		err = o.release(ctx, v)
	case o.isNative():
		err = errNotStarted(v)
	default:
		err = o.removeUnit(ctx, v)
	}
	if _, installed := service.Installed(v.homes.Config, v.config.Name); err != nil && !installed && !v.hosted {
		return failure.New("", err, noServiceAdvice(v.folder))
	}
	if err != nil {
		return err
	}
	return o.unconfigure(v)
}

// noServiceAdvice is the remedy for uninstalling a directory that has no service.
func noServiceAdvice(top string) string {
	if locate.HasMarker(top) {
		return "to stop syncing the folder for good: " + admin.RemoveAdvice(top)
	}
	return "list the configurations with: resonate config"
}

// removeUnit stops and removes the folder's own service.
func (o serviceOptions) removeUnit(ctx context.Context, v serviceFolder) error {
	systemd, err := v.homes.Systemd(ctx)
	if err != nil {
		return err
	}
	st, err := systemd.State(ctx, v.unit())
	if err != nil {
		return err
	}
	if st.File == "" && st.Active == "inactive" {
		return failure.New(v.unit(), errors.New("there is no such service"), "")
	}
	if err := systemd.Stop(ctx, v.unit()); err != nil {
		return fmt.Errorf("stop the service: %w", err)
	}
	fmt.Fprintf(o.Out, "%s is stopped and disabled\n", v.unit())
	path, err := systemd.Withdraw(ctx, v.template())
	if err != nil {
		return err
	}
	if path != "" {
		fmt.Fprintf(o.Out, "removed %s\n", display.Name(path))
	}
	return nil
}

// unconfigure stores that the folder is removed, and removes its configuration unless the user has edited that.
func (o serviceOptions) unconfigure(v serviceFolder) error {
	if err := folder.SetRemoved(folder.LastState(v.folder, v.homes.State), true); err != nil {
		return fmt.Errorf("store that %s is no longer synced: %w", display.Name(v.folder), err)
	}
	removed, err := v.homes.Unconfigure(v.config, v.folder, o.Env("HOME"))
	switch _, missing := os.Lstat(v.config.Path); {
	case err != nil:
		return err
	case removed:
		fmt.Fprintf(o.Out, "removed %s\n", display.Name(v.config.Path))
	case missing == nil:
		fmt.Fprintf(o.Out, "kept %s: it was not written by install, or was edited\n", display.Name(v.config.Path))
	}
	_, err = fmt.Fprintf(o.Out, "kept %s, with its history and state\n", display.Name(v.folder))
	return err
}

// serviceStatus is what "resonate service status -json" prints.
type serviceStatus struct {
	Unit    string          `json:"unit"`
	Config  string          `json:"config"`
	Folder  string          `json:"folder"`
	System  service.State   `json:"systemd"`
	Lingers bool            `json:"lingers"`
	Daemon  *control.Status `json:"daemon,omitempty"` // nil: none answers
	Host    *host.Status    `json:"host,omitempty"`   // nil: the folder is not in the host, or that is not running
	Apart   []host.Folder   `json:"apart,omitempty"`  // with -all: the folders that have a process of their own

	native bool // System is not about systemd
}

// status prints the state of the service and of its daemon.
func (o serviceOptions) status(ctx context.Context) error {
	v, err := o.find()
	if err != nil {
		return err
	}
	st, err := v.serviceStatus(ctx, o.Env)
	if err != nil {
		return err
	}
	if st.hosted().State != host.Stuck {
		if st.Daemon, err = v.askDaemon(ctx); err != nil {
			return err
		}
	}
	if err = o.print(st, renderService(st)); err == nil && st.Daemon == nil {
		err = failure.New(st.Unit, fmt.Errorf("%w on %s", control.ErrNoDaemon, display.Name(v.folder)), st.remedy(v))
	}
	return err
}

// serviceStatus asks the service manager and the host. The host needs no service manager.
func (v serviceFolder) serviceStatus(ctx context.Context, env func(string) string) (serviceStatus, error) {
	starter, native := admin.New(v.homes, env).Starter()
	if !native {
		starter = service.UnitStarter(v.homes.Config, v.template(), v.config.Name, v.homes.Systemd)
	}
	st := serviceStatus{Unit: starter.Name(), Config: v.config.Path, Folder: v.folder, Lingers: service.Lingers(), native: native}
	if v.hosted {
		if running, err := host.Of(v.homes).Status(ctx); err == nil {
			st.Host = &running
		}
	} else if native {
		return st, nil
	}
	err := starter.Check(ctx)
	switch {
	case err == nil:
		st.System, err = starter.State(ctx)
	case v.hosted:
		err = nil
	}
	if y := &st.System; native {
		if y.Active, y.Sub = "inactive", "dead"; st.Host != nil {
			y.Active, y.Sub, y.PID = "active", "running", st.Host.PID
		}
	}
	return st, err
}

// hosted returns the folder's state in the host, or the zero Folder.
func (s serviceStatus) hosted() host.Folder {
	if s.Host == nil {
		return host.Folder{}
	}
	return s.Host.At(s.Folder)
}

// askDaemon returns the status of the folder's daemon, or nil if none runs.
func (v serviceFolder) askDaemon(ctx context.Context) (*control.Status, error) {
	st, err := locate.Status(ctx, v.folder)
	if locate.IsStopped(err) {
		return nil, nil
	}
	return st, err
}

// remedy explains how to start the daemon.
func (s serviceStatus) remedy(v serviceFolder) string {
	if remedy := s.hosted().Remedy; remedy != "" {
		return remedy
	}
	if s.System.File == "" && !v.hosted {
		return "make it a service with: " + startAdvice(v.folder)
	}
	return fmt.Sprintf("see: resonate service logs -name %s; start it with: %s", v.config.Name, startAdvice(v.folder))
}

// renderService formats a service's status.
func renderService(s serviceStatus) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", label, display.Text(fmt.Sprintf(format, args...)))
	}
	parts := []string{"not installed"}
	if y := s.System; y.File != "" {
		parts = []string{fmt.Sprintf("%s (%s)", y.Active, y.Sub), "not enabled"}
		if y.Enabled {
			parts[1] = "enabled"
		}
		if y.Result != "success" {
			parts = append(parts, "last failure: "+y.Result)
		}
		if y.Restarts > 0 {
			parts = append(parts, "restarted "+display.Count(y.Restarts, "time", "times"))
		}
	}
	line("service", "%s: %s", s.Unit, strings.Join(parts, ", "))
	if h := s.Host; h != nil {
		line("host", "pid %d, at %s, with the page at %s; %s", h.PID, h.Listen, h.Page, h.Summary())
	}
	line("config", "%s", display.Name(s.Config))
	if s.Folder != "" {
		line("folder", "%s", display.Name(s.Folder))
	}
	switch d, in := s.Daemon, s.hosted(); {
	case s.Folder == "" && s.Host != nil:
		for _, f := range s.Host.Folders {
			line("folder", "%s: %s", display.Name(f.Path), strings.TrimSuffix(f.State+": "+f.Error, ": "))
		}
	case d == nil && in.State != "":
		line("daemon", "%s", strings.TrimSuffix(in.State+": "+in.Error, ": "))
	case d == nil && s.System.Said != "":
		line("daemon", "not running; its last status: %s", s.System.Said)
	case d == nil:
		line("daemon", "none")
	case d.PID != s.System.PID && !d.Hosted:
		line("daemon", "%s; not started by the service: pid %d", display.Summary(*d), d.PID)
	default:
		line("daemon", "%s", display.Summary(*d))
	}
	for _, f := range s.Apart {
		line("folder", "%s: %s, outside the host", display.Name(f.Path), f.State)
	}
	if s.System.Enabled && !s.Lingers && !s.native {
		line("logout", "stops the service; loginctl enable-linger keeps it running")
	}
	return b.String()
}
