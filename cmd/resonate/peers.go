package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/control"
)

func peersCommand() command {
	return command{
		name:     "peers",
		operands: "[list|forget NODE|rename NODE NAME|id|trust KEYFILE] [-json]",
		verbs:    []string{"list", "forget", "rename", "id", "trust"},
		short:    "list, remove or rename the folder's members",
		example: `resonate peers
resonate peers rename laptop-2 travel`,
		long: `Lists the members with name, ID, addresses, connection state, and the changes that each is missing. NODE
is a name, an ID, or at least the first four characters of one.

"forget" removes a node permanently. Members disconnect it and refuse its key, and deletions no longer wait for it.
It keeps its files, but no longer syncs. To come back, it must join again with -fresh.

"rename" changes a node's name on all nodes. "id" prints this node's public key in OpenSSH format. "trust" adds the
keys in KEYFILE ("-" for standard input) as members. To pair two nodes that way, run it on both, and give one of
them a -peer.`,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			return func(ctx context.Context, operands []string) error {
				p := &peersCall{console: c, asJSON: *asJSON}
				do, err := p.verb(operands)
				if err != nil {
					return err
				}
				return withDaemon(ctx, *dir, func(_ string, client *control.Client) error { return do(ctx, client) })
			}
		},
	}
}

// peersCall is one call of peers.
type peersCall struct {
	console
	asJSON bool
}

// verb returns what the operands ask for.
func (p *peersCall) verb(operands []string) (func(context.Context, control.Cluster) error, error) {
	verb, rest := "list", []string(nil)
	if len(operands) > 0 {
		verb, rest = operands[0], operands[1:]
	}
	want := map[string]int{"list": 0, "forget": 1, "rename": 2, "id": 0, "trust": 1}
	n, known := want[verb]
	switch {
	case !known:
		return nil, failure.Usage{Command: "peers", Cause: "want list, forget, rename, id or trust, not " + display.Name(verb)}
	case len(rest) != n:
		return nil, failure.Usage{Command: "peers", Cause: fmt.Sprintf("%s takes %s", verb, display.Count(n, "operand", "operands"))}
	}
	return func(ctx context.Context, cluster control.Cluster) error {
		switch verb {
		case "forget":
			m, err := cluster.Forget(ctx, rest[0])
			return p.done(m, "forgotten: %s\n", err)
		case "rename":
			m, err := cluster.Rename(ctx, rest[0], rest[1])
			return p.done(m, "renamed: %s\n", err)
		case "trust":
			return p.trust(ctx, cluster, rest[0])
		case "id":
			return p.id(ctx, cluster)
		}
		return p.list(ctx, cluster)
	}, nil
}

// done prints the result of a change of a member.
func (p *peersCall) done(m control.Member, format string, err error) error {
	switch {
	case errors.Is(err, control.ErrNotFound):
		return failure.New("", err, "list the members with: resonate peers")
	case err != nil:
		return err
	case p.asJSON:
		return printJSON(p.Out, m)
	}
	_, err = fmt.Fprintf(p.Out, format, memberName(m))
	return err
}

func (p *peersCall) trust(ctx context.Context, cluster control.Cluster, file string) error {
	var text []byte
	var err error
	if file == "-" {
		text, err = io.ReadAll(io.LimitReader(p.In, maxKeyFile))
	} else {
		text, err = os.ReadFile(file)
	}
	if err != nil {
		return failure.New("read keys", err, "name a file that contains the output of resonate peers id")
	}
	list, err := cluster.Trust(ctx, string(text))
	if err != nil {
		return err
	}
	if p.asJSON {
		return printJSON(p.Out, list)
	}
	for _, m := range list {
		fmt.Fprintf(p.Out, "trusted: %s\n", memberName(m))
	}
	return nil
}

// maxKeyFile bounds the keys that are read from standard input.
const maxKeyFile = 1 << 20

func (p *peersCall) id(ctx context.Context, cluster control.Cluster) error {
	list, err := cluster.Members(ctx)
	if err != nil {
		return err
	}
	for _, m := range list {
		if !m.Self {
			continue
		}
		if p.asJSON {
			return printJSON(p.Out, m)
		}
		_, err := fmt.Fprintf(p.Out, "%s %s\n", m.Key, display.Text(m.Name))
		return err
	}
	return errors.New("this node is missing from its own list of members: please report this bug")
}

func (p *peersCall) list(ctx context.Context, cluster control.Cluster) error {
	list, err := cluster.Members(ctx)
	if err != nil {
		return err
	}
	if p.asJSON {
		return printJSON(p.Out, list)
	}
	_, err = io.WriteString(p.Out, renderMembers(list, time.Now()))
	return err
}

// memberName formats a member's name.
func memberName(m control.Member) string {
	if m.Name == "" {
		return m.Short
	}
	return display.Text(m.Name) + " (" + m.Short + ")"
}

// renderMembers formats the members.
func renderMembers(list []control.Member, now time.Time) string {
	var b strings.Builder
	for _, m := range list {
		state := memberState(m, now)
		if m.Witness {
			state = "witness, " + state
		}
		fmt.Fprintf(&b, "%-32s  %s\n", memberName(m), state)
		if len(m.Addresses) > 0 {
			fmt.Fprintf(&b, "    at %s\n", display.Text(strings.Join(m.Addresses, ", ")))
		}
		fmt.Fprintf(&b, "    id %s", m.ID)
		if m.Admitted != nil {
			fmt.Fprintf(&b, ", since %s by %s", m.Admitted.Local().Format(time.DateTime), display.Text(m.AdmittedBy))
		}
		b.WriteByte('\n')
		if m.Error != "" {
			fmt.Fprintf(&b, "    %s\n", display.Text(m.Error))
		}
	}
	return b.String()
}

func memberState(m control.Member, now time.Time) string {
	switch {
	case m.Forgotten != nil:
		return fmt.Sprintf("forgotten since %s by %s", m.Forgotten.Local().Format(time.DateTime), display.Text(m.ForgottenBy))
	case m.State == "":
		return "not connected since this daemon started"
	case m.State == "connected":
		state := "connected for " + display.Span(now.Sub(*m.Since))
		switch {
		case m.Lacks.Files > 0:
			return fmt.Sprintf("%s, missing %s, %s", state, display.Count(m.Lacks.Files, "change", "changes"), display.Bytes(m.Lacks.Bytes))
		case m.InSync:
			return state + ", in sync"
		}
		return state
	case m.Since == nil || m.Self:
		return m.State
	}
	return fmt.Sprintf("%s for %s", display.Text(m.State), display.Span(now.Sub(*m.Since)))
}
