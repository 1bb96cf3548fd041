package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/locate"
)

func statusCommand() command {
	return command{
		name:     "status",
		operands: "[-all] [-check] [-v] [-json]",
		short:    "show whether the folder is in sync, and what to do if not",
		page:     "trouble",
		example:  "resonate status",
		long: `Shows which machines are connected, and lists each problem with its remedy. Outside a folder, it lists
all your folders and exits with 2.`,
		takes: folderOperand,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			c.verboseFlag(set)
			all := set.Bool("all", false, "show all your folders, one per line")
			check := set.Bool("check", false, "exit with 3 unless the folder is in sync with all members, or only busy")
			return func(ctx context.Context, operands []string) error {
				defer warnOfSettings(c, *all)
				if *all {
					return showFolders(ctx, c, *check)
				}
				if _, inside := locate.Enclosing("."); !inside && c.dir == "" && !c.asJSON {
					return showFoldersInstead(ctx, c)
				}
				if *check { // a daemon that hangs fails the check
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, answerTimeout)
					defer cancel()
				}
				passes := false
				err := c.withDaemon(ctx, func(client *control.Client) error {
					answered := c.warnIfSilent()
					st, err := client.Status(ctx)
					answered()
					if err != nil {
						return err
					}
					defer c.warn(outsideLimit(c.Env, &st))
					passes = health.Passes(st, time.Now())
					render := renderStatus
					if c.brief() {
						render = briefStatus
					}
					return c.print(judgedStatus{st, health.OfStatus(st).Verdict}, render(st, time.Now()))
				})
				if err != nil && !locate.HasMarker(c.dir) {
					c.warn(missingNote(ctx, c))
				} else if locate.IsStopped(err) {
					c.warn(display.Grants(c.dir, storedInvitations(c.Env, c.dir), nil)...)
				}
				if *check && !passes {
					return failure.Exit{Code: exitTimeout, Err: err}
				}
				return err
			}
		},
	}
}

// warnOfSettings prints the warnings about the settings of the machine, and of all folders or of c.dir.
func warnOfSettings(c *call, all bool) {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return
	}
	files, _ := h.Files() // resonate config check reports that
	files = slices.DeleteFunc(files, func(f config.File) bool { return !all && f.Folder(c.Env("HOME")) != c.dir })
	c.warn(h.Warnings(c.Env("HOME"), files...)...)
}

// A judgedStatus is a status with its verdict.
type judgedStatus struct {
	control.Status
	Verdict health.Verdict `json:"verdict"`
}

// renderStatus formats a status.
func renderStatus(s control.Status, now time.Time) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", label, fmt.Sprintf(format, args...))
	}
	stateLines(s, now, line)
	daemonLines(s, line)
	sharingLines(s, now, line)
	contentLines(s, line)
	nodeLines(s, now, line)
	renderWatch(&b, s.Watch)
	for i, missing := range s.MissingSafeguards {
		line([]string{"kernel", ""}[min(i, 1)], "lacks %s", display.Text(missing))
	}
	renderSections(&b, s, now)
	return b.String()
}

// A lineWriter adds a line with a label to a status.
type lineWriter = func(label, format string, args ...any)

// stateLines names the folder and its state.
func stateLines(s control.Status, now time.Time, line lineWriter) {
	shared := "not yet shared"
	if s.Folder.Shared {
		shared = "shared"
	}
	line("folder", "%s  (id %s, %s)", display.Name(s.Folder.Path), s.Folder.ID, shared)
	v := health.OfStatus(s)
	line("state", "%s", display.Text(v.State))
	if v.State != s.State {
		line("", "%s", display.Text(v.Detail))
	} else if s.State == "forgotten" {
		line("", "this machine was removed from the folder, and no longer syncs it; its files stay as they are")
	}
	if way := health.WayOut(s); way != "" {
		line("", "%s", display.Text(way))
	}
	if s.Paused != nil {
		line("", "for %s%s", display.Span(now.Sub(s.Paused.Since)), untilWords(*s.Paused, now.Location()))
	}
}

// daemonLines says why the daemon has to be started again, if it does.
func daemonLines(s control.Status, line lineWriter) {
	start := startAdvice(s.Folder.Path)
	if s.Temporary && folder.IsPortable(s.Folder.Path) {
		start = carriedAdvice(s.Folder.Path)
	}
	if s.Temporary {
		line("daemon", "temporary: it runs only for resonate sync, an SSH login or another command; to keep syncing: %s", start)
	}
	if s.ConfigError != "" {
		line("config", "not applied: %s; correct it, then: %s", display.Text(s.ConfigError), start)
	} else if len(s.Restart) > 0 {
		line("restart", "needed to apply %s: %s", display.Text(strings.Join(s.Restart, ", ")), start)
	}
}

