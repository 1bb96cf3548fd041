package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/mattn/go-shellwords"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/folder"
	"resonate/internal/network/sshlogin"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
	"resonate/pkg/timers"
)

// This file gives a folder's node what it needs to log in as the user's shell would.

// wayFlags are -via and -disposable. They are remembered with the addresses of -peer, so they are no settings.
type wayFlags struct {
	set        *flag.FlagSet // nil: the command takes no peers
	via        []string
	disposable *bool // nil: the flag is not given
}

func (w *wayFlags) define(set *flag.FlagSet) {
	w.set = set
	set.Func("via", "reach -peer exec:PATH through this `command`, such as 'docker exec -i app'", func(value string) (err error) {
		parser := shellwords.NewParser()
		if w.via, err = parser.Parse(value); err == nil && (len(w.via) == 0 || parser.Position >= 0) {
			err = errors.New("want one command, without pipes or redirections: no shell runs it")
		}
		return err
	})
	set.BoolFunc("disposable", "the machine of -peer may be thrown away, and is then set up again without asking", func(value string) error {
		is, err := strconv.ParseBool(value)
		w.disposable = &is
		return err
	})
}

func (w *wayFlags) given() bool { return w.via != nil || w.disposable != nil }

// takesEnv reports whether the way to an address gets the selecting variables of this shell. Only a line that names the
// way replaces them, so that a later command in another shell does not redirect the folder. A shell that has none, as
// under cron, takes nothing away from ssh.
func (w *wayFlags) takesEnv(addr string, way sshlogin.Way, shell map[string]string) bool {
	named := w.set != nil && config.GivenFlags(w.set)["peer"]
	switch {
	case sshlogin.IsExec(addr):
		return w.via != nil
	case !sshlogin.IsAddress(addr):
		return false
	case way.Env == nil:
		return named || len(shell) > 0
	}
	return named && len(shell) > 0
}

// apply changes the ways to the peers. shell is the result of sshlogin.ShellEnv.
func (w *wayFlags) apply(ways map[string]sshlogin.Way, peers []string, shell map[string]string) error {
	switch {
	case w.via != nil && !slices.ContainsFunc(peers, sshlogin.IsExec):
		return errors.New("-via needs -peer exec:PATH")
	case w.given() && !slices.ContainsFunc(peers, sshlogin.IsAddress):
		return errors.New("-disposable needs -peer USER@HOST:PATH or -peer exec:PATH")
	}
	for _, addr := range peers {
		way := ways[addr]
		if w.via != nil && sshlogin.IsExec(addr) {
			way.Via = w.via
			way.Dir, _ = os.Getwd() // without it, the command runs where the daemon does
		}
		if w.takesEnv(addr, way, shell) {
			way.Env = shell
		}
		if w.disposable != nil && sshlogin.IsAddress(addr) {
			way.Disposable = *w.disposable
		}
		if way.Via == nil && sshlogin.IsExec(addr) {
			return fmt.Errorf("%s: %w", display.Name(addr), sshlogin.ErrNoVia)
		}
		if delete(ways, addr); way.Via != nil || way.Disposable || way.Env != nil {
			ways[addr] = way
		}
	}
	return nil
}

// A handover is the settings of a folder's logins, with what one command adds.
type handover struct {
	dir      string
	homes    config.Homes
	settings sshlogin.Settings
	changed  bool
}

// newHandover adds the shell with the variables env, and the flags for peers, to the settings of the folder dir.
func (c *call) newHandover(dir string, h config.Homes, env func(string) string, peers []string) (*handover, error) {
	stored, err := sshlogin.Load(folder.LastState(dir, h.State))
	if err != nil {
		return nil, err
	}
	s, ways := stored, map[string]sshlogin.Way{}
	maps.Copy(ways, stored.Ways)
	if err := c.way.apply(ways, peers, sshlogin.ShellEnv(env)); err != nil {
		return nil, c.usage(err.Error())
	}
	if s.Ways = ways; len(ways) == 0 {
		s.Ways = nil
	}
	s.TakeShell(env, func(bin string) bool {
		_, synced := locate.Enclosing(bin)
		_, inside := locate.Below(dir, bin)
		return synced || inside
	})
	stored.Handed = s.Handed
	return &handover{dir, h, s, !reflect.DeepEqual(s, stored)}, nil
}

