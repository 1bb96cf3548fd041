package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/network/machine"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/terminal"
	"resonate/pkg/text/humanize"
)

func machinesCommand() command {
	return command{
		name:     "machines",
		operands: "[list | rename MACHINE NAME | address MACHINE HOST:PORT | remove MACHINE | keep MACHINE] [-json]",
		verbs:    []string{"list", "rename", "address", "remove", "keep"},
		short:    "list, rename or remove other machines, for all folders",
		page:     "advanced/machines",
		example:  "resonate machines remove old-laptop",
		long: `"rename" and "address" change how this machine calls and reaches another one; the address "none"
restores the default. "remove" permanently takes a machine out of all your folders; it keeps the files that it has.
"keep" lets a machine that was removed elsewhere stay in your remaining folders.`,
		define: func(set *flag.FlagSet, c *call) action {
			c.jsonFlag(set)
			yes := set.Bool("yes", false, "with remove: do not ask")
			return func(ctx context.Context, operands []string) error {
				verb, rest := c.verb(operands)
				if len(operands) > 0 && operands[0] != verb {
					return c.usage("want list, rename, address, remove or keep, not " + display.Name(operands[0]))
				}
				if n := map[string]int{"rename": 2, "address": 2, "remove": 1, "keep": 1}[verb]; len(rest) != n {
					return c.usage(verb + " takes " + display.Count(n, "operand", "operands"))
				}
				h, err := config.FindHomes(c.Env)
				if err != nil {
					return err
				}
				if verb == "remove" {
					return removeMachine(ctx, c, admin.NewMachines(h, c.Env), rest[0], *yes)
				}
				return runMachines(ctx, c, admin.NewMachines(h, c.Env), verb, rest)
			}
		},
	}
}

// runMachines runs a verb other than remove, with the right number of operands.
func runMachines(ctx context.Context, c *call, m *admin.Machines, verb string, operands []string) (err error) {
	var changed machine.Summary
	switch verb {
	case "rename":
		changed, err = m.Rename(ctx, operands[0], operands[1])
	case "address":
		if operands[1] == "none" {
			operands[1] = ""
		}
		changed, err = m.SetAddress(ctx, operands[0], operands[1])
	case "keep":
		changed, err = m.Keep(ctx, operands[0])
	default:
		return listMachines(ctx, c, m)
	}
	if err != nil {
		return err
	}
	return c.print(changed, renderMachine(changed)+"\n")
}

func listMachines(ctx context.Context, c *call, m *admin.Machines) error {
	list, err := m.List(ctx)
	if err != nil {
		return err
	}
	text := machineLine(m.OwnName(), m.OwnID(), "this machine") + "\n"
	for _, other := range list {
		text += renderMachine(other) + "\n"
	}
	if len(list) == 0 {
		text += "no other machines yet; pair one with: resonate invite\n"
	}
	return c.print(list, text)
}

func machineLine(name, id, state string) string {
	return fmt.Sprintf("%-32s  %s", fmt.Sprintf("%s (%.7s)", display.Text(name), cmp.Or(id, "no key")), state)
}

// addressesShown is how many of a machine's addresses are listed.
const addressesShown = 3

func renderMachine(m machine.Summary) string {
	state := fmt.Sprintf("%d of %s connected", m.Connected, display.Count(len(m.Folders), "folder", "folders"))
	if len(m.Folders) == 0 {
		state = "no folders"
	} else if m.Guest {
		state = "guest, " + state
	}
	lines := []string{machineLine(m.Name, m.ID, state)}
	if len(m.Addresses) > 0 {
		shown := strings.Join(m.Addresses[:min(len(m.Addresses), addressesShown)], ", ")
		if more := len(m.Addresses) - addressesShown; more > 0 {
			shown += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, "at "+display.Text(shown))
	}
	for _, f := range m.Folders {
		if f.Guest || m.Connected > 0 && f.State != machine.Connected {
			lines = append(lines, shareLine(f))
		}
	}
	if !m.LastSeen.IsZero() {
		lines = append(lines, "last seen "+humanize.Ago(time.Since(m.LastSeen)))
	}
	if m.Advice != "" {
		lines = append(lines, display.Text(m.Advice))
	}
	if !m.Claimed {
		lines = append(lines, "a disk, or a node of an earlier release: its machine is unknown")
	}
	return strings.Join(lines, "\n    ")
}

func shareLine(s machine.Share) string {
	if s.Guest {
		return display.Name(s.Folder) + ": guest (read-only), " + shareWords[s.State]
	}
	return display.Name(s.Folder) + ": " + shareWords[s.State]
}

var shareWords = map[string]string{
	machine.Connected: "connected", machine.NotConnected: "not connected", machine.Stopped: "stopped here", machine.Missing: "missing here",
}

// removeMachine asks, unless yes is set, and removes a machine.
func removeMachine(ctx context.Context, c *call, m *admin.Machines, wanted string, yes bool) error {
	if !yes {
		plan, err := m.PlanRemoval(ctx, wanted)
		if err == nil {
			err = confirmRemoval(ctx, c, plan)
		}
		if err != nil {
			return err
		}
		wanted = plan.ID // its name may change meanwhile
	}
	done, err := m.Remove(ctx, wanted)
	if err != nil {
		return err
	}
	if err := c.print(done, renderRemoval(done)); err != nil {
		return err
	}
	if yes {
		warnOfLastCopies(c, done)
	}
	for _, f := range done.Folders {
		if f.Error != "" {
			return failure.New("remove "+display.Text(done.Name), fmt.Errorf("the daemon of %s has not forgotten it", display.Name(f.Folder)),
				"restart that folder, which then does so by itself")
		}
	}
	return nil
}

