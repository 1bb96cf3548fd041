package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"resonate/cmd/resonate/internal/onepass"
	"resonate/cmd/resonate/internal/preview"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/ui/display"
	"resonate/internal/ui/patterns"
)

// A dryRunReport is the JSON of a dry run.
type dryRunReport struct {
	Peers []dryRunPeer `json:"peers"`
}

type dryRunPeer struct {
	Name      string                `json:"name"`
	Changes   []dryRunChange        `json:"changes"`
	Counts    map[dryrun.Action]int `json:"counts"`
	Notes     []string              `json:"notes"`
	Connected bool                  `json:"connected,omitempty"` // it sent no list: Counts has what the daemon has left to do
	Optional  bool                  `json:"optional,omitempty"`
	Error     string                `json:"error,omitempty"`
}

type dryRunChange struct {
	Path      string        `json:"path"`
	PathBytes []byte        `json:"path_base64,omitempty"` // if the path is not UTF-8
	To        string        `json:"to,omitempty"`          // the new name, for a rename
	ToBytes   []byte        `json:"to_base64,omitempty"`
	Directory bool          `json:"directory,omitempty"`
	Action    dryrun.Action `json:"action"`
	Side      string        `json:"side,omitempty"`
	Reason    string        `json:"reason,omitempty"`
}

func dryRun(ctx context.Context, c *call, p onepass.Pass) error {
	var t tally
	var printErr error
	report := dryRunReport{Peers: []dryRunPeer{}}
	c.warn(patterns.Foreign(p.Settings.Dir))
	err := preview.DryRun(ctx, p.Folder, c.Env, p.Named, func(o preview.Outcome) {
		compared := t.add(o.Err == nil, o.Optional, fmt.Sprintf("compare with %s: %v", display.Text(o.Peer), o.Err))
		if c.asJSON {
			report.Peers = append(report.Peers, dryRunPeerOf(o))
		} else if compared {
			printErr = cmp.Or(printErr, c.print(nil, renderOutcome(o)))
		}
	})
	if err == nil && len(report.Peers) > 0 {
		printErr = c.print(report, "")
	}
	return cmp.Or(err, printErr, t.err())
}

func dryRunPeerOf(o preview.Outcome) dryRunPeer {
	peer := dryRunPeer{Name: o.Peer, Changes: []dryRunChange{}, Counts: o.Counts, Notes: append([]string{}, o.Notes...), Connected: o.Live}
	if o.Err != nil {
		peer.Error, peer.Optional, peer.Counts = o.Err.Error(), o.Optional, map[dryrun.Action]int{}
	}
	for _, c := range o.Changes {
		change := dryRunChange{Path: c.Path, To: c.To, Directory: c.Dir, Action: c.Action, Side: c.Side, Reason: c.Reason}
		if !utf8.ValidString(c.Path) {
			change.PathBytes = []byte(c.Path)
		}
		if !utf8.ValidString(c.To) {
			change.ToBytes = []byte(c.To)
		}
		peer.Changes = append(peer.Changes, change)
	}
	return peer
}

// renderOutcome returns a line for each change, the totals, and the notes.
func renderOutcome(o preview.Outcome) string {
	var b strings.Builder
	for _, c := range o.Changes {
		var slash string
		if c.Dir {
			slash = "/"
		}
		fmt.Fprintf(&b, "%-12s  %s", c.Action, display.Name(c.Path+slash))
		if c.To != "" {
			fmt.Fprintf(&b, " -> %s", display.Name(c.To+slash))
		}
		if c.Reason != "" {
			fmt.Fprintf(&b, "  (%s)", display.Text(strings.TrimPrefix(c.Side+": "+c.Reason, ": ")))
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(&b, "dry run with %s: %s\n", display.Text(o.Peer), renderTotals(o))
	for _, note := range o.Notes {
		fmt.Fprintf(&b, "note: %s\n", display.Text(note))
	}
	return b.String()
}

// totals has the words that follow the count of each action.
var totals = []struct {
	action dryrun.Action
	words  string
}{
	{dryrun.RenameHere, "to rename here"}, {dryrun.RenameThere, "to rename there"},
	{dryrun.Send, "to send"}, {dryrun.Receive, "to receive"}, {dryrun.DeleteHere, "to delete here"}, {dryrun.DeleteThere, "to delete there"},
	{dryrun.Merge, "to merge"}, {dryrun.Conflict, "changed on both sides"}, {dryrun.Overwrite, "with local changes to overwrite"},
	{dryrun.Held, "held"}, {dryrun.Differs, "left different"}, {dryrun.Refused, "refused"}, {dryrun.Unreadable, "unreadable"},
	{dryrun.Blocked, "blocked"}, {dryrun.Unknown, "unknown"},
}

func renderTotals(o preview.Outcome) string {
	var parts []string
	for _, t := range totals {
		if n := o.Counts[t.action]; n > 0 {
			parts = append(parts, display.Number(n)+" "+t.words)
		}
	}
	text := cmp.Or(strings.Join(parts, ", "), "nothing to do")
	if o.Live {
		return text + "; the daemon is connected to it"
	}
	return fmt.Sprintf("%s; %s the same", text, display.Number(o.Counts[dryrun.Same]))
}
