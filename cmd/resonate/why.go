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

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func whyCommand() command {
	return command{
		name:     "why",
		operands: "PATH [-v] [-json]",
		alone:    true,
		short:    "explain the sync state of a path",
		page:     "trouble",
		example:  "resonate why report.txt",
		long: `Says who last changed PATH and which machines have it, or why it is not synced. It exits with 1 if PATH
is unknown.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.verboseFlag(set)
			return func(ctx context.Context, operands []string) error {
				if len(operands) != 1 {
					return c.usage("want one path")
				}
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					if path == "" {
						return failure.Usage{Command: "why", Cause: "want a path in the folder", Remedy: "for the whole folder, use: resonate status"}
					}
					w, err := client.Why(ctx, control.WhyQuery{Path: path})
					if err != nil {
						return err
					}
					w.Locks = locksOn(ctx, client, path)
					if err := printWhy(ctx, c, client, w); err != nil || c.asJSON {
						return err
					}
					list, err := control.ListConflicts(ctx, client, path)
					if err == nil {
						_, err = io.WriteString(c.Out, renderWhyConflicts(path, operands[0], list))
					}
					return err
				})
			}
		},
	}
}

// whyLockWait is how long why waits for the list of locks, which needs a majority of the voters.
const whyLockWait = 2 * time.Second

// locksOn returns the locks that are held on a path, as far as the cluster can tell. It omits cached ones.
func locksOn(ctx context.Context, client *control.Client, path string) []control.Lock {
	soon, cancel := context.WithTimeout(ctx, whyLockWait)
	defer cancel()
	list, err := client.Locks(soon, control.Resource{Path: path})
	if err != nil {
		return client.LastCheckOuts(ctx, control.Resource{Path: path})
	}
	return slices.DeleteFunc(list, func(l control.Lock) bool { return l.Delegated || l.State != "held" })
}

// printWhy prints the state of a path. It returns an error if the path is unknown and not ignored.
func printWhy(ctx context.Context, c *call, client *control.Client, w control.Why) error {
	if w.Known || w.Ignored != "" {
		if !c.brief() {
			return c.print(w, renderWhy(w, time.Local))
		}
		st, err := client.Status(ctx)
		if err != nil {
			return err
		}
		return c.print(w, briefWhy(w, st, time.Now()))
	}
	unknown := failure.New(display.Name(w.Path), errors.New("it is not synced: "+display.Text(w.Cause)), display.Text(w.Remedy))
	return cmp.Or(c.print(w, ""), unknown)
}

// renderWhy formats the state of a path, with times in the given zone.
func renderWhy(w control.Why, zone *time.Location) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", label, display.Text(fmt.Sprintf(format, args...)))
	}
	line("path", "%s", display.Name(w.Path))
	if w.Cause == control.NotSelectedCause {
		w.State = "not selected"
	}
	line("state", "%s: %s", w.State, w.Cause)
	if w.Remedy != "" {
		line("", "%s", w.Remedy)
	}
	line("next", "%s", w.Next)
	for _, l := range w.Locks {
		line("locked", "by %s", display.Holder(l, time.Now(), zone))
	}
	if w.Synced != nil {
		renderSynced(line, *w.Synced, zone)
	}
	if w.Recorded != nil {
		line("recorded", "%s", describeSeen(*w.Recorded, zone))
	}
	switch {
	case w.FoundFail != "":
		line("on disk", "%s", w.FoundFail)
	case w.Found == nil:
		line("on disk", "nothing")
	default:
		line("on disk", "%s", describeSeen(*w.Found, zone))
	}
	for _, p := range w.Incoming {
		line("incoming", "%s, %s, by %s, from %s: %s", p.Kind, display.Bytes(p.Size), describeStamp(p.Author, zone), strings.Join(p.From, " "), p.Waits)
	}
	if w.Held != nil {
		line("held", "%s since %s: %s", w.Held.Kind, w.Held.Since.In(zone).Format(time.DateTime), w.Held.Cause)
	}
	if w.Problem != nil {
		line("problem", "since %s: %s; %s", w.Problem.Since.In(zone).Format(time.DateTime), w.Problem.Cause, w.Problem.Remedy)
	}
	if w.NotStored != "" {
		line("this node", "%s (%s)", hasWords["no"], w.NotStored)
	}
	for _, p := range w.Peers {
		has := cmp.Or(hasWords[p.Has], "unknown whether it has this version")
		line("peer", "%s: %s (%s)", strings.TrimSpace(p.ID+" "+p.Name), has, p.Cause)
	}
	if w.Kept > 0 {
		line("history", "%s kept (see: %s)", display.Count(w.Kept, "earlier version", "earlier versions"), display.HistoryCommand(w.Path))
	}
	return b.String()
}

// renderWhyConflicts describes the conflicts at or below a path, which the user typed as operand.
func renderWhyConflicts(path, operand string, list []control.Conflict) string {
	if len(list) == 0 {
		return ""
	}
	c, verb := list[0], "show"
	text := "it has " + display.Count(len(c.Copies), "conflict copy", "conflict copies")
	switch {
	case len(list) > 1 || strings.HasPrefix(c.Path, path+"/"):
		text, verb = display.Count(len(list), "conflict", "conflicts")+" at or below it", "list"
	case c.Split != nil && c.Split.To == "":
		text, verb = "it was removed on one machine, and changed on another", "list"
	case c.Split != nil:
		text, verb = "a rename has left both "+display.Name(c.Path)+" and "+display.Name(c.Split.To), "list"
	case c.Path != path:
		text = "it is a conflict copy of " + display.Name(c.Path)
	}
	return fmt.Sprintf("%-10s %s (see: resonate conflicts %s %s)\n", "conflict", text, verb, display.ShellPath(operand))
}

var hasWords = map[string]string{"yes": "has this version", "no": "does not have this version"}

// renderSynced formats the synced version of a path.
func renderSynced(line func(label, format string, args ...any), a control.SyncedEntry, zone *time.Location) {
	parts := []string{a.Kind}
	if a.Mode != "" {
		parts = append(parts, "mode "+a.Mode)
	}
	if a.Hash != "" || a.Below != nil {
		parts = append(parts, display.Bytes(a.Size))
	}
	if a.MTime != nil {
		parts = append(parts, "changed "+a.MTime.In(zone).Format(time.DateTime))
	}
	if a.Target != "" {
		parts = append(parts, "to "+display.Name(a.Target))
	}
	if a.Owner != "" {
		parts = append(parts, "owner "+a.Owner)
	}
	if len(a.Xattrs) > 0 {
		parts = append(parts, "attributes "+strings.Join(a.Xattrs, " "))
	}
	line("agreed", "%s", strings.Join(parts, ", "))
	if a.Hash != "" {
		line("", "content %s", a.Hash)
	}
	if a.Below != nil {
		line("", "below it: content %s, state %s", display.Hash(a.Below.Content), display.Hash(a.Below.State))
	}
	line("", "entry %s", a.Entry)
	line("author", "%s", describeStamp(a.Author, zone))
	if a.Content != a.Author {
		line("", "of the content: %s", describeStamp(a.Content, zone))
	}
	token := a.Token
	if token == "0" {
		token = "none: made without a lock"
	}
	line("token", "%s", token)
	label := "version"
	for _, s := range a.Vector {
		line(label, "%s", describeStamp(s, zone))
		label = ""
	}
}

func describeStamp(s control.StampOf, zone *time.Location) string {
	return fmt.Sprintf("%s at %s (stamp %d)", strings.TrimSpace(s.Node+" "+s.Name), s.Time.In(zone).Format(time.DateTime), s.Stamp)
}

func describeSeen(s control.Seen, zone *time.Location) string {
	parts := []string{s.Kind, "mode " + s.Mode, display.Bytes(s.Size), "changed " + s.MTime.In(zone).Format("2006-01-02 15:04:05.000000000")}
	if s.Target != "" {
		parts = append(parts, "to "+display.Name(s.Target))
	}
	if s.Inode != 0 {
		parts = append(parts, fmt.Sprintf("inode %d", s.Inode))
	}
	if s.Suspect {
		parts = append(parts, "unverified")
	}
	return strings.Join(parts, ", ")
}
