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
		short:    "lock a path or a name on all nodes, for a time or for a command",
		example: `resonate lock report.txt -ttl 1h -why "final edits"
resonate lock -name deploy -wait 5m -- ./deploy.sh`,
		long: `Nobody else in the cluster can lock PATH until it is unlocked or the lock expires. Changes that others
still make there are not synced. A directory is locked with everything in it. -name locks an arbitrary
name instead, for scripts to coordinate on. If someone else holds the lock, the command shows who, and
exits with 4.

With CMD, the lock is held and renewed while CMD runs. Changes in PATH are sent when CMD exits, as one operation.
With -rollback they are undone unless CMD exits with 0: no other node sees them, and the files that CMD wrote go to
the history. CMD gets the fencing token in RESONATE_LOCK_TOKEN. If the lock is lost, CMD gets SIGTERM, and SIGKILL a
third of -ttl later (10 seconds at most). The exit code is then CMD's, or 124 (lock not acquired), 125 (lock lost,
or another failure), 126 (CMD cannot be run) or 127 (CMD not found).`,
		runs:  true,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			l := &lockCall{console: c, ttl: config.Duration(time.Hour)}
			l.resourceFlags(set)
			set.Var(&l.ttl, "ttl", "hold the lock for this `time`; with CMD: renew it for this long each time, 30s at most")
			set.Var(&l.wait, "wait", "wait up to this `time` for the lock; 0: do not wait")
			set.Var(&l.offline, "offline", "keep the lock for this `time`, even if this machine is off or disconnected; 0: do not")
			set.BoolVar(&l.undo, "rollback", false, "undo CMD's changes in PATH unless it exits with 0")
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
	missing bool // the path does not exist
}

// resourceFlags adds the flags that say what is locked, and how.
func (l *lockCall) resourceFlags(set *flag.FlagSet) {
	set.StringVar(&l.name, "name", "", "lock this `name` instead of a path")
	set.BoolVar(&l.shared, "shared", false, "take a shared lock, which others can hold at the same time")
	set.IntVar(&l.permits, "permits", 0, "take one of `n` permits, so that up to n holders run at a time; 0: an exclusive lock")
	set.StringVar(&l.why, "why", "", "show this `text` to anyone whom the lock blocks")
}

// check validates the command line.
func (l *lockCall) check(operands, argv []string) error {
	if err := checkResource("lock", l.name, operands); err != nil {
		return err
	}
	switch {
	case argv != nil && l.offline != 0:
		return failure.Usage{Command: "lock", Cause: "-offline cannot be used with a command"}
	case l.undo && (argv == nil || l.name != "" || l.shared || l.permits > 0):
		return failure.Usage{Command: "lock", Cause: "-rollback needs a command and an exclusive lock on a path"}
	case l.offline != 0 && time.Duration(l.offline) < time.Minute:
		return failure.Usage{Command: "lock", Cause: "-offline must be at least one minute"}
	}
	return nil
}

// checkResource requires exactly one path or name.
func checkResource(command, name string, operands []string) error {
	switch {
	case name == "" && len(operands) != 1:
		return failure.Usage{Command: command, Cause: "want one path, or -name NAME"}
	case name != "" && len(operands) > 0:
		return failure.Usage{Command: command, Cause: "want a path or -name, not both"}
	}
	return nil
}

// resource returns the subject of the lock: a name, a path, or a directory with its contents.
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

// warn reports a likely mistake: the path does not exist, or the name is also a path.
func (l *lockCall) warn(on control.Resource, got control.Lock) {
	if got.Warning != "" {
		fmt.Fprintf(l.Err, "resonate: %s\n  to lock the file: resonate lock %s\n", display.Text(got.Warning), display.ShellWord(on.Name))
	}
	if l.missing {
		fmt.Fprintf(l.Err, "resonate: %s does not exist here; the path is locked, so nobody else can create it\n", display.Name(on.Path))
	}
}

// request builds the lock request from the flags.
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

// command builds the description of the locked command from the flags.
func (l *lockCall) command(on control.Resource) control.LockRequest {
	q := l.request(on)
	q.Batch, q.Undo = on.Name == "" && !q.Shared && q.Permits == 0, l.undo
	return q
}

// userName returns the name of the current user.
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
