package health

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"resonate/internal/control"
	"resonate/internal/network/sshlogin"
)

// A Problem is one cause that needs the user's attention.
type Problem struct {
	// Kind tells which action helps: "stopped", "restart", "missing", "moved", "held", "conflicts", "paths",
	// "locks" (they are unavailable), "machine" (it still has folders, or is refused in them), "gitignore" (nobody has
	// decided whether those files count) or "other".
	Kind    string   `json:"kind"`
	Level   Level    `json:"level"`
	Title   string   `json:"title"`
	Cause   string   `json:"cause,omitempty"`
	Remedy  string   `json:"remedy,omitempty"`
	Folders []string `json:"folders"`            // their paths
	MovedTo string   `json:"moved_to,omitempty"` // with "moved"
	Paths   []Path   `json:"paths,omitempty"`    // the first of those that it concerns
	More    int      `json:"more,omitempty"`     // how many Paths omits

	MachineID string `json:"machine_id,omitempty"` // with "machine"

	Actions control.HeldActions `json:"actions"` // with "held": those that one of its changes allows
}

// A Path is a path in a folder that a problem concerns.
type Path struct {
	Path      string `json:"path"`
	Ignorable bool   `json:"ignorable,omitempty"` // ignoring it ends the problem
}

// maxPaths is how many paths a problem lists.
const maxPaths = 10

// electionTime is how long locks may be unavailable after a peer has connected.
const electionTime = 15 * time.Second

func (p *Problem) add(path Path) {
	if len(p.Paths) < maxPaths {
		p.Paths = append(p.Paths, path)
	} else {
		p.More++
	}
}

func other(level Level, title, cause, remedy string) Problem {
	return Problem{Kind: "other", Level: level, Title: title, Cause: cause, Remedy: remedy}
}

// problemsOf lists the problems of a folder.
func problemsOf(f Folder, facts Facts, now time.Time) []Problem {
	list := []Problem{}
	switch {
	case f.Running && facts.Status.IsDetached(): // nothing syncs, so no path or peer has a problem of its own
		list = append(list, slices.Concat(ofDaemon(*facts.Status, facts.Start), ofHeld(*facts.Status))...)
	case f.Running:
		st := *facts.Status
		list = append(list, slices.Concat(ofDaemon(st, facts.Start), ofHeld(st), ofPaths(st), ofDifferences(st, f.Peers), ofNetwork(st, f.Peers, now), ofStore(st))...)
		for _, s := range st.StillShared {
			list = append(list, OfStillShared(s))
		}
	case f.State == failed.State:
		list = append(list, other(Bad, "Syncing has failed", f.Detail, ""))
	case f.State == moved.State:
		list = append(list, Problem{Kind: "moved", Level: Bad, Title: "A folder was renamed or moved", Cause: f.Detail, MovedTo: facts.MovedTo})
	case f.State == missing.State:
		list = append(list, Problem{Kind: "missing", Level: Bad, Title: "A folder is missing", Cause: f.Detail})
	case f.State == stopped.State && facts.Witness:
		list = append(list, other(Warn, "A witness is stopped", f.Detail, ""))
	case f.State == stopped.State:
		list = append(list, Problem{Kind: "stopped", Level: Warn, Title: stoppedTitle(1)})
	}
	for i := range list {
		list[i].Folders = []string{f.Path}
	}
	return list
}

func stoppedTitle(n int) string { return count(n, "folder is", "folders are") + " stopped" }

// HookRemedy says what to do about a hook that has failed.
const HookRemedy = "correct the cause; it runs again after the next change, and at growing intervals; see: resonate hooks"

// ofDaemon lists the problems of the daemon itself.
func ofDaemon(st control.Status, start string) (list []Problem) {
	if cause, ok := strings.CutPrefix(st.State, "stopped: "); ok {
		list = append(list, other(Bad, "Syncing has failed", cause, ""))
	}
	if st.State == forgotten.State {
		list = append(list, other(Bad, "Another machine has removed this one", "remove the folder here, and join it again", ""))
	}
	if st.ConfigError != "" {
		list = append(list, other(Warn, "The configuration cannot be applied", st.ConfigError, "correct it, then run: "+start))
	} else if len(st.Restart) > 0 {
		list = append(list, Problem{Kind: "restart", Level: Warn, Title: "Settings wait for a restart",
			Cause: strings.Join(st.Restart, ", "), Remedy: "restart it here, or with: " + start})
	}
	for _, h := range st.FailedHooks() {
		list = append(list, other(Bad, "The hook "+h.Name+" has failed", strings.TrimSuffix(h.Error+": "+h.Output, ": "), HookRemedy))
	}
	if st.Watch.Cause != "" {
		list = append(list, other(Warn, "Changes are detected late", st.Watch.Cause, st.Watch.Remedy))
	}
	return list
}

