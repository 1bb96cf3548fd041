package main

import (
	"context"
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/daemon/service"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// onHost runs a verb of the service command with -all.
func (o serviceOptions) onHost(ctx context.Context, verb string) error {
	h, err := config.FindHomes(o.Env)
	switch {
	case err != nil:
		return err
	case verb == "install" && !o.isNative():
		return o.usage("install takes one folder; to run all in the host: resonate start -all")
	case o.name != "" || config.GivenFlags(o.settings.Flags)["dir"]:
		return o.usage("-all takes no folder")
	case verb == "install":
		return o.installHost(ctx, h)
	case verb == "logs":
		return o.hostLogs(ctx, h, "")
	case verb == "uninstall":
		return o.releaseAll(ctx, h)
	}
	st, err := serviceFolder{homes: h, hosted: true, config: config.File{Path: h.Store().SettingsPath()}}.serviceStatus(ctx, o.Env)
	if err != nil {
		return err
	}
	st.Apart = foldersApart(ctx, h, o.Env("HOME"))
	if err = o.print(st, renderService(st)); err == nil && st.Host == nil {
		err = failure.New("", failure.Reworded{Text: host.ErrNoHost.Error(), Err: control.ErrNoDaemon}, "start it with: resonate start -all")
	}
	return err
}

// foldersApart returns the configured folders that are not in the host, such as those with a mount.
func foldersApart(ctx context.Context, h config.Homes, home string) (apart []host.Folder) {
	for _, f := range h.Lister(home).List(ctx) {
		if f.Err != nil {
			continue // its disk hangs
		}
		file, configured := h.FileFor(f.Path, home)
		if !configured || h.IsHosted(file.Name) || h.UsedByPasses(f.Path, home) {
			continue
		}
		state := host.Stopped
		switch {
		case f.Missing:
			state = host.Missing
		case locate.Running(ctx, f.Path):
			state = host.Running
		}
		apart = append(apart, host.Folder{Name: file.Name, Path: f.Path, State: state})
	}
	return apart
}

// isNative reports whether the system has one service, for the host, in place of systemd's units.
func (o serviceOptions) isNative() bool {
	h, _ := config.FindHomes(o.Env) // the verbs report that
	_, native := admin.New(h, o.Env).Starter()
	return native
}

// installHost makes this program the host's service.
func (o serviceOptions) installHost(ctx context.Context, h config.Homes) error {
	if err := admin.New(h, o.Env).InstallHost(ctx); err != nil {
		return err
	}
	_, err := fmt.Fprintln(o.Out, "the host runs this program, now and from each login on")
	return err
}

// installInHost is install where a folder cannot have a service of its own.
func (o serviceOptions) installInHost(ctx context.Context) error {
	h, err := config.FindHomes(o.Env)
	if err != nil {
		return err
	}
	if o.name != "" {
		return o.usage("-name needs systemd; on this system all folders run in the host")
	}
	m := admin.New(h, o.Env)
	starter, _ := m.Starter()
	if err := starter.Check(ctx); err != nil {
		return err
	}
	if m.HostAnswers(ctx) { // otherwise the start installs it
		if err := o.installHost(ctx, h); err != nil {
			return err
		}
	}
	o.settings.NoteOrigins(o.Env)
	return startFolder(ctx, o.call, o.settings.Dir, o.settings, false, nil)
}

// logLines is how much of a log file is shown.
const logLines = 1000

// hostLogs shows the host's lines about the configuration with that name, or with "" all.
func (o serviceOptions) hostLogs(ctx context.Context, h config.Homes, name string) error {
	if service.Enabled(h.Config, service.Host.File()) {
		args := service.Journal(service.Host.File(), o.follow)
		if name != "" {
			args = append(args, "--grep="+admin.LogPattern(name), "--case-sensitive")
		}
		return showJournal(args)
	}
	m := admin.New(h, o.Env)
	if o.follow {
		return o.usage("-follow needs systemd; the host's log is " + display.Name(m.HostLogPath()))
	}
	log, err := m.HostLog(ctx, name, logLines)
	if o.warn(log.Note); err != nil || len(log.Lines) == 0 {
		return err
	}
	_, err = fmt.Fprintln(o.Out, display.Lines(strings.Join(log.Lines, "\n")))
	return err
}

// release takes a folder out of the host.
func (o serviceOptions) release(ctx context.Context, v serviceFolder) error {
	last, err := admin.New(v.homes, o.Env).Release(ctx, v.config)
	if err != nil {
		return err
	}
	fmt.Fprintf(o.Out, "the host no longer runs %s\n", display.Name(v.folder))
	if last {
		fmt.Fprintln(o.Out, "that was its last folder: the host is stopped and disabled")
	}
	return nil
}

// releaseAll removes the host, and takes all folders out of it.
func (o serviceOptions) releaseAll(ctx context.Context, h config.Homes) error {
	ctx, cancel := context.WithTimeout(ctx, serviceDeadline)
	defer cancel()
	stored, err := h.Store().Settings()
	if err != nil {
		return err
	}
	if err := admin.New(h, o.Env).RemoveHost(ctx); err != nil {
		return err
	}
	fmt.Fprintln(o.Out, "the host is stopped and disabled")
	for _, name := range stored.Folders {
		v := serviceFolder{homes: h, config: config.File{Name: name, Path: h.Path(name)}}
		if _, err := h.SetHosted(name, false); err != nil {
			return err
		}
		if v.folder = v.config.Folder(o.Env("HOME")); v.folder == "" {
			continue
		}
		if err := o.unconfigure(v); err != nil {
			return err
		}
	}
	return nil
}
