package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

func storeCommand() command {
	return command{
		name:     "store",
		operands: "[create ADDRESS | join ADDRESS | check | resume | remove] [-yes] [-json]",
		verbs:    []string{"show", "create", "join", "check", "resume", "remove"},
		settings: true,
		short:    "sync through an encrypted store: an S3 bucket, an SFTP account or a disk",
		page:     "advanced/store",
		example:  "resonate store create /media/usb/notes -dir ~/notes",
		long: `ADDRESS is a directory, sftp://USER@HOST/PATH or s3://HOST/BUCKET/PREFIX. "create" uploads the folder,
and shows a recovery phrase once. "join" asks for that phrase on another machine.

"check" verifies the store, and deletes unused data. "resume" continues after a machine was removed. "remove" makes
all machines stop using the store, and deletes nothing in it. Without an operand, the command shows whether everything
is uploaded.`,
		part: verbRules{"show": meansFolder, "check": meansFolder, "resume": meansFolder, "create": makesFolder, "join": makesFolder}.of,
		define: func(set *flag.FlagSet, c *call) action {
			s := &storeRun{call: c, flags: config.Define(set)}
			s.flags.LogLevel = slog.LevelError // the command reports what matters
			set.Lookup("dir").Usage = "the `folder`; by default the one around the working directory"
			set.BoolVar(&s.yes, "yes", false, "do not ask")
			c.jsonFlag(set)
			c.gitignoreFlag(set)
			return s.run
		},
	}
}

// storeRun is one call of store.
type storeRun struct {
	*call
	flags  *config.Settings
	yes    bool
	folder *runner.Folder
	state  string // the state directory of the last temporary node; "" if a daemon has done the work
}

func (s *storeRun) run(ctx context.Context, operands []string) error {
	verb, rest := s.verb(operands)
	begins := verb == "create" || verb == "join"
	switch { // an operand is not repeated, because it may be a secret
	case len(operands) > 0 && operands[0] != verb:
		return s.usage("want create, join, check, resume or remove")
	case begins && len(rest) != 1:
		return s.usage(verb + " takes only the store's address; the phrase and the keys are asked for")
	case !begins && len(rest) > 0:
		return s.usage(verb + " takes no operand")
	case s.asJSON && verb != "show" && verb != "check":
		return s.usage(verb + " has no -json")
	case begins:
		return s.begin(ctx, verb, rest[0])
	case s.flags.Fresh:
		return s.usage("-fresh is only for create and join")
	}
	if err := s.openSynced(); err != nil {
		return err
	}
	if err := s.checkRunning(ctx, s.dir, s.flags); err != nil {
		return err
	}
	return map[string]func(context.Context) error{"show": s.show, "check": s.check, "resume": s.resume, "remove": s.remove}[verb](ctx)
}

// openSynced opens a folder that is already synced.
func (s *storeRun) openSynced() (err error) {
	s.dir = s.flags.Dir
	if err := s.findFolder(); err != nil {
		return withoutMkdir(err)
	}
	if !locate.HasMarker(s.dir) {
		return failure.New(display.Name(s.dir), errors.New("it is not a synced folder, and has no store"), "see: resonate help store")
	}
	s.folder, err = runner.Open(s.dir, s.flags, runner.Command, s.Env)
	return err
}

// withNode calls do with the folder's daemon, or with a temporary node. Unless that has a status line of its own, it
// shows the progress.
func (s *storeRun) withNode(ctx context.Context, hasLine bool, do func(*control.Client) error) error {
	shown := func(client *control.Client) error {
		defer terminal.ShowProgress(ctx, s.Err, client.Status)()
		return do(client)
	}
	return s.folder.Use(ctx, s.console, shown, func(_ context.Context, n *node.Node) error {
		s.state = n.Replica().State()
		client, err := control.Dial(ctx, n.Replica().SocketPath()) // the folder may not name it yet
		if err != nil {
			return err
		}
		defer client.Close()
		if hasLine {
			return do(client)
		}
		return shown(client)
	})
}

// A judgedStore is the state of a store with its verdict.
type judgedStore struct {
	control.Store
	Verdict health.Verdict `json:"verdict"`
}

func (s *storeRun) show(ctx context.Context) error {
	return s.folder.WithNode(ctx, s.console, func(client *control.Client) error {
		store, err := control.GetStore(ctx, client)
		if err != nil {
			return err
		}
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		judged := judgedStore{store, health.OfStore(store, status.Paused != nil)}
		return s.print(judged, renderStore(judged, time.Now()))
	})
}