// sharingLines says what limits the syncing, and who else can get the folder.
func sharingLines(s control.Status, now time.Time, line lineWriter) {
	if s.Blocked != "" {
		line("blocked", "%s", display.Text(s.Blocked))
	}
	if health.OnlyHere(s) != "" {
		line("unsent", "%s", display.Text(healthOf(s, now).Whereabouts))
		for _, name := range unsentNames(s, len(s.OnlyHerePaths)) {
			line("", "%s", name)
		}
	}
	for i, wait := range append(waitLines(s.Waits, len(s.Waits)), waitingHooks(s)...) {
		line([]string{"waiting", ""}[min(i, 1)], "%s", wait)
	}
	if way := modeLine(s); way != "" {
		line("mode", "%s", way)
	}
	if s.Locks != "" {
		line("locks", "%s", display.Text(s.Locks))
	}
	for _, still := range s.StillShared {
		line("warning", "%s", stillSharedLine(still))
	}
	for _, open := range display.Grants(s.Folder.Path, s.Invitations, nil) { // the offers have a section
		line("invited", "%s", open)
	}
	if s.Progress != nil {
		line("", "%s", display.ProgressLine(*s.Progress, 81-len("content    ")))
	}
	for i, site := range siteLines(s) {
		line([]string{"sites", ""}[min(i, 1)], "%s", site)
	}
}

// contentLines says what the folder has, and how much of that is here.
func contentLines(s control.Status, line lineWriter) {
	line("content", "%s, %s, %s, %s", display.Count(s.Files, "file", "files"), display.Count(s.Directories, "directory", "directories"),
		display.Count(s.Symlinks, "symlink", "symlinks"), display.Bytes(s.Bytes))
	if s.OnDemand != nil {
		line("here", "%s", onDemandLine(*s.OnDemand, s.Files, s.Bytes))
	} else if s.NotStored > 0 {
		line("", "%s not stored here: not selected, ignored, refused by this disk, or not received yet", display.Count(s.NotStored, "of the files is", "of the files are"))
	}
	if h := s.History; h != nil {
		line("history", "%s", historyLine(*h))
	}
	line("roots", "content %s, state %s", display.Hash(s.Roots.Content), display.Hash(s.Roots.State))
}

// nodeLines describes the node, its connections, and the files that it has made.
func nodeLines(s control.Status, now time.Time, line lineWriter) {
	line("node", "%s at %s, pid %d, up %s, version %s", s.Node, s.Listen, s.PID, display.Span(now.Sub(s.Started)), s.Version)
	if !s.Public.IsZero() {
		line("public", "%s", display.Text(health.PublicAddress(s.Public)))
	}
	if s.Relay != nil {
		line("relay", "%s", relayLine(*s.Relay))
	}
	if s.Store != nil {
		storeLines(*s.Store, health.OfStore(*s.Store, s.Paused != nil), now, line)
	}
	line("traffic", "sent %s (%s), received %s (%s), keep-alives %s and %s",
		display.Count(s.MessagesSent, "message", "messages"), display.Bytes(int64(s.BytesSent)),
		display.Count(s.MessagesReceived, "message", "messages"), display.Bytes(int64(s.BytesReceived)),
		display.Number(s.KeepalivesSent), display.Number(s.KeepalivesReceived))
	if len(s.Own) > 0 {
		line("own", "%s: resonate's own files, never synced", firstPaths(s.Own))
	}
	if s.Conflicts > 0 {
		line("conflicts", "%s; list and resolve them with: resonate conflicts", display.Count(s.Conflicts, "conflict", "conflicts"))
	}
}

// renderSections adds the lists that follow the labelled lines.
func renderSections(b *strings.Builder, s control.Status, now time.Time) {
	renderPeers(b, s, now)
	renderGuests(b, s, now)
	if len(s.Offers) > 0 {
		b.WriteString("\n" + display.Offers(s.Offers))
	}
	renderHeld(b, s.Held, s.HeldMore)
	renderUntaken(b, s.Untaken, s.UntakenMore)
	renderProblems(b, "not synced", s.Problems, s.ProblemsMore)
	renderFailedHooks(b, s.FailedHooks())
	renderProblems(b, "warnings", s.Warnings, 0)
	if u := s.Undecided; u != nil {
		renderProblems(b, "questions", []control.Problem{{Path: u.Path, Cause: u.Cause, Remedy: u.Remedy}}, 0)
	}
	renderProblems(b, "notes on ignoring", s.Notes, 0)
	renderProblems(b, "latest errors in the mount", s.MountErrors, 0)
	renderProblems(b, "recovered", s.Recovered, 0)
}

