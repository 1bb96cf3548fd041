package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
)

// A Machine is the verdict on another machine, which is that on its worst folder. While it is connected, a folder in
// which it is absent or no longer shared does not count.
type Machine struct {
	Name  string `json:"name"`
	ID    string `json:"id"`              // "" if it was never reached
	Guest bool   `json:"guest,omitempty"` // in each of its Shares
	Verdict
	Shares []Peer `json:"shares"`
}

// Title returns the machine's name, with a mark if it is a guest.
func (m Machine) Title() string {
	if m.Guest {
		return m.Name + " (guest)"
	}
	return m.Name
}

// machineOf returns the name of a peer's machine.
func machineOf(st control.Status, p control.Peer) string {
	if st.Machine == "" { // the status names no machines, but a node's name is usually HOST:FOLDER
		p.Machine, _, _ = strings.Cut(p.Name, ":")
	}
	return cmp.Or(p.Machine, p.Called(), p.Address, p.ID)
}

// machines groups the peers of all folders by machine.
func machines(folders []Folder) []Machine {
	var peers []Peer
	for _, f := range folders {
		peers = append(append(peers, f.Peers...), f.Guests...)
	}
	all := []Machine{}
	for _, shares := range groups(peers, func(p Peer) [2]string { return [2]string{p.Peer.MachineID, p.Machine} }) {
		m := Machine{Name: shares[0].Machine, ID: shares[0].Peer.MachineID, Verdict: inSync, Shares: shares}
		m.Guest = !slices.ContainsFunc(shares, func(p Peer) bool { return !p.Guest })
		on := slices.ContainsFunc(shares, func(p Peer) bool { return p.Connected })
		for _, p := range shares {
			if isOld := p.State == unshared.State || p.State == offline.State; p.Level.worse(m.Level) && !(on && isOld) {
				m.Verdict = p.Verdict
			}
		}
		// A machine that is on should be reachable for each of its folders.
		cut := countOf(shares, Peer.unreachable)
		if cut > 0 && on && !m.Level.worse(Warn) {
			m.Verdict = cutOff.because(fmt.Sprintf("it is on, but not connected for %d of %d folders", cut, len(shares)))
		}
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b Machine) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return all
}

// unreachable reports whether a peer is not connected, although nobody has paused or refused it.
func (p Peer) unreachable() bool {
	return !p.Connected && !p.Guest && p.Level == Idle && p.State != paused.State
}

// namesShown is how many folders a title names.
const namesShown = 10

// OfStillShared returns the problem that a machine was forgotten in one folder, but has others or is refused there.
func OfStillShared(s control.StillShared) Problem {
	var names []string
	for _, path := range s.Folders[:min(len(s.Folders), namesShown)] {
		names = append(names, path[strings.LastIndexByte(path, '/')+1:])
	}
	verb, cause, keep := " still has ", "it was forgotten in another folder", "if it should keep them"
	if s.Suspended {
		verb, cause, keep = " is refused in ", s.RemovedBy+" has removed it", "to sync with it again"
	}
	title := s.Machine + verb + strings.Join(names, ", ")
	if more := len(s.Folders) - len(names); more > 0 {
		title += " and " + count(more, "more folder", "more folders")
	}
	return Problem{
		Kind: "machine", Level: Warn, Title: title, Cause: cause, Folders: s.Folders, MachineID: s.MachineID,
		Remedy: "to remove it from all folders: resonate machines remove " + s.Operand + "; " + keep + ": resonate machines keep " + s.Operand,
	}
}
