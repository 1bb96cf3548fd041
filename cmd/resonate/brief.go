package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/health"
	"resonate/pkg/text/humanize"
)

// This file has what status and why print on a terminal: a few lines with names, and without hashes or IDs.

// healthOf returns the verdict on a running folder, with its problems.
func healthOf(s control.Status, now time.Time) health.Folder {
	return health.Assess([]health.Facts{{Path: s.Folder.Path, Status: &s, Start: startAdvice(s.Folder.Path)}}, now).Folders[0]
}

// An answer is lines of text that are safe for a terminal.
type answer struct{ strings.Builder }

// say adds a line of the parts that are not empty, with colons between them.
func (a *answer) say(indent int, parts ...string) {
	if parts = slices.DeleteFunc(parts, func(p string) bool { return p == "" }); len(parts) > 0 {
		a.WriteString(strings.Repeat("  ", indent) + display.Text(strings.Join(parts, ": ")) + "\n")
	}
}

// commandsFor has the remedies of the kinds of problems for which the page has buttons.
var commandsFor = map[string]string{
	"conflicts": "list and resolve with: resonate conflicts",
	"locks":     "see: resonate cluster",
}

// commandsForHeld has the same for held changes, by the decisions that are open.
var commandsForHeld = map[control.HeldActions]string{
	{Approve: true, Revert: true}: "approve or revert with: resonate held",
	{Approve: true}:               "list or approve with: resonate held",
	{Revert: true}:                "list or revert with: resonate held",
}

// pathsShown is how many paths of a problem a brief status names.
const pathsShown = 3

func (a *answer) sayProblem(p health.Problem) {
	if p.Kind == "locks" {
		p.Cause = ""
	}
	a.say(1, p.Title, p.Cause)
	shown := p.Paths[:min(len(p.Paths), pathsShown)]
	for _, path := range shown {
		a.say(3, display.Name(path.Path))
	}
	if more := len(p.Paths) + p.More - len(shown); more > 0 {
		a.say(3, "and "+display.Number(more)+" more")
	}
	a.say(2, cmp.Or(commandsFor[p.Kind], commandsForHeld[p.Actions], p.Remedy))
}

// sayNotes names the ignored paths that a command can sync.
func (a *answer) sayNotes(notes []control.Problem) {
	notes = slices.DeleteFunc(slices.Clone(notes), func(n control.Problem) bool { return n.Remedy == "" })
	for _, n := range notes[:min(len(notes), pathsShown)] {
		a.say(1, display.Name(n.Path), n.Cause)
		a.say(2, n.Remedy)
	}
	if more := len(notes) - pathsShown; more > 0 {
		a.say(1, "and "+display.Number(more)+" more (see: resonate status -v)")
	}
}

// unsentNames returns the lines that name the first changes which are only on this machine.
func unsentNames(s control.Status, most int) (lines []string) {
	if health.OnlyHere(s) == "" || len(s.OnlyHerePaths) == 0 {
		return nil
	}
	for _, c := range s.OnlyHerePaths[:min(len(s.OnlyHerePaths), most)] {
		name := display.Name(c.Path)
		if c.Deleted {
			name += " (deleted)"
		}
		lines = append(lines, name)
	}
	if more := s.OnlyHere - len(lines); more > 0 {
		lines = append(lines, "and "+display.Number(more)+" more")
	}
	return lines
}

// waitLines returns a line for each of the first waits.
func waitLines(waits []control.Wait, most int) (lines []string) {
	for _, w := range waits[:min(len(waits), most)] {
		w.Path = display.Name(w.Path)
		lines = append(lines, display.Text(w.String()))
	}
	if more := len(waits) - most; more > 0 {
		lines = append(lines, "and "+display.Count(more, "other wait", "other waits")+" (see: resonate status -v)")
	}
	return lines
}

