package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	account "os/user"
	"path/filepath"
	"time"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/lockrun"
	"resonate/control"
)

func lockCommand() command {
	return command{
		name:     "lock",
		operands: "PATH|-name NAME [-ttl T] [-wait T] [-shared] [-permits N] [-offline T] [-why TEXT] [-json] [-rollback] [-- CMD...]",
		short:    "lock a path or a name everywhere, for a time or for a command",
		example: `resonate lock report.txt -ttl 1h -why "final edits"
resonate lock -name deploy -wait 5m -- ./deploy.sh`,
		long: `Nobody else in the cluster can lock PATH until it is unlocked, its time is over, or somebody ends the lock by force. What
they change there all the same is not let out. A directory is locked with all that is below it. -name locks a name instead, which has nothing
to do with files: scripts agree on it. Who holds it already is told, with exit code 4.

With CMD the lock is held while CMD runs, and renewed; what is changed there meanwhile is let out when CMD has ended, all
of it as one operation. With -rollback it is undone instead, unless CMD ends with exit code 0: PATH is as before, nobody
else has seen any of it, and what CMD wrote is in the history. CMD finds the lock's number in RESONATE_LOCK_TOKEN. When
the lock is lost, CMD is sent SIGTERM, and 10 seconds later SIGKILL. Exit codes are then CMD's, 124 (the lock was not
had), 125 (the lock was lost, or we failed), 126 (CMD cannot be run) and 127 (there is no CMD).`,
		runs:  true,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			l := &lockCall{console: c, ttl: config.Duration(time.Hour)}
			l.resourceFlags(set)
			set.Var(&l.ttl, "ttl", "hold it for this `time`; with CMD: renew it by so much at a time, 30s at most")
			set.Var(&l.wait, "wait", "wait for it for this `time`; 0: not at all")
			set.Var(&l.offline, "offline", "check it out for this `time`, in which this machine may be off or away; 0: no")
			set.BoolVar(&l.undo, "rollback", false, "undo all that CMD did in PATH, unless it ends with exit code 0")
			return func(ctx context.Context, operands []string) error {
				operands, argv, err := splitRun("lock", operands)
				if err != nil {
					return err
				}
				l.asJSON = *asJSON
				if err := l.check(operands, argv); err != nil {
					return err
				}
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					on, err := l.resource(folder, operands)
					if err != nil {
						return err
					}
					if argv != nil {
						return l.run(ctx, client, on, argv)
					}
					return l.lock(ctx, client, on)
				})
			}
		},
	}
}

// splitRun splits operands at "--". argv is nil where there is none.
func splitRun(name string, operands []string) (before, argv []string, err error) {
	for i, o := range operands {
		if o != endOfFlags {
			continue
		}
		if i+1 == len(operands) {
			return nil, nil, failure.Usage{Command: name, Cause: "no command follows --"}
		}
		return operands[:i], operands[i+1:], nil
	}
	return operands, nil, nil
}

// lockCall is one call of lock.
type lockCall struct {
	console
	asJSON  bool
	name    string
	ttl     config.Duration
	wait    config.Duration
	offline config.Duration
	undo    bool // -rollback
	shared  bool
	permits int
	why     string
	missing bool // nothing stands at the path
}

// resourceFlags adds the flags that say what is locked, and how.
func (l *lockCall) resourceFlags(set *flag.FlagSet) {
	set.StringVar(&l.name, "name", "", "lock this `name` instead of a path")
	set.BoolVar(&l.shared, "shared", false, "hold it together with others that share it")
	set.IntVar(&l.permits, "permits", 0, "hold one of `n` permits, which so many may hold at a time; 0: hold it alone")
	set.StringVar(&l.why, "why", "", "tell this `text` whoever is kept from it")
}

