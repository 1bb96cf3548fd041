package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/conflicts"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
)

func conflictsCommand() command {
	return command{
		name:     "conflicts",
		operands: "[list|show|diff|resolve] [PATH] [-keep mine|theirs|newer|both] [-merge-cmd CMD] [-json]",
		verbs:    []string{"list", "show", "diff", "resolve"},
		alone:    true,
		short:    "list and resolve conflicts",
		page:     "conflicts",
		example:  "resonate conflicts resolve report.txt -keep both",
		long: `If two machines change a file and the changes cannot be merged, one version is saved beside it as a
conflict copy. "show" and "diff" compare the versions. "resolve" settles the conflict on all machines, and moves
discarded versions to the history. With -keep, PATH may be a directory.

CMD finds the two versions in the files $MINE and $THEIRS, and their ancestor in $BASE. It must write $MERGED and exit
with 0. If this machine wrote neither version, mine is the file and theirs is the copy. If there are several copies,
name one as PATH.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			keep := set.String("keep", "", "`which` to keep: mine (this machine's version), theirs, newer or both")
			tool := set.String("merge-cmd", "", "a shell `command` that merges the two versions")
			return func(ctx context.Context, operands []string) error {
				verb, operands := c.verb(operands)
				if err := checkConflictFlags(c, verb, operands, config.GivenFlags(set), *keep, *tool); err != nil {
					return err
				}
				return c.withPath(ctx, operands, func(path string, client *control.Client) (err error) {
					q := conflictCall{c, client, path}
					switch {
					case verb == "list":
						return q.list(ctx)
					case verb == "show":
						err = q.show(ctx)
					case verb == "diff":
						err = q.diff(ctx)
					case *keep != "":
						err = q.resolve(ctx, control.Keep(*keep))
					default:
						err = q.merge(ctx, *tool)
					}
					if errors.Is(err, control.ErrNotFound) {
						return failure.New(display.Name(operands[0]), errors.New("it has no conflict copy"), "list the conflicts with: resonate conflicts")
					}
					return err
				})
			}
		},
	}
}

// checkConflictFlags rejects invalid combinations of flags. It ignores an unused flag that comes from a variable.
func checkConflictFlags(c *call, verb string, operands []string, given map[string]bool, keep, tool string) error {
	switch {
	case verb == "list" && len(operands) > 1:
		return c.usage("one path at most")
	case verb != "list" && len(operands) != 1:
		return c.usage(verb + " needs one path")
	case verb != "resolve" && (given["keep"] || given["merge-cmd"]):
		return c.usage("-keep and -merge-cmd can only be used with resolve")
	case verb == "diff" && given["json"]:
		return c.usage("diff does not support -json")
	case verb != "resolve":
	case keep == "" && tool == "":
		return c.usage("resolve needs -keep mine, theirs, newer or both, or -merge-cmd")
	case given["keep"] && given["merge-cmd"]:
		return c.usage("want either -keep or -merge-cmd")
	case !slices.Contains([]string{"", "mine", "theirs", "newer", "both"}, keep):
		return c.usage(fmt.Sprintf("invalid value %q for -keep: want mine, theirs, newer or both", keep))
	}
	return nil
}

// A conflictCall holds the state that all verbs need.
type conflictCall struct {
	*call
	client *control.Client
	path   string
}

func (q conflictCall) list(ctx context.Context) error {
	list, err := control.ListConflicts(ctx, q.client, q.path)
	if err != nil {
		return err
	}
	return q.print(list, renderConflicts(list, time.Local))
}

func (q conflictCall) show(ctx context.Context) error {
	one, err := control.GetConflict(ctx, q.client, q.path)
	if err != nil {
		return err
	}
	return q.print(one, renderConflict(one, time.Local))
}

// diff prints the exact bytes to a file or a pipe, as patch needs them, and escapes control characters for a terminal.
func (q conflictCall) diff(ctx context.Context) error {
	if !terminal.Is(q.Out) {
		return control.ConflictDiff(ctx, q.client, q.path, q.Out)
	}
	var diff strings.Builder
	err := control.ConflictDiff(ctx, q.client, q.path, &diff)
	_, writeErr := io.WriteString(q.Out, display.Lines(diff.String()))
	return cmp.Or(err, writeErr)
}

// resolve resolves the conflict of a file, or all conflicts below a directory.
func (q conflictCall) resolve(ctx context.Context, keep control.Keep) error {
	one, err := control.GetConflict(ctx, q.client, q.path)
	meansContents := one.Split != nil && one.Split.Directory && keep != control.KeepBoth
	if errors.Is(err, control.ErrNotFound) || meansContents {
		return q.resolveAll(ctx, keep)
	}
	if err != nil {
		return err
	}
	done, err := conflicts.Resolve(ctx, q.client, one, q.path, keep)
	if err != nil {
		return err
	}
	text := renderResolution(one, done)
	if keep != control.KeepBoth && one.Repository == nil {
		text += renderKept(one, done, time.Local)
	}
	return q.print(done, text)
}

// resolveAll resolves every conflict below a directory. It reports those that it cannot resolve, and continues.
func (q conflictCall) resolveAll(ctx context.Context, keep control.Keep) error {
	list, err := control.ListConflicts(ctx, q.client, q.path)
	if err != nil || len(list) == 0 {
		return cmp.Or(err, control.ErrNotFound)
	}
	all := []control.Resolved{}
	for _, one := range control.InResolvingOrder(list) {
		done, err := conflicts.Resolve(ctx, q.client, one, one.Path, keep)
		switch {
		case err == nil:
			all = append(all, done)
			if !q.asJSON {
				fmt.Fprint(q.Out, renderResolution(one, done))
			}
		case ctx.Err() != nil || errors.Is(err, control.ErrNoDaemon):
			return err
		default:
			printError(q.Err, err)
		}
	}
	err = q.print(all, "resolved "+display.Count(len(all), "conflict", "conflicts")+"\n")
	if left := len(list) - len(all); err == nil && left > 0 {
		cause := errors.New(display.Count(left, "conflict", "conflicts") + " could not be resolved")
		return failure.New("", cause, "list them with: resonate conflicts")
	}
	return err
}

// role returns a version's label: mine or theirs, or named or copy if this machine wrote none of them.
func role(c control.Conflict, v control.ConflictVersion) string {
	own := conflicts.OwnCopies(c)
	switch named := v.Path == c.Path; {
	case len(own) == 0 && (c.Mine == nil || !c.Mine.Here):
		return map[bool]string{true: "named", false: "copy"}[named]
	case v.Here && (named || len(own) > 0):
		return "mine"
	}
	return "theirs"
}

// renderKept shows the author and time of the kept and the discarded versions.
func renderKept(c control.Conflict, done control.Resolved, zone *time.Location) string {
	var b strings.Builder
	tell := func(fate string, v control.ConflictVersion) {
		fmt.Fprintf(&b, "    %-15s %s  by %s\n", fate, conflicts.Edited(v).In(zone).Format(time.DateTime), by(v))
	}
	if c.Split != nil && c.Split.Directory {
		return "" // each file has its own outcome
	}
	c = control.SplitAsCopy(c)
	inName := slices.IndexFunc(done.Copies, func(r control.ResolvedCopy) bool { return r.Now == c.Path })
	if c.Mine != nil && inName < 0 {
		tell("kept:", *c.Mine)
	} else if c.Mine != nil {
		tell("in the history:", *c.Mine)
	}
	for _, v := range c.Copies {
		switch i := slices.IndexFunc(done.Copies, func(r control.ResolvedCopy) bool { return r.Path == v.Path }); {
		case i < 0:
		case i == inName:
			tell("kept:", v)
		default:
			tell("in the history:", v)
		}
	}
	return b.String()
}

// renderConflicts formats each conflict's path and versions, with times in the given zone.
func renderConflicts(list []control.Conflict, zone *time.Location) string {
	if len(list) == 0 {
		return "no conflicts\n"
	}
	var b strings.Builder
	for _, c := range list {
		if c.Split != nil {
			b.WriteString(renderSplit(c, zone))
			continue
		}
		if c.Repository != nil {
			b.WriteString(renderRepository(c))
			continue
		}
		fmt.Fprintf(&b, "%s\n", display.Name(c.Path))
		if c.Mine != nil {
			b.WriteString(renderVersion(c, *c.Mine, "", zone))
		} else {
			b.WriteString("    file   deleted or moved since the conflict\n")
		}
		for _, v := range c.Copies {
			b.WriteString(renderVersion(c, v, v.Path, zone))
		}
	}
	return b.String()
}

// renderVersion formats one version of a conflict as a line, which ends with path unless that is empty.
func renderVersion(c control.Conflict, v control.ConflictVersion, path string, zone *time.Location) string {
	text := fmt.Sprintf("    %-6s %s %10s  by %s", role(c, v), conflicts.Edited(v).In(zone).Format(time.DateTime), display.Bytes(v.Size), by(v))
	if path != "" {
		text += "  " + display.Name(path)
	}
	return text + "\n"
}

// by names the author of a version.
func by(v control.ConflictVersion) string { return display.Text(cmp.Or(v.Name, v.Node)) }

// renderConflict formats the details of one conflict.
func renderConflict(c control.Conflict, zone *time.Location) string {
	if c.Split != nil {
		return renderSplit(c, zone)
	}
	if c.Repository != nil {
		return renderConflicts(append([]control.Conflict{c}, c.Files()...), zone)
	}
	var b strings.Builder
	line := func(label, text string) { fmt.Fprintf(&b, "%-6s %s\n", label, text) }
	version := func(label string, v control.ConflictVersion) {
		line(label, display.Name(v.Path))
		line("", display.Text(fmt.Sprintf("made by %s, synced at %s", strings.TrimSpace(v.Node+" "+v.Name), v.Time.In(zone).Format(keptTime))))
		facts := v.Kind + ", " + display.Bytes(v.Size)
		if v.MTime != nil {
			facts += ", changed " + v.MTime.In(zone).Format(keptTime)
		}
		switch v.Text {
		case "":
		case "yes":
			facts += ", text"
		default:
			facts += ", " + v.Text
		}
		if v.Target != "" {
			facts += ", to " + display.Name(v.Target)
		}
		line("", display.Text(facts))
		if v.Hash != "" {
			line("", "content "+v.Hash)
		}
	}
	if c.Mine != nil {
		version(role(c, *c.Mine), *c.Mine)
	} else {
		line("named", "no file exists at "+display.Name(c.Path)+" now")
	}
	for _, v := range c.Copies {
		version(role(c, v), v)
	}
	return b.String()
}

// renderResolved formats the result of resolving a conflict.
func renderResolved(done control.Resolved) string {
	var b strings.Builder
	path := display.Name(done.Path)
	if done.Keep == "merged" {
		return "merged " + path + ": both versions are in the history\n"
	}
	for _, c := range done.Copies {
		switch c.Now {
		case "":
			fmt.Fprintf(&b, "kept %s: %s is in the history\n", path, display.Name(c.Path))
		case done.Path:
			fmt.Fprintf(&b, "kept %s as %s: the replaced version is in the history\n", display.Name(c.Path), path)
		default:
			fmt.Fprintf(&b, "kept both: %s is now %s\n", display.Name(c.Path), display.Name(c.Now))
		}
	}
	return b.String()
}
