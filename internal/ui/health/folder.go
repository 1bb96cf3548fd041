package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
)

// A Folder is the verdict on one folder.
type Folder struct {
	Path string `json:"path"`
	Verdict
	Running  bool      `json:"running"` // its daemon has answered
	Peers    []Peer    `json:"peers"`
	Guests   []Peer    `json:"guests,omitempty"`
	Store    *Verdict  `json:"store,omitempty"` // nil if it has none
	Problems []Problem `json:"problems"`        // only in a Report

	Whereabouts string `json:"whereabouts,omitempty"` // as in Report, and only there

	Role Role `json:"role,omitzero"`
}

var (
	inSync     = Verdict{Good, "in sync", "In sync", ""}
	syncing    = Verdict{Busy, "syncing", "Syncing", ""}
	checking   = Verdict{Busy, "checking", "Checking", ""}
	asking     = Verdict{Busy, "loading", "Loading…", ""}
	paused     = Verdict{Idle, "paused", "Paused", ""}
	alone      = Verdict{Idle, "alone", "Not shared", "no other machine has this folder yet"}
	onlyGuests = Verdict{Idle, "only guests", "Shared read-only", "only guests have this folder, and their copies do not count as a backup"}
	onlyPhones = Verdict{Idle, "only devices", "Used by devices", "only devices use this folder, and their copies do not count as a backup"}
	noFullCopy = Verdict{Idle, "in sync, without a full copy", "The only full copy", "each peer ignores some of the files, or has not downloaded them"}
	ended      = Verdict{Warn, "sharing has ended", "Sharing has ended", "no member shares this folder with you any more, and its files stay as they are"}
	stopped    = Verdict{Warn, "no daemon", "Stopped", ""}
	held       = Verdict{Warn, "held", "Needs approval", ""}
	waiting    = Verdict{Warn, "waiting", "Waiting", "some changes are waiting for a lock"}
	metered    = Verdict{Idle, "waiting", "Waiting", control.MeteredCause}
	blocked    = Verdict{Bad, "waiting", "Blocked", ""}
	incomplete = Verdict{Warn, "incomplete", "Incomplete", ""}
	excepted   = Verdict{Warn, "in sync, with exceptions", "In sync, with exceptions", ""}
	differs    = Verdict{Warn, "differs", "Differs", ""}
	hookFailed = Verdict{Warn, "in sync, but a hook has failed", "A hook has failed", ""}
	missing    = Verdict{Bad, "missing", "Missing", ""}
	moved      = Verdict{Bad, "moved", "Moved", ""}
	failed     = Verdict{Bad, "failed", "Failed", ""}
	forgotten  = Verdict{Bad, "forgotten", "Removed", ""}
)

// byState has the verdicts that follow from control.Status.State alone.
var byState = map[string]Verdict{
	"syncing":           syncing,
	"checking":          checking.because("asking for changes that were made elsewhere"),
	"scanning":          {Busy, "scanning", "Scanning", ""},
	"paused":            paused,
	"alone":             alone,
	"no peer connected": {Idle, "no peer connected", "Not connected", "it syncs when another machine connects"},
	"held":              held,
	"waiting":           waiting,
	"forgotten":         forgotten,
}

// OfStatus returns the verdict on a folder whose daemon has answered.
func OfStatus(st control.Status) Folder { return Of(Facts{Path: st.Folder.Path, Status: &st}) }

// Of returns the verdict on a folder.
func Of(facts Facts) Folder {
	f := Folder{Path: facts.Path, Peers: []Peer{}}
	switch {
	case facts.Failure != "":
		f.Verdict = failed.because(facts.Failure)
	case facts.MovedTo != "":
		f.Verdict = moved.because("it is now at " + facts.MovedTo + "; continue there with: " + facts.Start)
	case facts.Missing:
		f.Verdict = missing.because("mount its disk, or run resonate start NEWPATH if it was moved, or join again if it is lost; to give it up: " + facts.Forget)
	case facts.Status != nil:
		f.Running, f.Peers = true, peersOf(*facts.Status)
		f.Verdict, f.Role = running(*facts.Status, needed(*facts.Status, f.Peers)), roleOf(*facts.Status)
		for _, g := range facts.Status.Guests {
			f.Guests = append(f.Guests, OfGuest(*facts.Status, g))
		}
		if s := facts.Status.Store; s != nil {
			f.Store = new(OfStore(*s, facts.Status.Paused != nil))
		}
	case facts.Asking:
		f.Verdict = asking
	default:
		f.Verdict = stopped.because("start it with: " + facts.Start)
	}
	return f
}