// check tells what is wrong with the command line.
func (l *lockCall) check(operands, argv []string) error {
	if err := checkResource("lock", l.name, operands); err != nil {
		return err
	}
	switch {
	case argv != nil && l.offline != 0:
		return failure.Usage{Command: "lock", Cause: "-offline is for a lock that is held while no command runs"}
	case l.undo && (argv == nil || l.name != "" || l.shared || l.permits > 0):
		return failure.Usage{Command: "lock", Cause: "-rollback is for a command, and a path that it has alone"}
	case l.offline != 0 && time.Duration(l.offline) < time.Minute:
		return failure.Usage{Command: "lock", Cause: "-offline wants a minute or more"}
	}
	return nil
}

// checkResource tells whether one path or a name is given.
func checkResource(command, name string, operands []string) error {
	switch {
	case name == "" && len(operands) != 1:
		return failure.Usage{Command: command, Cause: "want one path, or -name NAME"}
	case name != "" && len(operands) > 0:
		return failure.Usage{Command: command, Cause: "want a path or -name, and not both"}
	}
	return nil
}

// resource is what is to be locked: a name, a path, or a directory with all below it.
func (l *lockCall) resource(folder string, operands []string) (control.Resource, error) {
	if l.name != "" {
		r := control.Resource{Name: l.name}
		return r, r.Check()
	}
	rel, err := locate.Path(folder, operands[0])
	if err != nil {
		return control.Resource{}, err
	}
	st, err := os.Lstat(filepath.Join(folder, filepath.FromSlash(rel)))
	l.missing = errors.Is(err, fs.ErrNotExist)
	return control.Resource{Path: rel, Below: l.missing || err == nil && st.IsDir()}, nil // it may become a directory
}

// warn tells that what was locked may be something else than was meant: nothing stands there, or a name is a path, too.
func (l *lockCall) warn(on control.Resource, got control.Lock) {
	if got.Warning != "" {
		fmt.Fprintf(l.Err, "resonate: %s\n  for that: resonate lock %s\n", display.Text(got.Warning), display.ShellWord(on.Name))
	}
	if l.missing {
		fmt.Fprintf(l.Err, "resonate: %s does not exist here: locked all the same, for who is to make it\n", display.Name(on.Path))
	}
}

// request is what the flags ask for.
func (l *lockCall) request(on control.Resource) control.LockRequest {
	q := control.LockRequest{
		Resource: on, Shared: l.shared, Permits: l.permits, TTL: time.Duration(l.ttl), Wait: time.Duration(l.wait), Session: true,
		Owner: userName(l.Env), Why: l.why,
	}
	if l.offline != 0 {
		q.TTL, q.Session = time.Duration(l.offline), false
	}
	return q
}

// command is what the flags ask for a command to run under.
func (l *lockCall) command(on control.Resource) control.LockRequest {
	q := l.request(on)
	q.Batch, q.Undo = on.Name == "" && !q.Shared && q.Permits == 0, l.undo
	return q
}

// userName is who runs this program.
func userName(env func(string) string) string {
	if u, err := account.Current(); err == nil && u.Username != "" {
		return u.Username
	}
	return env("USER")
}

// lock takes a lock that outlives this program.
func (l *lockCall) lock(ctx context.Context, client *control.Client, on control.Resource) error {
	_, err := client.LockFor(ctx, l.request(on), func(got control.Lock) error {
		l.warn(on, got)
		if l.asJSON {
			return printJSON(l.Out, got)
		}
		_, err := fmt.Fprintf(l.Out, "locked %s%s\n", display.Resource(on), display.Until(got, time.Local))
		return err
	})
	if err != nil {
		return lockrun.Explain(on, err, time.Now())
	}
	return nil
}

// run runs a command under the lock.
func (l *lockCall) run(ctx context.Context, locker control.Locker, on control.Resource, argv []string) error {
	q := l.command(on)
	q.TTL, q.Session = min(q.TTL, lockrun.TTL), false
	if q.Why == "" {
		q.Why = "runs " + display.CommandLine(argv)
	}
	g, err := lockrun.New(l.console, locker, argv)
	if err != nil {
		return err
	}
	defer g.Close()
	return lockrun.Run(ctx, g, q, func(got control.Lock) { l.warn(on, got) })
}
