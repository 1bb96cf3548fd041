package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/daemon/service"
	"resonate/internal/engine/replica"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/network/portmap"
	"resonate/internal/network/relay"
	"resonate/internal/node"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/patterns"
)

func inviteCommand() command {
	return command{
		name:     "invite",
		operands: "[-read-only] [-reusable [-ephemeral T]] [-ttl T] [-cancel [-only ID]] [-v] [-json]",
		settings: true,
		short:    "create a code with which another machine can join",
		page:     "guide",
		example:  "resonate invite -dir ~/shared",
		long: `Prints the command to run on the other machine. That machine can then change and delete everything,
read the history, and invite or remove machines. A new code replaces the previous one, unless it is reusable.

At a terminal, a stopped folder is started in the background. In a script, or with the daemon's flags, it runs in the
foreground.`,
		takes: folderOperand,
		part: func(l commandLine) partRule {
			if l.set.Lookup("cancel").Value.String() == "true" {
				return meansFolder
			}
			return makesFolder
		},
		define: func(set *flag.FlagSet, c *call) action {
			s := config.Define(set)
			c.jsonFlag(set)
			c.verboseFlag(set)
			c.gitignoreFlag(set)
			ttl := config.Duration(members.DefaultTTL)
			set.Var(&ttl, "ttl", "the code is valid for this `time`")
			readOnly := set.Bool("read-only", false, "make the other machine a guest, which can change nothing")
			reusable := set.Bool("reusable", false, "let any number of machines join, at any member")
			var absence config.Duration
			set.Var(&absence, "ephemeral", "with -reusable: remove a machine that is away for this `time`")
			cancel := set.Bool("cancel", false, "cancel the open invitation, and all reusable codes of the folder")
			only := set.String("only", "", "with -cancel: cancel only the code with this `id`, which resonate status shows")
			return func(ctx context.Context, operands []string) error {
				if ttl <= 0 {
					return c.usage("-ttl must be above 0")
				}
				if absence != 0 && (!*reusable || time.Duration(absence) < time.Second) {
					return c.usage("-ephemeral needs -reusable, and a time of at least 1s")
				}
				if _, given := config.GivenFlags(s.Flags)["only"]; given && *only == "" {
					return c.usage("-only needs the id of a code, which resonate status shows")
				}
				c.dir = s.Dir
				i := inviteRun{c, control.InviteOptions{TTL: time.Duration(ttl), ReadOnly: *readOnly, Ephemeral: time.Duration(absence)}, string(s.Relay), *reusable}
				if *cancel {
					return i.cancel(ctx, *only)
				}
				if _, given := config.GivenFlags(s.Flags)["mode"]; given && s.Mode == replica.Receive && !*readOnly {
					c.warn("-mode receive is about this machine, and does not bind the invited one; for a copy that it cannot change, use: resonate invite -read-only")
				}
				if err := c.findFolder(); err != nil {
					return err
				}
				if err := checkPresent(c, c.dir); err != nil && !s.Fresh {
					return err
				}
				if err := c.settleGitignore(ctx, c.dir, true); err != nil {
					return err
				}
				if !locate.HasDaemon(ctx, c.dir) {
					if !goesToHost(ctx, c, c.dir, s, "relay") {
						return i.startDaemon(ctx, s)
					}
					if err := handToHost(ctx, c, c.dir, config.New()); err != nil {
						return err
					}
				} else { // otherwise the start mentions it
					c.warn(patterns.GitignoreHint(c.dir))
				}
				if err := c.checkRunning(ctx, c.dir, s, "relay"); err != nil {
					return err
				}
				return c.withDaemon(ctx, func(client *control.Client) error { return i.invite(ctx, client) })
			}
		},
	}
}

// inviteRun is one call of invite.
type inviteRun struct {
	*call
	terms    control.InviteOptions
	relay    string // the address of -relay, or ""
	reusable bool
}

// inviter is a node, or a client of its daemon.
type inviter interface {
	Invite(ctx context.Context, ttl time.Duration) (control.Invitation, error)
	InviteGuest(ctx context.Context, ttl time.Duration) (control.Invitation, error)
	InviteReusable(ctx context.Context, t control.InviteOptions) (control.Invitation, error)
	UseRelay(ctx context.Context, address string) error
}

// startDaemon runs the folder's daemon, and invites with it.
func (i inviteRun) startDaemon(ctx context.Context, flags *config.Settings) error {
	flags.Inviting = true
	flags.Relay = "" // invite sets it, so that one that does not work is not remembered
	f, err := runner.Open(i.dir, flags, runner.Pairing, i.Env)
	if err != nil {
		return err
	}
	f.Manager = service.FromEnvironment()
	return f.Run(ctx, i.console, func(ctx context.Context, n *node.Node) error { return i.invite(ctx, n) })
}

