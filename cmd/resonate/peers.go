package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/pkg/text/textfile"
)

func peersCommand() command {
	return command{
		name:     "peers",
		operands: "[list|forget NODE|rename NODE NAME|id|trust KEYFILE] [-json]",
		verbs:    []string{"list", "forget", "rename", "id", "trust"},
		alone:    true,
		short:    "list, remove or rename the machines that share this folder",
		page:     "advanced/machines",
		example:  "resonate peers rename laptop-2 travel",
		long: `NODE is a name or an ID from the list. "forget" permanently takes that machine out of this folder; it
keeps its files. To pair two machines without a code, run "id" on each, and give the printed key to "trust" on the
other.`,
		part: verbRules{"list": meansFolder, "id": meansFolder, "rename": meansFolder}.of,
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.gitignoreFlag(set)
			yes := set.Bool("yes", false, "with forget and trust: do not ask")
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				if len(operands) > 0 && operands[0] != verb {
					return c.usage("want list, forget, rename, id or trust, not " + display.Name(operands[0]))
				}
				if n := map[string]int{"forget": 1, "rename": 2, "trust": 1}[verb]; len(rest) != n {
					return c.usage(verb + " takes " + display.Count(n, "operand", "operands"))
				}
				with := c.withDaemon
				if verb == "forget" { // a removal must not wait until the folder is started
					with = c.withAnyNode
				}
				return with(ctx, func(client *control.Client) error { return runPeers(ctx, c, client, verb, rest, *yes) })
			}
		},
	}
}

// runPeers runs a verb with the right number of operands.
func runPeers(ctx context.Context, c *call, cluster *control.Client, verb string, operands []string, yes bool) error {
	switch verb {
	case "forget":
		return forgetPeer(ctx, c, cluster, operands[0], yes)
	case "rename":
		m, err := control.Rename(ctx, cluster, operands[0], operands[1])
		return printChanged(c, "renamed", changedMember{Member: m}, err)
	case "trust":
		if err := c.settleGitignore(ctx, c.dir, !yes); err != nil {
			return err
		}
		return trustKeys(ctx, c, cluster, operands[0])
	}
	list, err := control.ListMembers(ctx, cluster)
	if err != nil {
		return err
	}
	if verb == "list" {
		st, err := cluster.Status(ctx)
		if err != nil {
			return err
		}
		return c.print(list, renderMembers(list, st, time.Now()))
	}
	for _, m := range list {
		if m.Self {
			return c.print(m, m.Key+" "+display.Text(m.Name)+"\n")
		}
	}
	return errors.New("this node is missing from its own list of members: please report this bug")
}

// forgetPeer forgets a node, and names the folders that its machine still has.
func forgetPeer(ctx context.Context, c *call, cluster *control.Client, node string, yes bool) error {
	result, err := confirmAndForget(ctx, c, cluster, node, yes)
	if errors.Is(err, control.ErrNotFound) {
		st, _ := cluster.Status(ctx) // without it, err stands
		if of := slices.DeleteFunc(slices.Concat(st.Peers, st.Guests), func(p control.Peer) bool { return p.Machine != node || node == "" }); len(of) == 1 {
			result, err = confirmAndForget(ctx, c, cluster, of[0].ID, yes)
		}
	}
	if h, homesErr := config.FindHomes(c.Env); err == nil && homesErr == nil {
		var unknown error
		if result.StillShared, unknown = admin.NewMachines(h, c.Env).StillShared(result.ID); unknown != nil {
			c.warn("its machine may still have other folders: " + unknown.Error())
		}
	}
	return printChanged(c, "forgotten", result, err)
}

func confirmAndForget(ctx context.Context, c *call, cluster *control.Client, node string, yes bool) (m changedMember, _ error) {
	found, err := askLastCopies(ctx, cluster, node)
	if misnamed := errors.Is(err, control.ErrNotFound) || errors.Is(err, control.ErrBadArgument); !misnamed { // Forget reports that
		m.LastCopies = display.LastCopyWarning(node, found, err)
	}
	if err := c.confirmLastCopies(ctx, m.LastCopies, "Forget it anyway?", yes); err != nil {
		return m, err
	}
	m.Member, err = control.Forget(ctx, cluster, node)
	return m, err
}

// A changedMember is the output of forget and rename with -json.
type changedMember struct {
	control.Member
	StillShared []control.StillShared `json:"still_shared,omitempty"`
	LastCopies  *control.LastCopies   `json:"last_copies,omitempty"`
}

// printChanged prints the result of a change of a member.
func printChanged(c *call, done string, m changedMember, err error) error {
	switch {
	case errors.Is(err, control.ErrNotFound):
		return failure.New("", err, "list the members with: resonate peers")
	case err != nil:
		return err
	}
	text := done + ": " + memberName(m.Member) + "\n"
	if m.Locks != "" {
		text += display.Text(m.Locks) + "\n"
	}
	if len(m.Unreached) > 0 {
		text += unreachedLine(m.Unreached) + "\n"
	}
	for _, still := range m.StillShared {
		text += stillSharedLine(still) + "\n"
	}
	return c.print(m, text)
}

func trustKeys(ctx context.Context, c *call, cluster *control.Client, file string) error {
	var text []byte
	var err error
	if file == "-" {
		text, err = io.ReadAll(io.LimitReader(c.In, maxKeyFile))
	} else {
		text, err = os.ReadFile(file)
	}
	if err != nil {
		return failure.New("read keys", err, "name a file that contains the output of resonate peers id")
	}
	list, err := control.Trust(ctx, cluster, string(textfile.Keys(text)))
	if err != nil {
		return err
	}
	if c.asJSON {
		return printJSON(c.Out, "", list)
	}
	for _, m := range list {
		fmt.Fprintf(c.Out, "trusted: %s\n", memberName(m))
	}
	return nil
}

// maxKeyFile bounds the keys that are read from standard input.
const maxKeyFile = 1 << 20

// memberName formats a member's name.
func memberName(m control.Member) string {
	name := cmp.Or(m.Label, m.Name, m.Short)
	if strings.Contains(name, m.Short) {
		return display.Text(name)
	}
	return display.Text(name) + " (" + m.Short + ")"
}

// renderMembers formats the members.
func renderMembers(list []control.Member, st control.Status, now time.Time) string {
	var b strings.Builder
	for _, m := range list {
		state := memberState(m, st, now)
		if m.Witness {
			state = "witness, " + state
		} else if m.Guest {
			state = "guest (read-only), " + state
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

func memberState(m control.Member, st control.Status, now time.Time) string {
	switch {
	case m.Forgotten != nil:
		return fmt.Sprintf("forgotten since %s by %s", m.Forgotten.Local().Format(time.DateTime), display.Text(m.ForgottenBy))
	case m.State == "":
		return "not connected since this daemon started"
	case m.Since == nil || m.Self:
		return display.Text(m.State)
	}
	state := stateSince(m.State, *m.Since, now)
	if m.Lacks.Files > 0 {
		return fmt.Sprintf("%s, missing %s, %s", state, display.Count(m.Lacks.Files, "change", "changes"), display.Bytes(m.Lacks.Bytes))
	}
	for _, v := range health.OfStatus(st).Peers {
		if v.Peer.ID == m.ID && v.Connected && !v.Transferring() {
			return state + ", " + peerWork(v)
		}
	}
	return state
}