// briefStatus says what is wrong, what is only here and who is away, and then what goes on.
func briefStatus(s control.Status, now time.Time) string {
	var a answer
	f := healthOf(s, now)
	if len(f.Problems) > 0 {
		f.Detail = "" // they say more
	}
	if s.Paused != nil {
		f.Label += untilWords(*s.Paused, now.Location())
	}
	a.say(0, display.Name(s.Folder.Path), strings.TrimSuffix(f.Label+"; "+f.Detail, "; "))
	for _, p := range f.Problems {
		a.sayProblem(p)
	}
	a.sayNotes(s.Notes)
	if n := len(s.Recovered); n > 0 {
		a.say(1, display.Count(n, "path was", "paths were")+" recovered after a failure (see: resonate status -v)")
	}
	a.say(1, f.Whereabouts)
	a.say(1, health.WayOut(s))
	for _, name := range unsentNames(s, pathsShown) {
		a.say(3, name)
	}
	for _, line := range append(waitLines(s.Waits, pathsShown), waitingHooks(s)...) {
		a.say(1, line)
	}
	for _, p := range f.Peers {
		switch {
		case p.Connected && p.Peer.Blocked == "":
			a.say(1, p.Machine, peerWork(p))
		case p.Peer.Paused, p.Peer.Remedy != "", control.IsMetered(p.Peer.Blocked):
			a.say(1, p.Machine, p.Detail)
		}
	}
	for _, g := range f.Guests {
		a.say(1, g.Machine+" (guest)", g.State)
	}
	if f.Store != nil && !slices.ContainsFunc(f.Problems, func(p health.Problem) bool { return p.Cause != "" && p.Cause == f.Store.Detail }) {
		a.say(1, "store", f.Store.State, f.Store.Detail)
	}
	if s.Progress != nil {
		a.say(1, display.ProgressLine(*s.Progress, 79))
	}
	if !s.Public.IsZero() {
		a.say(1, "public address", health.PublicAddress(s.Public))
	}
	a.say(1, modeLine(s))
	size := display.Count(s.Files, "file", "files") + ", " + display.Bytes(s.Bytes)
	if s.NotStored > 0 {
		size += ", " + display.Number(s.NotStored) + " not stored here"
	}
	a.say(1, size+" (details: resonate status -v)")
	for _, open := range display.Grants(s.Folder.Path, s.Invitations, s.Offers) {
		a.say(1, open)
	}
	if n := len(slices.DeleteFunc(slices.Clone(s.Offers), control.Offer.Grants)); n > 0 {
		a.say(1, display.Count(n, "offer", "offers")+" (see: resonate offers)")
	}
	return a.String()
}

// briefWhy says where the current version of a path is. s supplies the names of the machines.
func briefWhy(w control.Why, s control.Status, now time.Time) string {
	var a answer
	peers := map[string]health.Peer{s.NodeID: {Machine: "this machine"}}
	for _, p := range health.OfStatus(s).Peers {
		peers[p.Peer.ID] = p
	}
	name := func(id, node string) string { return cmp.Or(peers[id].Machine, node, "another machine") }
	a.say(0, display.Name(w.Path), whyHeadline(w, s.NodeID))
	a.say(1, w.Remedy)
	changed, version := "last changed", "this version"
	if w.State == "held" || w.State == "changed" { // the lines below are not about the file on disk
		a.say(1, "this change is only on this machine")
		changed, version = "the previous version was made", "the previous version"
	}
	if v := w.Synced; v != nil {
		a.say(1, fmt.Sprintf("%s on %s, %s", changed, name(v.Author.Node, v.Author.Name), humanize.Ago(now.Sub(v.Author.Time))))
	}
	for _, l := range w.Locks {
		a.say(1, "locked by "+display.Holder(l, now, now.Location()))
	}
	for _, p := range w.Peers {
		if s.Store != nil && s.Store.ID == p.ID && p.Seen {
			p.Has = "yes" // a store has the content of each version that it knows
		}
		if peer := peers[p.ID].Peer; !peer.Witness {
			a.say(1, name(p.ID, p.Name), strings.Replace(briefHas(p, peer.Since, now), "this version", version, 1))
		}
	}
	if w.Kept > 0 {
		a.say(1, display.Count(w.Kept, "earlier version", "earlier versions")+" (see: "+display.HistoryCommand(w.Path)+")")
	}
	return a.String()
}

func whyHeadline(w control.Why, self string) string {
	has := func(p control.PeerHas) bool { return p.Has == "yes" || p.Seen }
	switch {
	case w.State == "deleted":
		return w.State
	case w.State != "agreed":
		return w.Cause
	case w.Synced.Author.Node == self && !slices.ContainsFunc(w.Peers, has):
		return "this version is only on this machine"
	}
	return "up to date on this machine"
}

// briefHas says whether a peer has a version. since is when it was last connected, or zero.
func briefHas(p control.PeerHas, since, now time.Time) string {
	text := "has not received this version"
	switch {
	case p.Has == "yes":
		return hasWords[p.Has]
	case p.Connected:
		return cmp.Or(hasWords[p.Has], "may not have this version") + " (" + p.Cause + ")"
	case p.Seen:
		text = "knows this version"
	}
	if since.IsZero() {
		return text
	}
	return text + "; last seen " + humanize.Ago(now.Sub(since))
}
