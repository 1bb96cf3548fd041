package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/engine/replica"
	"resonate/internal/folder/topdir"
	"resonate/internal/network/members"
	"resonate/internal/network/offers"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
	"resonate/pkg/text/textfile"
)

func joinCommand() command {
	return command{
		name:     "join",
		operands: "HOST:PORT[,HOST:PORT...] CODE|-code-file FILE -dir DIR [-yes] [-no-daemon]",
		settings: true,
		short:    "join another machine's folder with an invitation code",
		page:     "advanced/machines",
		example:  "resonate join desktop.local:7373 7J3K-... -dir ~/shared",
		long: `Creates DIR if necessary. If DIR has files, join shows the differences and asks before it merges the
folders. Nothing is deleted: if a file differs, yours is kept. If DIR has joined already, nothing changes.

At a terminal, the folder then syncs in the background. In a script, or with the daemon's flags, it runs in the
foreground.`,
		part: always(makesFolder),
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			j := &joinRun{call: c}
			c.gitignoreFlag(set)
			set.BoolVar(&j.yes, "yes", false, "join without asking")
			set.BoolVar(&j.once, "no-daemon", false, "exit after joining, instead of running the daemon")
			codeFile := set.String("code-file", "", "read the code from this `file`")
			return func(ctx context.Context, operands []string) error {
				if *codeFile != "" {
					code, err := readCode(*codeFile)
					if err != nil {
						return failure.New("read the code", err, "check -code-file")
					}
					operands = append(operands, code)
				}
				if len(operands) != 2 {
					return c.usage("want an address and a code, as resonate invite prints them; separate several addresses with commas")
				}
				if err := j.parse(operands[0], operands[1]); err != nil {
					return err
				}
				return j.run(ctx, s)
			}
		},
	}
}

// readCode returns the start of a file, which is too long for a code if there is more.
func readCode(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := textfile.ReadKeys(f, 4<<10)
	return strings.TrimSpace(text), err
}

// joinRun is one call of join.
type joinRun struct {
	*call
	addresses []string
	code      members.Code
	yes, once bool
	oneWay    string // how the folder's mode limits the merge, as a line; or ""
	made      *topdir.New
	admitted  bool // the inviter may have admitted this node, so its key must be kept
	member    bool // the folder has joined before
}

// parse checks the addresses and the code that resonate invite has printed, and keeps them.
func (j *joinRun) parse(addresses, code string) (err error) {
	if j.addresses, err = config.JoinAddresses(addresses); err != nil {
		return j.usage(err.Error())
	}
	if j.code, err = members.ParseCode(code); err != nil {
		return failure.Usage{Command: j.cmd.name, Cause: err.Error(), Remedy: "to get a new code, run there: resonate invite"}
	}
	return nil
}

func (j *joinRun) run(ctx context.Context, s *config.Settings) error {
	if s.Dir == "" {
		return errNoFolder
	}
	f, err := runner.Open("", s, runner.Pairing, j.Env) // wrong flags must not stop a running folder
	if err != nil {
		return err
	}
	j.dir, j.oneWay = f.Settings.Dir, oneWayNotes[f.Settings.Mode]
	manager := admin.New(f.Homes, j.Env)
	if j.member = !s.Fresh && manager.HasJoined(ctx, j.dir, j.addresses, j.code); j.member {
		fmt.Fprintf(j.Out, "%s has joined already\n", display.Name(j.dir))
		if j.once || locate.HasDaemon(ctx, j.dir) {
			return nil
		}
	}
	if err := j.settleForJoin(ctx, j.dir, f.Settings.Mode, j.yes); err != nil {
		return err
	}
	background := !j.once && goesToHost(ctx, j.call, j.dir, s)
	err = manager.JoinWith(ctx, j.dir, func(wasRunning bool, made *topdir.New) (bool, error) {
		background, j.made = background || wasRunning, made
		j.once = j.once || background
		err := j.attempt(ctx, s)
		return j.admitted, err
	})
	if err != nil || !background || !j.admitted {
		return err
	}
	return handToHost(context.WithoutCancel(ctx), j.call, j.dir, s)
}

// attempt runs the directory's node, and has it join.
func (j *joinRun) attempt(ctx context.Context, s *config.Settings) error {
	f, err := runner.Open("", s, runner.Pairing, j.Env)
	if err != nil {
		return err
	}
	s.Fresh = false // once is enough
	f.Manager, f.Portless, f.Made, f.Joining = service.FromEnvironment(), j.once, j.made, true
	if j.once && j.brief() && !f.Settings.Has("log-level") {
		f.Settings.LogLevel = slog.LevelWarn
	}
	return f.Run(ctx, j.console, j.join)
}

var errNoFolder = failure.Usage{Command: "join", Cause: "no folder was given", Remedy: "specify one with -dir; it is created if necessary"}

// joinAny tries the addresses in turn, until one admits the node, or the next would fail alike.
func (j *joinRun) joinAny(ctx context.Context, n *node.Node) (name string, err error) {
	final := []error{node.ErrDeclined, node.ErrOtherFolder, node.ErrForgotten, terminal.ErrNoTerminal}
	for _, address := range j.addresses {
		if err != nil {
			j.warn(display.Text(err.Error()) + "; trying the next address")
		}
		name, err = n.Join(offers.WithSizeReport(ctx, j.showSize), address, j.code, func(p node.Preview) (bool, error) { return j.decide(ctx, p) })
		if err == nil || ctx.Err() != nil || slices.ContainsFunc(final, func(target error) bool { return errors.Is(err, target) }) {
			break
		}
	}
	return name, err
}