// running judges a folder by its daemon's status. The daemon's "in sync" means that no work is left with the connected
// peers, which is less than that the files are everywhere.
func running(st control.Status, peers []Peer) Verdict {
	if SharingEnded(st) {
		return ended
	}
	if full := DiskFull(st); full != "" && (st.State == syncing.State || st.State == waiting.State) {
		return Verdict{Bad, st.State, "Disk full", full}
	}
	if v, ok := awaitsUpgrade(peers); ok && (st.State == "no peer connected" || st.State == inSync.State) {
		return v
	}
	trouble, troubled := storeTrouble(st)
	if troubled && st.State == "no peer connected" {
		return trouble
	}
	if v, ok := byState[st.State]; ok {
		if v == alone && len(st.Guests) > 0 {
			return onlyGuests
		}
		if v == alone && st.Devices > 0 {
			return onlyPhones
		}
		if v == waiting && control.IsMetered(st.Blocked) {
			return metered
		}
		if v == waiting && st.Blocked != "" {
			return blocked
		}
		if there, ok := firstConnected(peers, func(p Verdict) bool { return p.State == waiting.State }); ok && v == waiting {
			return there
		}
		return v
	}
	if st.State != inSync.State {
		return Verdict{Bad, st.State, failed.Label, ""}
	}
	if n := len(st.Problems) + st.ProblemsMore; n > st.Refused {
		return incomplete.because(count(n, "path", "paths") + " cannot be synced")
	}
	if n := len(st.Held) + st.HeldMore; n > 0 {
		return differs.because(count(n, "local change is", "local changes are") + " not sent")
	}
	if n := len(st.Untaken) + st.UntakenMore; n > 0 {
		return differs.because(count(n, "change from peers is", "changes from peers are") + " not applied")
	}
	if v, ok := firstConnected(peers, func(v Verdict) bool { return v.Level != Good && v.State != excepted.State }); ok {
		return v
	}
	if troubled {
		return trouble
	}
	if away := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.Connected }); len(away) > 0 {
		v := partly(away, len(peers))
		if st.Store.Works() && v.Level == Idle {
			return withStore.because("everything is uploaded; " + v.Detail)
		}
		return v
	}
	if len(st.FailedHooks()) > 0 {
		return hookFailed.because("see: resonate hooks")
	}
	if st.Refused > 0 {
		return excepted.because(count(st.Refused, "path", "paths") + " cannot be stored here in full")
	}
	if v, ok := firstConnected(peers, func(v Verdict) bool { return v.Level != Good }); ok {
		return v
	}
	if onlyHere(st) && !st.Store.Works() {
		v := noFullCopy
		if st.NotStored > 0 {
			v.Label = "No full copy"
		}
		return v
	}
	if st.Temporary {
		return Verdict{Idle, inSync.State, "In sync, without a daemon", ""}
	}
	return inSync
}

// Passes reports whether a folder passes a health check: it is in sync with all its members, or will be without the
// user's help, and its locks and hooks work.
func Passes(st control.Status, now time.Time) bool {
	f := OfStatus(st)
	lags := func(p Peer) bool { return !p.Connected || p.Level.worse(Busy) }
	fine := !f.Level.worse(Busy) || f.Level == Idle && strings.HasPrefix(f.State, inSync.State)
	return fine && !slices.ContainsFunc(needed(st, f.Peers), lags) &&
		st.Blocked == "" && len(st.Held)+len(st.FailedHooks()) == 0 &&
		!slices.ContainsFunc(ofNetwork(st, f.Peers, now), func(p Problem) bool { return p.Kind == "locks" })
}

// needed returns the peers that a folder has to be in sync with. A guest sends nothing. So while one member supplies
// it, those that are away or lag behind do not count.
func needed(st control.Status, peers []Peer) []Peer {
	lags := func(p Peer) bool { return !p.Connected || p.Peer.Differs }
	if st.ReadOnly && slices.ContainsFunc(peers, func(p Peer) bool { return !lags(p) && !p.Peer.Witness }) {
		return slices.DeleteFunc(slices.Clone(peers), lags)
	}
	return peers
}

// SharingEnded reports whether this machine is a guest of a folder that all members have left.
func SharingEnded(st control.Status) bool {
	return st.ReadOnly && st.NoMembers && st.State != forgotten.State
}

// awaitsUpgrade returns the verdict on a folder some of whose peers are too old to sync with.
func awaitsUpgrade(peers []Peer) (_ Verdict, ok bool) {
	var names []string
	for _, p := range peers {
		if p.State == outdated.State && !slices.Contains(names, p.Machine) {
			names = append(names, p.Machine)
		}
	}
	slices.Sort(names)
	list := strings.Join(names, ", ")
	return Verdict{Bad, "upgrade " + list, "Upgrade " + list, "resonate is too old there to sync with this machine"}, len(names) > 0
}

// firstConnected returns the first verdict on a connected peer that matches, with the peer's name.
func firstConnected(peers []Peer, match func(Verdict) bool) (Verdict, bool) {
	for _, p := range peers {
		if p.Connected && match(p.Verdict) {
			return p.because(p.Machine + ": " + p.Detail), true
		}
	}
	return Verdict{}, false
}

// onlyHere reports whether each peer with a folder lacks some of the files that this node keeps.
func onlyHere(st control.Status) bool {
	peers := slices.DeleteFunc(slices.Clone(st.Peers), func(p control.Peer) bool { return p.Witness || p.State == "self" })
	return len(peers) > 0 && !slices.ContainsFunc(peers, func(p control.Peer) bool { return p.NotStored <= st.NotStored && !p.Partial })
}

// partly judges a folder that is in sync with the peers that are connected.
func partly(away []Peer, all int) Verdict {
	level, names := Idle, []string{}
	for _, p := range away {
		if names = append(names, p.Machine); p.Level.worse(level) {
			level = Warn
		}
	}
	share := fmt.Sprintf(" with %d of %d", all-len(away), all)
	return Verdict{level, inSync.State + share + " peers", inSync.Label + share, "not connected to " + strings.Join(slices.Compact(names), ", ")}
}