// ofHeld lists the held changes by cause.
func ofHeld(st control.Status) (list []Problem) {
	causes := groups(st.Held, func(h control.Held) string { return h.Cause })
	for _, same := range causes {
		p, what := Problem{Kind: "held", Level: Warn, Cause: same[0].Cause}, "deletion"
		if len(causes) == 1 {
			p.More = st.HeldMore
		}
		for _, h := range same {
			if p.add(Path{Path: h.Path}); h.Kind != "deleted" {
				what = "change"
			}
			p.Actions.Approve = p.Actions.Approve || h.Actions.Approve
			p.Actions.Revert = p.Actions.Revert || h.Actions.Revert
		}
		switch n := len(p.Paths) + p.More; {
		case st.IsDetached(), same[0].Kind == "local" && st.Mode == "receive" && !same[0].Reverting:
			p.Title = count(n, "change stays", "changes stay") + " on this machine"
		case same[0].Kind == "locked":
			p.Title = count(n, "locked file waits", "locked files wait") + " for a machine that has a copy"
		case same[0].Reverting:
			p.Title = count(n, what+" is", what+"s are") + " being undone"
		case same[0].Sent > 0:
			p.Title = count(n, what+" needs", what+"s need") + " approval, and " + SentBefore(same[0])
		default:
			p.Title = count(n, what+" needs", what+"s need") + " approval"
		}
		list = append(list, p)
	}
	return list
}

// SentBefore says how much of the burst of a held change was sent before it was held.
func SentBefore(h control.Held) string {
	return count(h.Sent, "earlier change was", "earlier changes were") + " already sent"
}

// ofPaths lists conflicts, the paths that cannot be synced by cause, and warnings.
func ofPaths(st control.Status) (list []Problem) {
	if st.Conflicts > 0 {
		list = append(list, Problem{Kind: "conflicts", Level: Warn, Title: count(st.Conflicts, "unresolved conflict", "unresolved conflicts")})
	}
	causes := groups(st.Problems, causeOf)
	for _, same := range causes {
		p := Problem{Kind: "paths", Level: Bad, Cause: same[0].Cause, Remedy: same[0].Remedy}
		if len(causes) == 1 {
			p.More = st.ProblemsMore
		}
		for _, it := range same {
			p.add(Path{it.Path, it.Path != "" && it.Path[0] != '/' && utf8.ValidString(it.Path)})
		}
		p.Title = count(len(p.Paths)+p.More, "path", "paths") + " cannot be synced"
		if p.Cause == control.MeteredCause {
			p.Level, p.Title = Warn, count(len(p.Paths)+p.More, "download waits", "downloads wait")
		}
		if same[0].NoRoom {
			p.Title, p.Cause = "The disk is full", missingRoom(st)
		}
		list = append(list, p)
	}
	if len(causes) > 1 && st.ProblemsMore > 0 {
		list = append(list, other(Bad, count(st.ProblemsMore, "more path", "more paths")+" cannot be synced", "", ""))
	}
	for _, w := range st.Warnings {
		list = append(list, other(Warn, "Check "+w.Path, w.Cause, w.Remedy))
	}
	if u := st.Undecided; u != nil {
		list = append(list, Problem{Kind: "gitignore", Level: Warn, Title: u.Cause, Cause: "such as " + u.Path, Remedy: u.Remedy})
	}
	return list
}

// tempName matches the name of a temporary file in a message.
var tempName = regexp.MustCompile(`\.resonate[/\\]tmp[/\\][^\s:]+`)

// causeOf returns the cause of a problem without the names that differ from path to path.
func causeOf(p control.Problem) string {
	if p.NoRoom || p.Cause == control.MeteredCause {
		return p.Cause
	}
	return strings.ReplaceAll(tempName.ReplaceAllString(p.Cause, ""), p.Path, "")
}

