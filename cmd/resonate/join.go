package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"

	"resonate/cmd/resonate/internal/config"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/server"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/members"
	"resonate/node"
	"resonate/service"
)

func joinCommand() command {
	return command{
		name:     "join",
		operands: "HOST:PORT CODE -dir DIR [-yes] [-no-daemon]",
		settings: true,
		short:    "join the folder of another machine, with a code of its invite",
		example:  "resonate join desktop.local:7373 7J3K-... -dir ~/shared",
		long: `The code holds the fingerprint of the node that made it: any other is refused before anything is sent to it. A folder
that does not exist is made. One that is not empty is compared first, and you are asked: the folders become their union, nothing is
deleted, and files that differ are kept both. Then this is the daemon of the folder, as with resonate -dir DIR and the same
flags; with -no-daemon it ends when it has joined. Who has joined knows all members and is known by all.`,
		define: func(set *flag.FlagSet, c console) action {
			s := config.Define(set)
			yes := set.Bool("yes", false, "join without asking")
			once := set.Bool("no-daemon", false, "end when joined")
			return func(ctx context.Context, operands []string) error {
				if len(operands) != 2 {
					return failure.Usage{Command: "join", Cause: "want an address and a code, as resonate invite prints them"}
				}
				if err := config.CheckJoinAddress(operands[0]); err != nil {
					return failure.Usage{Command: "join", Cause: fmt.Sprintf("address %s: %v", display.Name(operands[0]), err)}
				}
				code, err := members.ParseCode(operands[1])
				if err != nil {
					return failure.Usage{Command: "join", Cause: err.Error(), Remedy: "read it again where it was made, or make another: resonate invite"}
				}
				s.NoteOrigins(c.Env)
				j := &joining{console: c, address: operands[0], code: code, yes: *yes, once: *once}
				return j.run(ctx, s)
			}
		},
	}
}

// joining is one call of join.
type joining struct {
	console
	address   string
	code      members.Code
	dir       string
	yes, once bool
	admitted  bool // the inviter may have admitted this node, so its key must be kept
}

func (j *joining) run(ctx context.Context, s *config.Settings) (err error) {
	h, err := config.FindHomes(j.Env)
	if err != nil {
		return err
	}
	undo := locate.Remember(s.Dir, h.State)
	if err := makeMissing(s.Dir); err != nil {
		return err
	}
	defer func() {
		if !j.admitted {
			err = errors.Join(err, undo())
		}
	}()
	if err := s.Check(nil); err != nil {
		return err
	}
	j.dir = s.Dir
	if client, err := locate.Dial(ctx, s.Dir); err == nil {
		client.Close()
		return failure.New("join with folder "+display.Name(s.Dir), errors.New("its daemon is running"),
			"stop it first, with: resonate stop "+display.ShellWord(s.Dir))
	}
	return server.Run(ctx, s, h, service.FromEnvironment(), j.console, j.join)
}

// makeMissing makes a folder that does not exist.
func makeMissing(dir string) error {
	if dir == "" {
		return failure.Usage{Command: "join", Cause: "no folder is named", Remedy: "name it with -dir: it may exist, or not"}
	}
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return failure.New("make folder "+display.Name(dir), err, "make the directory above it first, or name another with -dir")
	}
	return nil
}

func (j *joining) join(ctx context.Context, n *node.Node) error {
	name, err := n.Join(ctx, j.address, j.code, func(p node.Preview) (bool, error) { return j.decide(ctx, p) })
	j.admitted = n.MayHaveJoined()
	if errors.Is(err, node.ErrDeclined) {
		return failure.New("", node.ErrDeclined, "the code is still valid until it expires")
	}
	var failed *node.JoinError
	if errors.As(err, &failed) && failed.Remedy != "" {
		return failure.New("", failed, failed.Remedy)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(j.Out, "joined %s\n", display.Text(name))
	if j.once {
		return server.ErrDone
	}
	if runtime.GOOS == "linux" && terminal.Is(j.In) { // the service is systemd's
		fmt.Fprintf(j.Out, "Ctrl-C ends it here. To have it go on by itself, from another terminal:\n  resonate service install -dir %s\n", display.ShellWord(j.dir))
	}
	return nil
}

// decide shows what joining would come to, and asks.
func (j *joining) decide(ctx context.Context, p node.Preview) (bool, error) {
	if _, err := io.WriteString(j.Out, renderPreview(p)); err != nil || j.yes {
		return err == nil, err
	}
	ok, err := terminal.Confirm(ctx, j.console, "Join? [y/N] ")
	if errors.Is(err, terminal.ErrNoTerminal) {
		return false, failure.New("", fmt.Errorf("the folder is not empty, and %w", err), "look at the above, and then join with -yes")
	}
	return ok, err
}

func renderPreview(p node.Preview) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s has %s, %s. This folder is not empty:\n", display.Text(p.Inviter), display.Count(p.Files, "file", "files"), display.Bytes(p.Bytes))
	for _, part := range []struct {
		paths node.Paths
		what  string
	}{
		{p.Compared.OnlyHere, "only here: they go to the others"},
		{p.Compared.OnlyThere, "only there: they come here"},
		{p.Compared.Differing, "differing: both are kept, one of them as a conflict copy"},
	} {
		fmt.Fprintf(&b, "  %6d %s\n", part.paths.Count, part.what)
		for _, path := range part.paths.Examples {
			fmt.Fprintf(&b, "           %s\n", display.Name(path))
		}
		if more := part.paths.Count - len(part.paths.Examples); more > 0 && len(part.paths.Examples) > 0 {
			fmt.Fprintf(&b, "           and %d more\n", more)
		}
	}
	fmt.Fprintf(&b, "  %6d the same\nNothing is deleted.\n", p.Compared.Same)
	return b.String()
}