func confirmRemoval(ctx context.Context, c *call, plan machine.Removal) error {
	text := fmt.Sprintf("%s (%.7s) has %s:\n", display.Text(plan.Name), plan.ID, display.Count(len(plan.Folders), "folder", "folders"))
	for _, f := range plan.Folders {
		text += "  " + shareLine(f.Share) + "\n" + renderOthers(plan, f)
	}
	if err := c.print(plan, text+renderOffersOf(plan, "open")+renderLeaving(plan)); err != nil {
		return err
	}
	warnOfLastCopies(c, plan)
	what := "remove " + display.Text(plan.Name)
	if c.asJSON || !terminal.Is(c.In) {
		return failure.New(what, errors.New("nothing was changed, because it needs confirmation"), "review the list above, then remove it with -yes")
	}
	ok, err := terminal.Confirm(ctx, c.console, "Remove it permanently? It keeps the files that it has. [y/N] ")
	if err == nil && !ok {
		err = errors.New(what + ": nothing was changed")
	}
	return err
}

// renderOthers names the other machines on which a removal from a folder acts.
func renderOthers(r machine.Removal, f machine.RemovedFrom) string {
	if f.ReadOnly {
		return "    this machine is no full member there: the removal acts only here\n"
	}
	if len(f.Others) == 0 {
		return ""
	}
	return display.Text("    the removal also cuts "+r.Name+" off from: "+strings.Join(f.Others, ", ")) + "\n"
}

// renderLeaving tells a user who only wants to leave how to do that.
func renderLeaving(r machine.Removal) string {
	if len(r.Folders) == 0 {
		return ""
	}
	text := "\n"
	if slices.ContainsFunc(r.Folders, func(f machine.RemovedFrom) bool { return !f.ReadOnly }) {
		text += "This removes " + display.Text(r.Name) + " for all members, which then refuse it in their other folders too.\n"
	}
	text += "To take only this machine out of a folder, run instead:\n"
	for i, f := range r.Folders {
		if i == 0 || f.Folder != r.Folders[i-1].Folder {
			text += "  " + admin.RemoveAdvice(f.Folder) + "\n"
		}
	}
	return text
}

func warnOfLastCopies(c *call, r machine.Removal) {
	for _, f := range r.Folders {
		if f.LastCopies != nil {
			c.warn(display.Name(f.Folder) + ": " + f.LastCopies.Warning)
		}
	}
}

func renderOffersOf(r machine.Removal, state string) (text string) {
	for _, o := range r.Offers {
		way := "to"
		if o.Received {
			way = "from"
		}
		text += fmt.Sprintf("  offer of %s %s it: %s\n", display.Name(o.Folder), way, state)
	}
	return text
}

func renderRemoval(r machine.Removal) string {
	text := fmt.Sprintf("removed %s (%.7s)\n", display.Text(r.Name), r.ID)
	for _, f := range r.Folders {
		outcome := "forgotten"
		switch {
		case f.Error != "":
			outcome = "not yet forgotten: " + f.Error
		case f.ReadOnly:
			outcome = "refused here; it stays a member, and is not notified"
		case !f.Done:
			outcome = "forgotten as soon as this folder starts"
			if len(f.Others) > len(f.Unreached) {
				outcome += ", and now by the members that were reached"
			}
		}
		if f.Locks != "" {
			outcome += "; " + f.Locks
		}
		text += fmt.Sprintf("  %s: %s\n", display.Name(f.Folder), display.Text(outcome)) + renderOthers(r, f)
		if len(f.Unreached) > 0 {
			text += "    " + unreachedLine(f.Unreached) + "\n"
		}
	}
	text += renderOffersOf(r, "cancelled") + "\nNot covered:\n"
	for _, access := range r.Uncovered {
		text += "  " + display.Text(access) + "\n"
	}
	if r.Advice != "" {
		text += "\n" + display.Text(r.Advice) + "\n"
	}
	return text
}

// unreachedLine names the members that may not know of a removal.
func unreachedLine(names []string) string {
	return display.Text("not reached: " + strings.Join(names, ", ") + "; these sync with it until they meet a running member that knows of the removal")
}

// stillSharedLine warns that a machine was forgotten in one folder, but has others or is refused there.
func stillSharedLine(s control.StillShared) string {
	p := health.OfStillShared(s)
	if s.Suspended {
		p.Title += ", because " + p.Cause
	}
	return display.Text(p.Title + "; " + p.Remedy)
}

// machineNotes has a line for each machine that some running folder is not connected to, and for each that was
// forgotten in only some folders.
func machineNotes(c *call, all []folderStatus) (text string) {
	var facts []health.Facts
	for _, f := range all {
		facts = append(facts, health.Facts{Path: f.Folder, Status: f.Status})
	}
	for _, m := range health.Assess(facts, time.Now()).Machines {
		if m.ID != "" && slices.ContainsFunc(m.Shares, func(p health.Peer) bool { return !p.Connected }) {
			state := strings.TrimSuffix(m.State+"; "+m.LastSeen(time.Now()), "; ")
			text += display.Text(strings.TrimSuffix(m.Title()+": "+state+"; "+m.Detail, "; ")) + "\n"
		}
	}
	if h, err := config.FindHomes(c.Env); err == nil {
		store := machine.Store{StateHome: h.State, ConfigHome: h.Config}
		known, _ := store.Load() // resonate machines reports the error
		for _, still := range store.StillShared(known, "") {
			text += stillSharedLine(still) + "\n"
		}
	}
	return text
}