func renderStore(s judgedStore, now time.Time) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", label, fmt.Sprintf(format, args...))
	}
	storeLines(s.Store, s.Verdict, now, line)
	for _, p := range []*control.Progress{s.Progress, s.Download} {
		if p != nil {
			line("", "%s", display.ProgressLine(*p, 70))
		}
	}
	if s.Read != nil {
		line("size", "%s in %s", display.Bytes(s.Bytes), display.Count(s.Objects, "object", "objects"))
		line("history", "%s", historyLine(control.HistorySize{Versions: s.History.Versions, Bytes: s.History.Bytes}))
	}
	if s.Running {
		line("traffic", "%s, sent %s, received %s", display.Count(s.Requests, "request", "requests"),
			display.Bytes(int64(s.BytesSent)), display.Bytes(int64(s.BytesReceived)))
	}
	if len(s.Heads) > 0 {
		fmt.Fprintf(&b, "\nheads (%d)\n", len(s.Heads))
	}
	for _, h := range s.Heads {
		name := display.Text(cmp.Or(h.Name, h.Node))
		if h.Self {
			name += " (this node)"
		}
		fmt.Fprintf(&b, "  %s  written %s ago\n", name, display.Span(now.Sub(h.Time)))
	}
	return b.String()
}

// storeLines prints a store's address, state and problems, as status and store both show them.
func storeLines(s control.Store, v health.Verdict, now time.Time, line lineWriter) {
	state := v.State
	if v.Level == health.Good {
		state = "everything is uploaded"
	} else if v.Detail != "" && len(s.Problems) == 0 {
		state += ": " + v.Detail
	} else if s.Uploaded {
		state += ", but this machine's changes are uploaded"
	}
	if w := s.Waiting; w.Files > 0 {
		state += fmt.Sprintf(", %s to upload (%s)", display.Count(w.Files, "file", "files"), display.Bytes(w.Bytes))
	}
	if s.Read != nil && s.Running {
		state += "; last read " + display.Span(now.Sub(*s.Read)) + " ago"
	}
	if s.Address == "" {
		line("store", "%s", display.Text(state))
	} else {
		line("store", "%s", display.Name(s.Address))
		line("", "%s", display.Text(state))
	}
	for _, p := range s.Problems {
		line("", "%s", display.Text(p.String()))
	}
	if s.History.Warning != "" {
		line("", "%s", display.Text(s.History.Warning))
	}
}

func (s *storeRun) check(ctx context.Context) error {
	var r control.StoreCheck
	err := s.withNode(ctx, false, func(client *control.Client) (err error) {
		r, err = control.CheckStore(ctx, client)
		return err
	})
	if err != nil {
		return fmt.Errorf("check the store: %w", err)
	}
	text := fmt.Sprintf("checked %s, %s and %s: %s, %s\n", display.Count(r.Heads, "head", "heads"), display.Count(r.Segments, "segment", "segments"),
		display.Count(r.Packs, "pack", "packs"), display.Count(r.Files, "file", "files"), display.Bytes(r.Bytes))
	for _, p := range r.Problems {
		text += "  " + display.Text(p.String()) + "\n"
	}
	if err := s.print(r, text); err != nil || len(r.Problems) == 0 {
		return err
	}
	return errors.New("the store has " + display.Count(len(r.Problems), "problem", "problems"))
}

func (s *storeRun) resume(ctx context.Context) error {
	if err := s.withNode(ctx, false, func(client *control.Client) error { return control.ResumeStore(ctx, client) }); err != nil {
		return fmt.Errorf("resume the store: %w", err)
	}
	return s.print(nil, "resumed: this machine uses the store again\n")
}

func (s *storeRun) remove(ctx context.Context) error {
	if !s.yes {
		yes, err := terminal.Confirm(ctx, s.console, "No machine will use this store again. Remove it? [y/N] ")
		if errors.Is(err, terminal.ErrNoTerminal) {
			return failure.New("remove the store", err, "it is permanent, and applies to all machines; confirm with -yes")
		}
		if err != nil || !yes {
			return cmp.Or(err, errors.New("the store was not removed"))
		}
	}
	if err := s.withNode(ctx, false, func(client *control.Client) error { return control.RemoveStore(ctx, client) }); err != nil {
		return err
	}
	return s.print(nil, "removed the store; its objects are still there, and the recovery phrase still reads them.\n"+
		"They may be the only copy of earlier versions, and of files that this machine ignores or has not selected.\n"+
		"Delete them when you have all that you need.\n")
}