func (i inviteRun) invite(ctx context.Context, cluster inviter) error {
	if i.relay != "" {
		if err := cluster.UseRelay(ctx, i.relay); err != nil {
			return failure.New("", err, "check the address, that resonate relay is running there, and that its port is open")
		}
	}
	invite := cluster.Invite
	if i.reusable {
		invite = func(ctx context.Context, _ time.Duration) (control.Invitation, error) {
			return cluster.InviteReusable(ctx, i.terms)
		}
	} else if i.terms.ReadOnly {
		invite = cluster.InviteGuest
	}
	made, err := invite(ctx, i.terms.TTL)
	if err != nil {
		return err
	}
	if i.asJSON {
		return printJSON(i.Out, "", made)
	}
	if made.RelayError != "" {
		fmt.Fprintf(i.Err, "resonate: inviting without the %s\n", display.Text(made.RelayError))
	}
	where := "the other machine"
	if i.reusable {
		where = "any number of machines"
	}
	fmt.Fprintf(i.Out, "On %s, within %s:\n", where, display.Duration(i.terms.TTL))
	if made.OwnPort != 0 && i.brief() { // the last address is that of the folder's own port
		made.Addresses = made.Addresses[:len(made.Addresses)-1]
	}
	for at, addr := range made.Addresses {
		if at == 1 && i.brief() {
			fmt.Fprintf(i.Out, "If that address is unreachable, use %s.\n", strings.Join(made.Addresses[1:], " or "))
			break
		}
		if at == 1 {
			fmt.Fprintf(i.Out, "or, if that address is unreachable, with another address of this machine:\n")
		}
		if at == 0 {
			if !relay.IsAddress(addr) { // a relay is reached from anywhere
				addr = strings.Join(slices.Compact(append([]string{addr}, made.Public.Addresses...)), ",")
			}
			fmt.Fprintf(i.Out, "\n  resonate join %s %s -dir %s\n\n", addressWord(addr), made.Code, fromHome(i.dir, i.Env("HOME")))
		} else {
			fmt.Fprintf(i.Out, "  %s\n", addr)
		}
	}
	if i.reusable {
		fmt.Fprintln(i.Out, "The address of any other member works too. In a script, list several with commas, and give the code with -code-file.")
	}
	if made.Ephemeral() > 0 {
		fmt.Fprintf(i.Out, "Such a machine is forgotten after an absence of %s.\n", display.Duration(made.Ephemeral()))
	}
	fmt.Fprint(i.Out, elsewhereLine(made), rightsLine(made.ReadOnly))
	return nil
}

// elsewhereLine says what to do if a machine in another network cannot use an invitation.
func elsewhereLine(made control.Invitation) string {
	switch {
	case made.PublicMember != "":
		return "If it is in another network, run resonate invite on " + display.Name(made.PublicMember) +
			", which has a public address.\n"
	case made.Public.Error != "":
		return "No port is open for other networks: " + display.Text(made.Public.Error) + "\n"
	case made.OnlyLocal:
		return "If it is in another network, first run here: " + portmap.Command + "\n"
	}
	return ""
}

// rightsLine says what an invitation or an offer lets the other machine do.
func rightsLine(readOnly bool) string {
	if readOnly {
		return "It becomes a guest: it gets the current files, without their history, and can change nothing on your machines.\n"
	}
	return "It can change and delete everything, read the history, and invite or remove machines. To prevent that, use -read-only.\n"
}

// fromHome formats a folder relative to the home directory if possible, so that it also suits another machine.
func fromHome(folder, home string) string {
	if rel, ok := locate.Below(home, folder); ok && home != "" && rel != "" {
		return "~/" + display.ShellWord(rel)
	}
	if filepath.VolumeName(folder) != "" { // the other machine may have no such drive
		return "~/" + display.ShellWord(cmp.Or(strings.Trim(filepath.Base(folder), `\`), "shared"))
	}
	return display.ShellPath(folder)
}

// storedInvitations returns the invitations of the folder top that are open whenever it runs.
func storedInvitations(env func(string) string, top string) []control.OpenInvitation {
	h, _ := config.FindHomes(env) // without a home, there is no state
	state, err := folder.StateOf(top, h.State)
	if err != nil {
		return nil
	}
	return node.StoredInvitations(state)
}

// cancelStopped cancels the invitations of a folder without a daemon. It locks the folder, so that none starts
// meanwhile.
func (i inviteRun) cancelStopped(id string) (done control.Cancellation, _ error) {
	options, err := stoppedFolder(i.call)
	if err != nil {
		return done, err
	}
	fo, err := folder.Visit(folder.Options(options))
	if err != nil {
		return done, err
	}
	defer fo.Close()
	return node.CancelStored(fo.State, id)
}

// cancel cancels the code with an ID, or with "" all codes.
func (i inviteRun) cancel(ctx context.Context, id string) error {
	check := func(open []control.OpenInvitation) error {
		if id == "" || slices.ContainsFunc(open, func(o control.OpenInvitation) bool { return o.ID == id }) {
			return nil
		}
		return failure.New("", errors.New("no open invitation has the ID "+display.Name(id)), "list them with: resonate status "+display.ShellPath(i.dir))
	}
	var done control.Cancellation
	err := i.withDaemon(ctx, func(client *control.Client) error {
		st, err := client.Status(ctx)
		if err = cmp.Or(err, check(st.Invitations)); err == nil {
			done, err = control.CancelInvitation(ctx, client, id)
		}
		return err
	})
	if locate.IsStopped(err) {
		if open := storedInvitations(i.Env, i.dir); len(open) > 0 {
			if err = check(open); err == nil {
				done, err = i.cancelStopped(id)
			}
		}
	}
	if err != nil {
		return err
	}
	if len(done.Unheard) > 0 {
		i.warn("not connected: " + display.Text(strings.Join(done.Unheard, ", ")) +
			"; such a member accepts the reusable code until it hears of this; to end that now, run the same command there")
	}
	text := "cancelled: the code is no longer valid\n"
	if !done.Cancelled {
		text = "there was no open invitation\n"
	}
	return i.print(done, text)
}