// ownShown is how many of resonate's own paths a status names.
const ownShown = 2

func firstPaths(paths []string) string {
	var names []string
	for _, p := range paths[:min(len(paths), ownShown)] {
		names = append(names, display.Name(p))
	}
	text := strings.Join(names, ", ")
	if more := len(paths) - len(names); more > 0 {
		text += fmt.Sprintf(" and %s more", display.Number(more))
	}
	return text
}

// modeWords describe the modes other than "both".
var modeWords = map[string]string{
	"send":    "send-only: changes from peers are not applied",
	"receive": "receive-only: local changes are held",
	"witness": "witness: this node has no files, and only votes on locks",
}

// modeLine describes how a node is limited, or returns "".
func modeLine(s control.Status) string {
	if s.ReadOnly {
		return "read-only: this machine is a guest, and its changes are not sent"
	}
	return modeWords[s.Mode]
}

func renderGuests(b *strings.Builder, s control.Status, now time.Time) {
	if len(s.Guests) > 0 {
		fmt.Fprintf(b, "\nguests (%d), read-only\n", len(s.Guests))
	}
	for _, g := range s.Guests {
		state := stateSince(g.State, g.Since, now)
		if v := health.OfGuest(s, g); v.Connected {
			state += ", " + v.State
		}
		fmt.Fprintf(b, "  %s  %s\n", peerName(g), state)
	}
}

func renderWatch(b *strings.Builder, w control.Watch) {
	fmt.Fprintf(b, "%-10s %s, %s", "watch", w.Mode, display.Count(w.Directories, "directory", "directories"))
	if w.Overflows > 0 {
		fmt.Fprintf(b, ", %s", display.Count(w.Overflows, "overflow", "overflows"))
	}
	b.WriteByte('\n')
	if w.Cause != "" {
		fmt.Fprintf(b, "%-10s %s; %s\n", "", display.Text(w.Cause), display.Text(w.Remedy))
	}
	for _, path := range w.Uncovered {
		fmt.Fprintf(b, "%-10s polled: %s\n", "", display.Name(path))
	}
	if w.OpenFilesHidden {
		fmt.Fprintf(b, "%-10s %s\n", "", "open files cannot be detected on this disk, so a peer's version may replace one; "+
			"what a program then writes to it becomes a conflict copy")
	}
}

func renderPeers(b *strings.Builder, s control.Status, now time.Time) {
	peers, relay := s.Peers, s.Relay
	if len(peers) == 0 {
		fmt.Fprintf(b, "%-10s none\n", "peers")
		return
	}
	fmt.Fprintf(b, "\npeers (%d)\n", len(peers))
	for _, p := range peers {
		parts := []string{stateSince(p.State, p.Since, now)}
		if v := health.OfPeer(s, p); v.Connected {
			parts = append(parts, peerWork(v))
		} else if p.Outdated {
			parts = []string{"needs an upgrade"}
		}
		switch {
		case p.Witness:
			parts = append(parts, "witness")
		case p.SendsOnly && !s.ReadOnly: // no member takes the changes of a guest
			parts = append(parts, "send-only")
		}
		if relay != nil && p.Route != "" {
			parts = append(parts, routeWords(p, *relay))
		}
		if p.RTTMillis > 0 {
			parts = append(parts, fmt.Sprintf("round trip %.1f ms", p.RTTMillis))
		}
		if s.State == "forgotten" {
			parts = []string{health.OfPeer(s, p).State}
		} else if p.NextTry != nil {
			parts = append(parts, "next try in "+display.Span(p.NextTry.Sub(now)))
		}
		fmt.Fprintf(b, "  %s  %s\n", peerName(p), strings.Join(parts, ", "))
		if p.Error != "" {
			fmt.Fprintf(b, "      %s\n", display.Text(p.Error))
		}
		if note := health.Absence(p); note != "" {
			fmt.Fprintf(b, "      %s\n", display.Text(note))
		}
		if ahead := time.Duration(p.ClockAheadSeconds) * time.Second; ahead != 0 {
			way := "ahead of"
			if ahead < 0 {
				way = "behind"
			}
			fmt.Fprintf(b, "      its clock is %s %s this machine's: correct the one that is wrong\n", display.Span(ahead.Abs()), way)
		}
	}
}

// peerName formats a peer's ID, name and address, as far as they are known.
func peerName(p control.Peer) string {
	var known []string
	for _, s := range []string{p.ID, p.Called(), cmp.Or(p.AddressInUse, p.Address)} {
		if s != "" {
			known = append(known, display.Name(s))
		}
	}
	if !strings.HasPrefix(p.Called(), p.Machine) { // the node was renamed
		known = append(known, "on "+display.Name(p.Machine))
	}
	return strings.Join(known, " ")
}