func (j *joinRun) join(ctx context.Context, n *node.Node) error {
	if j.member {
		if j.admitted = true; j.once {
			return runner.ErrDone
		}
		return nil
	}
	name, err := j.joinAny(ctx, n)
	j.admitted = n.MayHaveJoined()
	if errors.Is(err, node.ErrDeclined) {
		return failure.New("", node.ErrDeclined, "the code is still valid until it expires")
	}
	if failed, ok := errors.AsType[*node.JoinError](err); ok && failed.Remedy != "" {
		return failure.New("", failed, failed.Remedy)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(j.Out, "joined %s\n", display.Text(name))
	j.warn(j.made.Note())
	for _, refusal := range n.Replica().Outdated().Refusals() {
		j.warn("nothing syncs with it yet: " + display.Text(refusal))
	}
	if set := n.Replica().Members(); set.IsGuest(set.Key().ID()) {
		fmt.Fprintln(j.Out, guestNote)
	}
	if j.once {
		return runner.ErrDone
	}
	if terminal.Is(j.In) {
		fmt.Fprintf(j.Out, "Ctrl-C stops syncing. To keep syncing in the background, run in another terminal:\n  %s\n", startAdvice(j.dir))
	}
	return nil
}

// showSize says how large a folder is that is being joined, and what to do if it does not fit.
func (c *call) showSize(dir string, here, there offers.Size) {
	size := display.Count(there.Files, "file", "files") + ", " + display.Bytes(there.Bytes)
	if there.AtLeast {
		size = "at least " + size + ": the other machine is still scanning it"
	}
	if here.Files == 0 { // otherwise the preview says it
		fmt.Fprintf(c.Err, "the folder has %s\n", size)
	}
	if missing := admin.MissingRoom(dir, here, there); missing > 0 {
		c.warn("not all of the folder fits on this disk: " + display.Bytes(missing) + " are missing; choose directories with: resonate select only DIR -dir " + display.ShellPath(dir))
	}
}

var oneWayNotes = map[replica.Mode]string{
	replica.Receive: "But this folder is receive-only: it sends nothing, and files that differ here go to its history.\n",
	replica.Send:    "But this folder is send-only: it receives nothing.\n",
}

// decide shows the preview of a join, and asks for confirmation.
func (j *joinRun) decide(ctx context.Context, p node.Preview) (bool, error) {
	text := renderPreview(p)
	if !p.ReadOnly {
		text += j.oneWay
	}
	if _, err := io.WriteString(j.Out, text); err != nil || j.yes {
		return err == nil, err
	}
	ok, err := terminal.Confirm(ctx, j.console, "Join? [y/N] ")
	if errors.Is(err, terminal.ErrNoTerminal) {
		return false, failure.New("", fmt.Errorf("the folder is not empty, and %w", err), "review the differences above, then join with -yes")
	}
	return ok, err
}

func renderPreview(p node.Preview) string {
	var b strings.Builder
	onlyHere, differing := "only here: will be sent", "different: both versions will be kept, one as a conflict copy"
	if p.ReadOnly {
		onlyHere, differing = "only here: will stay here, because the folder is read-only", "different: the version here becomes a conflict copy, which is not sent"
	} else if p.Returns {
		onlyHere, differing = "only here: will be sent, unless the others have deleted it", "different: the changed version will be used; if both sides have changed a file, both changes are kept"
	} else if p.Yields {
		onlyHere = "only here: will be sent, unless outdated"
		differing = "different: the other machine's file is used, and yours is kept beside it as a conflict copy, " +
			"unless outdated"
	}
	fmt.Fprintf(&b, "%s has %s, %s. This folder is not empty:\n", display.Text(p.Inviter), display.Count(p.Files, "file", "files"), display.Bytes(p.Bytes))
	for _, part := range []struct {
		paths node.Paths
		what  string
	}{
		{p.Compared.OnlyHere, onlyHere},
		{p.Compared.OnlyThere, "only there: will be received"},
		{p.Compared.Differing, differing},
	} {
		fmt.Fprintf(&b, "  %6d %s\n", part.paths.Count, part.what)
		for _, path := range part.paths.Examples {
			fmt.Fprintf(&b, "           %s\n", display.Name(path))
		}
		if more := part.paths.Count - len(part.paths.Examples); more > 0 && len(part.paths.Examples) > 0 {
			fmt.Fprintf(&b, "           and %d more\n", more)
		}
	}
	if p.Held > 0 {
		fmt.Fprintf(&b, "  %6d here, but held: not sent, and not compared\n", p.Held)
	}
	fmt.Fprintf(&b, "  %6d identical\n", p.Compared.Same)
	if p.Compared.Redated > 0 && !p.Returns && !p.ReadOnly {
		fmt.Fprintf(&b, "  %6d of these have different dates: both machines get the original's, which is the earlier one\n", p.Compared.Redated)
	}
	if !p.Returns {
		b.WriteString("Nothing is deleted.\n")
	}
	if p.Yields && p.Compared.OnlyHere.Count+p.Compared.Differing.Count > 0 {
		b.WriteString("A file is outdated if a connected machine remembers that it was deleted, moved or replaced.\n" +
			"It is then held, or kept in the history. If the machines that remember are off, it counts as new.\n")
	}
	if p.Yields && p.Compared.Differing.Count > 0 {
		b.WriteString("To keep the newer versions instead, run after the first sync: resonate conflicts resolve PATH -keep newer\n")
	}
	return b.String()
}

const guestNote = "This machine is a guest: the folder is read-only, and changes made here are not sent."