// ofDifferences lists what a one-way mode or a peer leaves different.
func ofDifferences(st control.Status, peers []Peer) (list []Problem) {
	if len(st.Untaken) > 0 {
		p := Problem{Kind: "paths", Level: Warn, Cause: "this machine is send-only", More: st.UntakenMore,
			Remedy: "undo the changes on the other machines, or set this folder's mode to both"}
		for _, u := range st.Untaken {
			p.add(Path{Path: u.Path})
		}
		p.Title = count(len(p.Paths)+p.More, "change from other machines is", "changes from other machines are") + " not applied"
		list = append(list, p)
	}
	for _, p := range needed(st, peers) {
		// Files in use are listed as paths, and a metered connection needs no attention here.
		if p.Peer.Blocked != "" && p.Peer.InUse == 0 && !control.IsMetered(p.Peer.Blocked) {
			list = append(list, other(Bad, "Sync is blocked on "+p.Machine, p.Peer.Blocked, "run there: resonate status"))
		}
		if p.Peer.Differs {
			list = append(list, other(Warn, "Changes do not reach "+p.Machine, "it is send-only", "undo them, or set the folder's mode to both on that machine"))
		}
		if n := p.Peer.Held; n > 0 {
			remedy := "run there: resonate held"
			if sshlogin.IsAddress(p.Peer.Address) {
				remedy = "run resonate held there; or here, if it is disposable"
			}
			list = append(list, other(Warn, "Files differ on "+p.Machine, count(n, "change is", "changes are")+" held there", remedy))
		}
		if n := p.Peer.Refused; n > 0 {
			list = append(list, other(Warn, "Files are incomplete on "+p.Machine, "its disk cannot store "+count(n, "path", "paths")+" in full", "run there: resonate status"))
		}
	}
	return list
}

// ofNetwork lists the problems with the relay, peers and locks.
func ofNetwork(st control.Status, peers []Peer, now time.Time) (list []Problem) {
	if st.Paused != nil {
		return nil // the pause explains them
	}
	if r := st.Relay; r != nil && r.Error != "" && !r.Connected {
		list = append(list, other(Warn, "Cannot connect to the relay "+r.Address, r.Error, ""))
	}
	settled := len(peers) > 0 // while a machine is offline, that is why locks are unavailable
	for _, p := range peers {
		switch {
		case p.Peer.Suspended: // OfStillShared has that
		case p.State == refused.State && sshlogin.Refused(errors.New(p.Detail)):
			list = append(list, other(Bad, "Cannot log in to "+p.Machine, p.Detail,
				"it is tried again every five minutes; to try at once, with the ssh agent of your shell: resonate resume"))
		case p.State == refused.State:
			list = append(list, other(Bad, "Cannot connect to "+p.Machine, p.Detail, ""))
		case p.Level == Idle && p.State != paused.State && sshlogin.IsAddress(p.Peer.Address) && p.Peer.Error != "":
			list = append(list, other(Warn, "Cannot log in to "+p.Machine, p.Peer.Error, ""))
		case p.State == outdated.State:
			list = append(list, other(Bad, "Upgrade resonate on "+p.Machine, "at the last contact it was too old to sync with this machine",
				"install the new version there, and restart it; syncing then continues by itself"))
		}
		settled = settled && p.Connected && now.Sub(p.Peer.Since) > electionTime
	}
	if st.Locks != "" && settled {
		list = append(list, Problem{Kind: "locks", Level: Warn, Title: "Locks are unavailable", Cause: strings.TrimPrefix(st.Locks, "unavailable: "),
			Remedy: "run resonate cluster in the folder: it says which machines are missing, and what to do"})
	}
	return list
}

// notRunning is in the error of a peer whose machine has answered.
const notRunning = "the folder is not running there"

// gather lists the problems of all folders and machines, the worst first. It merges those that folders share.
func gather(folders []Folder, machines []Machine) []Problem {
	var all []Problem
	for _, f := range folders {
		all = append(all, f.Problems...)
	}
	list := []Problem{}
	for _, same := range groups(all, Problem.key) {
		p := same[0]
		for _, q := range same[1:] {
			p.Folders = slices.Concat(p.Folders, q.Folders)
		}
		if p.Kind == "stopped" {
			p.Title = stoppedTitle(len(p.Folders))
		}
		list = append(list, p)
	}
	for _, m := range machines {
		if m.State != cutOff.State {
			continue
		}
		p := other(Warn, "Cannot reach "+m.Name, m.Detail, "start these folders there; if they were removed there, remove them here too")
		if slices.ContainsFunc(m.Shares, func(s Peer) bool { return s.unreachable() && !strings.Contains(s.Peer.Error, notRunning) }) {
			p.Remedy += "; if they run, check that its firewall allows their ports"
		}
		for _, share := range m.Shares {
			if share.unreachable() {
				p.Folders = append(p.Folders, share.Folder)
			}
		}
		list = append(list, p)
	}
	slices.SortStableFunc(list, func(a, b Problem) int { return slices.Index(levels, b.Level) - slices.Index(levels, a.Level) })
	return list
}

// key is equal for the problems that are listed as one.
func (p Problem) key() [4]string {
	if slices.Contains([]string{"other", "stopped", "locks", "machine"}, p.Kind) {
		return [4]string{p.Kind, p.Title, p.Cause, p.MachineID}
	}
	return [4]string{p.Kind, p.Title, p.Cause, p.Folders[0]}
}