// stateSince formats the state of a peer. If that is not connected, since is when it last was, or zero if unknown.
func stateSince(state string, since, now time.Time) string {
	switch span := display.Span(now.Sub(since)); {
	case since.IsZero():
		return display.Text(state)
	case state == "connected" || state == "away":
		return state + " for " + span
	default:
		return display.Text(state) + ", last seen " + span + " ago"
	}
}

// peerWork describes the verdict on a connected peer, or the pending transfers with it.
func peerWork(v health.Peer) string {
	if !v.Transferring() {
		return display.Text(strings.TrimSuffix(v.State+": "+v.Detail, ": "))
	}
	p := v.Peer
	var parts []string
	if w := p.ToSend; w != (control.Work{}) {
		parts = append(parts, fmt.Sprintf("to send %s (%s)", display.Count(w.Files, "file", "files"), display.Bytes(w.Bytes)))
	}
	if w := p.ToReceive; w != (control.Work{}) {
		parts = append(parts, fmt.Sprintf("to receive %s (%s)", display.Count(w.Files, "file", "files"), display.Bytes(w.Bytes)))
	}
	if len(parts) == 0 {
		return "comparing"
	}
	return strings.Join(parts, ", ")
}

// A status lists this many changes and problems, and counts the rest.
const (
	heldShown     = 10
	problemsShown = 20
)

func renderHeld(b *strings.Builder, held []control.Held, more int) {
	if len(held) == 0 {
		return
	}
	fmt.Fprintf(b, "\nheld (%s)\n", display.Number(len(held)+more))
	more += max(0, len(held)-heldShown)
	for _, group := range byCause(held[:min(len(held), heldShown)]) {
		fmt.Fprintf(b, "  %s; %s\n", display.Text(group[0].Cause), display.Text(group[0].Remedy))
		if group[0].Sent > 0 {
			fmt.Fprintf(b, "  %s\n", health.SentBefore(group[0]))
		}
		for _, h := range group {
			fmt.Fprintf(b, "      %-9s  %s\n", h.Kind, display.Name(h.Path))
		}
	}
	renderMore(b, more, "resonate held")
}

func renderUntaken(b *strings.Builder, untaken []control.UnappliedChange, more int) {
	if len(untaken) == 0 {
		return
	}
	all := len(untaken) + more
	fmt.Fprintf(b, "\nnot applied (%s)\n", display.Number(all))
	fmt.Fprintf(b, "  %s not applied: this machine is send-only; to apply them, run here: resonate config set mode=both\n",
		display.Count(all, "change from peers is", "changes from peers are"))
	more += max(0, len(untaken)-heldShown)
	for _, u := range untaken[:min(len(untaken), heldShown)] {
		fmt.Fprintf(b, "      %s  (%s)\n", display.Name(u.Path), display.Name(u.Peer))
	}
	renderMore(b, more, "resonate status -json")
}

func renderProblems(b *strings.Builder, title string, problems []control.Problem, more int) {
	if len(problems) == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s (%s)\n", title, display.Number(len(problems)+more))
	more += max(0, len(problems)-problemsShown)
	for _, p := range problems[:min(len(problems), problemsShown)] {
		fmt.Fprintf(b, "  %s: %s\n", display.Name(p.Path), display.Text(p.Cause))
		if p.Remedy != "" {
			fmt.Fprintf(b, "      %s\n", display.Text(p.Remedy))
		}
	}
	renderMore(b, more, "resonate status -json")
}

func renderMore(b *strings.Builder, more int, where string) {
	if more > 0 {
		fmt.Fprintf(b, "  and %s more (see: %s)\n", display.Number(more), where)
	}
}

// siteLines lists the sites and their representatives.
func siteLines(s control.Status) (lines []string) {
	for _, site := range s.Sites {
		var names []string
		for _, id := range site.By {
			names = append(names, representative(s, id))
		}
		by := cmp.Or(strings.Join(names, ", "), "nobody yet")
		lines = append(lines, fmt.Sprintf("%s (%s), represented by %s", display.Text(site.Name), display.Count(site.Nodes, "node", "nodes"), by))
	}
	return lines
}

// representative formats the name of a site's representative.
func representative(s control.Status, id string) string {
	if id == s.NodeID {
		return "this node"
	}
	for _, p := range s.Peers {
		if p.ID == id && p.Called() != "" {
			return display.Text(p.Called())
		}
	}
	return display.Text(id)
}
