package health

import (
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/text/humanize"
)

// This file says what is only on this machine, and who is away.

// unsent counts the changes that wait for another machine.
type unsent struct {
	changes int
	atMost  bool // a peer may have some, and acknowledges them together with others
}

// hasOthers reports whether a folder has a store, or a peer that takes files.
func hasOthers(st control.Status) bool {
	return st.Store != nil || slices.ContainsFunc(st.Peers, func(p control.Peer) bool { return p.State != "self" && !p.Witness })
}

// unsentOf returns none for a folder that is not shared.
func unsentOf(st control.Status) unsent {
	if !hasOthers(st) {
		return unsent{}
	}
	receives := func(p control.Peer) bool { return p.State == "connected" && p.ToSend.Files > 0 }
	return unsent{st.OnlyHere, st.OnlyHere > 1 && slices.ContainsFunc(st.Peers, receives)}
}

func (u unsent) plus(v unsent) unsent { return unsent{u.changes + v.changes, u.atMost || v.atMost} }

func (u unsent) String() string {
	text := count(u.changes, "change is", "changes are") + " only on this machine"
	switch {
	case u.changes == 0:
		return ""
	case u.atMost:
		return "up to " + text
	}
	return text
}

// OnlyHere says how many changes have not left this machine, or returns "".
func OnlyHere(st control.Status) string { return unsentOf(st).String() }

// LeftByStop is OnlyHere for a folder that is stopped now. It also says if the count is incomplete.
func LeftByStop(st control.Status) string {
	text := OnlyHere(st)
	switch {
	case st.State != "scanning" || !hasOthers(st):
		return text
	case text == "":
		return "the scan had not finished, so some changes may be only on this machine"
	}
	return text + ", and the scan had not finished"
}

// LastSeen says when a machine was last connected for any folder. It returns "" if it is now, if it needs an
// upgrade, or if that is unknown.
func (m Machine) LastSeen(now time.Time) string {
	var last time.Time
	for _, p := range m.Shares {
		if p.Connected || p.Peer.Outdated {
			return ""
		}
		if p.Peer.ID != "" && p.Peer.Since.After(last) { // an address that has never answered was not seen
			last = p.Peer.Since
		}
	}
	if last.IsZero() {
		return ""
	}
	return "last seen " + humanize.Ago(now.Sub(last))
}

// awayShown is how many absent machines are named.
const awayShown = 3

// whereabouts returns a text such as "3 changes are only on this machine; desktop was last seen 2 days ago", or "".
func whereabouts(u unsent, all []Machine, now time.Time) string {
	var parts, addresses []string
	for _, m := range all {
		switch seen := m.LastSeen(now); {
		case seen != "":
			parts = append(parts, m.Title()+" was "+seen)
		case slices.ContainsFunc(m.Shares, func(p Peer) bool { return p.Connected || p.Peer.Outdated }):
		case m.Shares[0].Peer.ID == "":
			addresses = append(addresses, m.Name+" is not connected")
		default:
			parts = append(parts, m.Title()+" is not connected")
		}
	}
	if len(parts) == 0 { // otherwise they are probably those of the absent machines
		parts = addresses
	}
	if more := len(parts) - awayShown; more > 0 {
		parts = append(parts[:awayShown], count(more, "more machine is", "more machines are")+" away")
	}
	if u.changes > 0 {
		parts = slices.Insert(parts, 0, u.String())
	}
	return strings.Join(parts, "; ")
}

// DiskFull says how much room is missing, or returns "".
func DiskFull(st control.Status) string {
	if st.NoRoom.Files == 0 {
		return ""
	}
	return "the disk is full: " + missingRoom(st)
}

func missingRoom(st control.Status) string {
	return diskspace.Shortage{Bytes: st.NoRoom.Bytes, Inodes: st.NoRoomInodes}.For(count(st.NoRoom.Files, "file", "files"))
}
