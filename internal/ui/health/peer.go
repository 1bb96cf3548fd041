package health

import (
	"slices"

	"resonate/internal/control"
	"resonate/pkg/text/humanize"
)

// A Peer is the verdict on one peer of a folder.
type Peer struct {
	Verdict
	Folder    string       `json:"folder"`  // the path of the folder here
	Machine   string       `json:"machine"` // the name of the peer's machine
	Connected bool         `json:"connected"`
	Guest     bool         `json:"guest,omitempty"`
	Peer      control.Peer `json:"peer"`
}

var (
	offline  = Verdict{Idle, "away", "Offline", ""}
	refused  = Verdict{Bad, "refused", "Refused", ""}
	outdated = Verdict{Bad, "needs an upgrade", "Needs an upgrade", ""}
	unshared = Verdict{Warn, "no longer shared", "No longer shared", ""}
	cutOff   = Verdict{Warn, "partly connected", "Partly connected", ""}
)

// Transferring reports whether the peer's counts of files to send and receive describe its state.
func (p Peer) Transferring() bool { return p.State == syncing.State }

// peersOf judges the peers in a status, except addresses of the node itself.
func peersOf(st control.Status) []Peer {
	peers := []Peer{}
	for _, p := range st.Peers {
		if p.State != "self" {
			peers = append(peers, OfPeer(st, p))
		}
	}
	return peers
}

// OfPeer returns the verdict on a peer in a status.
func OfPeer(st control.Status, p control.Peer) Peer {
	v := Peer{Folder: st.Folder.Path, Machine: machineOf(st, p), Connected: p.State == "connected", Peer: p}
	switch {
	case st.Paused != nil:
		v.Verdict = paused.because("waiting until you resume")
	case st.State == forgotten.State:
		v.Verdict = unshared.because("this machine was removed from the folder; to join again, run there: resonate invite")
	case p.Paused:
		v.Verdict = paused.because("the folder is paused on that machine")
	case p.Outdated:
		v.Verdict = outdated.because(p.Error)
	case p.State == "refused":
		v.Verdict = refused.because(p.Error)
	case p.State == "connecting":
		v.Verdict = Verdict{Idle, p.State, "Connecting", Absence(p)}
	case !v.Connected:
		v.Verdict = offline.because(Absence(p))
	default:
		v.Verdict = connected(st, p)
	}
	return v
}

// Absence says what the long absence of a peer costs, and the remedy. It returns "" if that is not worth telling.
func Absence(p control.Peer) string {
	if p.Remedy == "" {
		return ""
	}
	kept := count(p.Tombstones, "deleted path", "deleted paths")
	if p.Renames > 0 {
		kept += " and " + count(p.Renames, "rename", "renames")
	}
	return "its absence keeps " + kept + ", which take about " + humanize.Bytes(p.KeptBytes) + " of memory and as much in the index; " + p.Remedy
}

// connected judges a connected peer. Its InSync means that no work is left, even if the files differ.
func connected(st control.Status, p control.Peer) Verdict {
	switch {
	case control.IsMetered(st.Blocked) && p.ToSend.Files == 0:
		return metered
	case st.Blocked != "" && p.ToSend.Files+p.ToReceive.Files == 0:
		return Verdict{Bad, "sync is blocked here", blocked.Label, ""}
	case p.Scanning:
		return checking.because("it is scanning its folder")
	case p.Checking:
		return checking.because("it has not answered yet")
	case p.InUse > 0:
		return waiting.because(count(p.InUse, "file is", "files are") + " in use there")
	case control.IsMetered(p.Blocked):
		return metered.because("large downloads wait there, because its connection is metered")
	case p.Blocked != "":
		return blocked.because("sync is blocked there: " + p.Blocked)
	case !p.InSync:
		return syncing
	case p.Witness:
		return inSync
	case len(st.Held) > 0:
		return differs.because("changes are held here")
	case st.UntakenMore > 0 || slices.ContainsFunc(st.Untaken, func(u control.UnappliedChange) bool { return u.Peer == p.Called() }):
		return differs.because("its changes are not applied here")
	case p.Differs:
		return differs.because("it does not apply the changes made here")
	case p.Held > 0:
		return differs.because(count(p.Held, "change is", "changes are") + " held there")
	case len(st.Problems)+st.ProblemsMore > st.Refused:
		return incomplete.because("some paths cannot be synced here")
	case p.Refused > 0:
		return excepted.because(count(p.Refused, "path", "paths") + " cannot be stored there in full")
	case st.Refused > 0:
		return excepted.because("some paths cannot be stored here in full")
	case p.NotStored > 0:
		return inSync.because("it leaves out " + count(p.NotStored, "file", "files"))
	}
	return inSync
}

// OfGuest returns the verdict on a guest in a status. It has no part in that on the folder.
func OfGuest(st control.Status, p control.Peer) Peer {
	v := Peer{Verdict: offline, Guest: true, Folder: st.Folder.Path, Machine: machineOf(st, p), Connected: p.State == "connected", Peer: p}
	if p.InSync {
		v.Verdict = inSync
	} else if v.Connected {
		v.Verdict = syncing
	}
	return v
}
