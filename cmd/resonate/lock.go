package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	account "os/user"
	"path/filepath"
	"slices"
	"time"

	"resonate/cmd/resonate/internal/lockrun"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/locate"
)

func lockCommand() command {
	return command{
		name:     "lock",
		operands: "PATH|-name NAME [-ttl T] [-wait T] [-shared] [-permits N] [-offline T] [-why TEXT] [-json] [-rollback] [-- CMD...]",
		short:    "lock a path or a name on all machines, for a time or for a command",
		page:     "advanced/locks",
		example: `resonate lock report.txt -why "final edits"
resonate lock -name deploy -wait 5m -- ./deploy.sh`,
		long: `While you hold the lock, other machines cannot lock PATH or anything in it, and their changes there do
not replace yours. If someone else holds it, lock shows who, and exits with 4.

With CMD, the lock is held while CMD runs, and the changes in PATH are sent when it exits. If the lock is lost, CMD
gets SIGTERM, and SIGKILL at most ten seconds later. The exit code is CMD's, or 124 (not locked), 125 (lock lost, or
another failure), 126 (CMD cannot run) or 127 (CMD not found).`,
		runs:  true,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			l := &lockCall{call: c, ttl: config.Duration(time.Hour)}
			set.StringVar(&l.name, "name", "", "lock this `name` instead of a path")
			set.BoolVar(&l.shared, "shared", false, "take a shared lock, which others can hold at the same time")
			set.IntVar(&l.permits, "permits", 0, "allow up to `n` holders at a time")
			set.StringVar(&l.why, "why", "", "show this `text` to anyone whom the lock blocks")
			set.Var(&l.ttl, "ttl", "hold the lock for this `time`; with CMD it lasts as long as CMD runs")
			set.Var(&l.wait, "wait", "wait up to this `time` for the lock")
			set.Var(&l.offline, "offline", "keep the lock for this `time`, even while this machine is off")
			set.BoolVar(&l.undo, "rollback", false, "undo CMD's changes in PATH unless it exits with 0")
			return func(ctx context.Context, operands []string) error {
				operands, argv, err := splitRun(c, operands)
				if err != nil {
					return err
				}
				if argv != nil && config.GivenFlags(set)["json"] {
					return c.usage("-json cannot be used with a command")
				}
				if err := l.check(operands, argv); err != nil {
					return err
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					on, err := l.resource(operands)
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
func splitRun(c *call, operands []string) (before, argv []string, err error) {
	i := slices.Index(operands, endOfFlags)
	switch {
	case i < 0:
		return operands, nil, nil
	case i+1 == len(operands):
		return nil, nil, c.usage("no command follows --")
	}
	return operands[:i], operands[i+1:], nil
}

// lockCall is one call of lock.
type lockCall struct {
	*call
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

// check validates the command line.
func (l *lockCall) check(operands, argv []string) error {
	if err := checkResource(l.call, l.name, operands); err != nil {
		return err
	}
	switch {
	case argv != nil && l.offline != 0:
		return l.usage("-offline cannot be used with a command")
	case l.undo && (argv == nil || l.name != "" || l.shared || l.permits > 0):
		return l.usage("-rollback needs a command and an exclusive lock on a path")
	case l.offline != 0 && time.Duration(l.offline) < time.Minute:
		return l.usage("-offline must be at least one minute")
	}
	return nil
}

// checkResource requires exactly one path or name.
func checkResource(c *call, name string, operands []string) error {
	switch {
	case name == "" && len(operands) != 1:
		return c.usage("want one path, or -name NAME")
	case name != "" && len(operands) > 0:
		return c.usage("want a path or -name, not both")
	}
	return nil
}

// resource returns the subject of the lock: a name, a path, or a directory with its contents.
func (l *lockCall) resource(operands []string) (control.Resource, error) {
	if l.name != "" {
		r := control.Resource{Name: l.name}
		return r, r.Check()
	}
	rel, err := locate.Path(l.dir, operands[0])
	if err != nil {
		return control.Resource{}, err
	}
	st, err := os.Lstat(filepath.Join(l.dir, filepath.FromSlash(rel)))
	l.missing = errors.Is(err, fs.ErrNotExist)
	return control.Resource{Path: rel, Below: l.missing || err == nil && st.IsDir()}, nil // it may become a directory
}

// warn reports a likely mistake: the path does not exist, or the name is also a path. It returns what the user has
// locked: a path that was missing may have arrived with the lock, as a file.
func (l *lockCall) warn(on control.Resource, got control.Lock) control.Resource {
	if got.Warning != "" {
		fmt.Fprintf(l.Err, "resonate: %s\n  to lock the file: resonate lock %s\n", display.Text(got.Warning), display.ShellWord(on.Name))
	}
	if !l.missing {
		return on
	}
	if st, err := os.Lstat(filepath.Join(l.dir, filepath.FromSlash(on.Path))); err == nil {
		on.Below = st.IsDir()
	} else {
		fmt.Fprintf(l.Err, "resonate: %s does not exist here; the path is locked, so nobody else can create it\n", display.Name(on.Path))
	}
	return on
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
		return l.print(got, "locked "+display.Resource(l.warn(on, got))+display.Until(got, time.Local)+"\n")
	})
	return lockrun.Explain(on, err)
}

// run runs a command under the lock.
func (l *lockCall) run(ctx context.Context, locker control.Locker, on control.Resource, argv []string) error {
	q := l.request(on)
	q.Batch, q.Undo = on.Name == "" && !q.Shared && q.Permits == 0, l.undo
	q.TTL, q.Session = min(q.TTL, lockrun.TTL), false
	q.Why = cmp.Or(q.Why, "runs "+display.Program(argv))
	return lockrun.With(l.console, locker, argv, func(g *lockrun.Guard) error {
		return g.Run(ctx, q, func(got control.Lock) { l.warn(on, got) })
	})
}