// context returns one in which this process logs in with the settings.
func (o *handover) context(ctx context.Context) context.Context {
	return sshlogin.WithSettings(ctx, func() (sshlogin.Settings, error) { return o.settings, nil })
}

// makeNode gives a new folder with logins its node, which is to have the settings before it first dials.
func (o *handover) makeNode(s *config.Settings) error {
	if h := o.homes; slices.ContainsFunc(s.Peers, sshlogin.IsAddress) && !folder.HasNode(o.dir, h.State) {
		return patterns.Stopped{
			Dir: o.dir, StateHome: h.State, ConfigHome: h.Config, RuntimeDir: h.Runtime, Fresh: s.Fresh, Log: slog.New(slog.DiscardHandler),
		}.BeforeStart(s.Exclude)
	}
	return nil
}

// deliver stores the settings with the folder's node, if it has one. A running daemon dials at once.
func (o *handover) deliver(ctx context.Context) error {
	if !folder.HasNode(o.dir, o.homes.State) || folder.IsPortable(o.dir) {
		return nil
	}
	state := folder.LastState(o.dir, o.homes.State)
	err := o.settings.Save(state)
	if folder.NoRoom(err) {
		failed := runner.MakeRoomToStart(ctx, o.dir, o.homes)
		if err = o.settings.Save(state); err != nil && failed != nil {
			err = fmt.Errorf("%w; the history cannot make room: %v", err, failed)
		}
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, locate.AnswerTime)
	defer cancel()
	_ = locate.WithDaemon(ctx, o.dir, func(client *control.Client) error { return control.DialNow(ctx, client) }) // the command itself reports a silent daemon
	return nil
}

// handShell gives this shell's agent and PATH to the folder dir. next has the settings with which it is about to start,
// and may be nil.
func (c *call) handShell(ctx context.Context, dir string, next *config.Settings) error {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return nil // without a home directory, the shell has no ssh configuration either
	}
	o, err := c.newHandover(dir, h, c.Env, nil)
	if err == nil && next != nil {
		err = o.makeNode(next)
	}
	if err != nil {
		return err
	}
	return o.deliver(ctx)
}

// loginTime is how long start waits for the outcome of a login.
const loginTime = 45 * time.Second

// checkLogins has the daemon of the folder top log in to its peers, and returns the failures.
func checkLogins(ctx context.Context, top string) error {
	before := locate.Daemon(ctx, top)
	if before == nil || !slices.ContainsFunc(before.Peers, awaitsLogin) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	var failures []error
	err := locate.WithDaemon(ctx, top, func(client *control.Client) error {
		err := control.DialNow(ctx, client)
		for pending := true; pending && err == nil; {
			var st control.Status
			if st, err = client.Status(ctx); err != nil || st.Paused != nil {
				break
			}
			if failures, pending = loginFailures(before.Peers, st.Peers); pending {
				err = timers.Sleep(ctx, 50*time.Millisecond)
			}
		}
		return err
	})
	if len(failures) == 0 && err != nil {
		failures = append(failures, fmt.Errorf("no login has succeeded yet: %w", err))
	}
	if len(failures) == 0 {
		return nil
	}
	return failure.Exit{Code: exitTimeout, Err: failure.New(display.Name(top)+" is started, but does not sync with all its peers", errors.Join(failures...),
		"it keeps trying; when you have fixed the cause, run: "+startAdvice(top))}
}

func awaitsLogin(p control.Peer) bool {
	return sshlogin.IsAddress(p.Address) && p.State != "connected" && p.State != "self" && !p.Paused
}

// loginFailures returns the errors of the logins that have failed since an earlier status, and whether others go on.
func loginFailures(before, now []control.Peer) (failures []error, pending bool) {
	for _, p := range now {
		isOld := func(old control.Peer) bool {
			return old.Address == p.Address && old.NextTry != nil && old.NextTry.Equal(*p.NextTry)
		}
		switch {
		case !awaitsLogin(p):
		case p.NextTry == nil || p.Error == "" || slices.ContainsFunc(before, isOld):
			pending = true
		default:
			failures = append(failures, errors.New(p.Error))
		}
	}
	return failures, pending
}
