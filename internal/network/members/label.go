package members

import (
	"cmp"
	"strings"
)

// This file decides what users read for a node: its label. A node's own name, HOST:FOLDER, is what nodes send and
// store. Each machine derives the labels by itself, so nothing that nodes must agree on may depend on one.

// NameMachines gives the set the names by which the user knows the machines of nodes. It keeps the map.
func (s *Set) NameMachines(names map[ID]string) { s.machines.Store(&names) }

// Label returns Member.Label, or "" for a node that the set does not know.
func (s *Set) Label(id ID) string { return s.labelsOf(s.current.Load())[id] }

// HostOf returns the label for a node of which only the name is known.
func HostOf(name string) string {
	host, _, _ := strings.Cut(FitName(name), ":")
	return host
}

// labels are those of one view, with one map of machines.
type labels struct {
	view     *view
	machines *map[ID]string
	of       map[ID]string
}

func (s *Set) labelsOf(v *view) map[ID]string {
	machines := s.machines.Load()
	l := s.labels.Load()
	if l == nil || l.view != v || l.machines != machines {
		l = &labels{v, machines, v.labels(*cmp.Or(machines, new(map[ID]string)))}
		s.labels.Store(l)
	}
	return l.of
}

// describe is view.member with the label.
func (s *Set) describe(v *view, id ID) Member {
	m := v.member(id)
	m.Label = cmp.Or(s.labelsOf(v)[id], id.String()[:shortID]) // a node that is gone has no name
	return m
}

// labels names each node after its machine. Where that fits several current nodes, it adds the folder, or else the ID.
func (v *view) labels(machines map[ID]string) map[ID]string {
	type machineFolder struct{ machine, folder string }
	all := v.guestList()
	for id := range v.known {
		all = append(all, v.member(id))
	}
	places, nodesOn, nodesAt := map[ID]machineFolder{}, map[string]int{}, map[machineFolder]int{}
	for _, m := range all {
		if _, listed := places[m.ID]; listed { // this node, as a guest
			continue
		}
		_, folder, _ := strings.Cut(m.Name, ":")
		p := machineFolder{v.machineOf(m, machines[m.ID]), folder}
		if places[m.ID] = p; !m.Forgotten {
			nodesOn[p.machine]++
			nodesAt[p]++
		}
	}
	of := make(map[ID]string, len(places))
	for _, m := range all {
		p, short := places[m.ID], m.ID.String()[:shortID]
		switch {
		case p.machine == "":
			of[m.ID] = short
		case v.names[m.ID] != nil || m.Store: // somebody has chosen its name
			of[m.ID] = p.machine
		case nodesAt[p] > 1 && !m.Forgotten:
			of[m.ID] = p.machine + " (" + short + ")"
		case nodesOn[p.machine] > nodesAt[p]:
			of[m.ID] = p.machine + " (" + cmp.Or(p.folder, short) + ")"
		default:
			of[m.ID] = p.machine
		}
	}
	return of
}

// shortID is how many characters of an ID are shown.
const shortID = 7

// machineOf returns the name of a node's machine. known is the user's name for that, if there is one.
func (v *view) machineOf(m Member, known string) string {
	if v.names[m.ID] != nil || m.Store || m.Portable && known == "" { // stores and disks are on no machine
		return m.Name
	}
	if s := cmp.Or(v.profiles[m.ID], v.guests[m.ID].grant); s != nil {
		known = cmp.Or(known, FitName(s.claim.name))
	}
	return cmp.Or(known, HostOf(m.Name))
}
