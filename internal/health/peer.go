package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"resonate/control"
)

// A Peer is the verdict on one peer of a folder.
type Peer struct {
	Verdict
	Folder    string       `json:"folder"`  // the path of the folder here
	Machine   string       `json:"machine"` // the name of the peer's machine
	Connected bool         `json:"connected"`
	Peer      control.Peer `json:"peer"`
}

var (
	offline = Verdict{Idle, "away", "Offline", ""}
	refused = Verdict{Bad, "refused", "Refused", ""}
	cutOff  = Verdict{Warn, "partly connected", "Partly connected", ""}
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
	host, _, _ := strings.Cut(p.Name, ":") // a name is HOST:FOLDER, unless the user has chosen another
	v := Peer{Folder: st.Folder.Path, Machine: cmp.Or(host, p.Name, p.Address, p.ID), Connected: p.State == "connected", Peer: p}
	switch {
	case st.Paused != nil:
		v.Verdict = paused.because("waiting until you resume")
	case p.Paused:
		v.Verdict = paused.because("the folder is paused on that machine")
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
	return "its absence keeps " + count(p.Tombstones, "deleted path", "deleted paths") + " in memory (tombstones); " + p.Remedy
}

// connected judges a connected peer. Its InSync means that no work is left, even if the files differ.
func connected(st control.Status, p control.Peer) Verdict {
	switch {
	case st.Blocked != "" && p.ToSend.Files+p.ToReceive.Files == 0:
		return Verdict{Bad, "sync is blocked here", blocked.Label, ""}
	case !p.InSync:
		return syncing
	case p.Witness:
		return inSync
	case len(st.Held) > 0:
		return differs.because("changes are held here")
	case st.UntakenMore > 0 || slices.ContainsFunc(st.Untaken, func(u control.Untaken) bool { return u.Peer == p.Name }):
		return differs.because("its changes are not applied here")
	case p.Differs:
		return differs.because("it does not apply the changes made here")
	case p.Held > 0:
		return differs.because(count(p.Held, "change is", "changes are") + " held there")
	case p.Refused > 0:
		return incomplete.because(count(p.Refused, "path", "paths") + " cannot be stored there in full")
	case len(st.Problems) > 0:
		return incomplete.because("some paths cannot be synced here")
	case p.NotStored > 0:
		return inSync.because("it leaves out " + count(p.NotStored, "file", "files"))
	}
	return inSync
}

// A Machine is the verdict on another machine, which is that on its worst folder.
type Machine struct {
	Name string `json:"name"`
	Verdict
	Shares []Peer `json:"shares"`
}

// machines groups the peers of all folders by machine.
func machines(folders []Folder) []Machine {
	var peers []Peer
	for _, f := range folders {
		peers = append(peers, f.Peers...)
	}
	all := []Machine{}
	for _, shares := range groups(peers, func(p Peer) string { return p.Machine }) {
		m := Machine{Name: shares[0].Machine, Verdict: inSync, Shares: shares}
		for _, p := range shares {
			if p.Level.worse(m.Level) {
				m.Verdict = p.Verdict
			}
		}
		// A machine that is on should be reachable for each of its folders.
		cut := countOf(shares, Peer.unreachable)
		if cut > 0 && slices.ContainsFunc(shares, func(p Peer) bool { return p.Connected }) && !m.Level.worse(Warn) {
			m.Verdict = cutOff.because(fmt.Sprintf("it is on, but not connected for %d of %d folders", cut, len(shares)))
		}
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b Machine) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return all
}

// unreachable reports whether a peer is not connected, although nobody has paused or refused it.
func (p Peer) unreachable() bool { return !p.Connected && p.Level == Idle && p.State != paused.State }
