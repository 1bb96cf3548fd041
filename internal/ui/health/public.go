package health

import (
	"fmt"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/network/portmap"
	"resonate/internal/network/sshlogin"
)

// PublicAddress returns a machine's public address, or why it has none, or "" if the user has asked for none.
func PublicAddress(p control.Public) string {
	addresses := strings.Join(p.Addresses, " or ")
	switch {
	case p.Error == "":
		return addresses
	case addresses == "":
		return "none: " + p.Error
	}
	return addresses + " may not work: " + p.Error
}

// WayOut says how a folder that reaches nobody could sync across the internet. It returns "" if a way is set up that
// does not depend on the peers' addresses.
func WayOut(st control.Status) string {
	if st.State != "no peer connected" || st.Relay != nil || st.Store != nil || len(st.Public.Addresses) > 0 {
		return ""
	}
	var names []string
	for _, p := range peersOf(st) {
		switch {
		case p.Level != Idle || p.Peer.Paused || p.Peer.Witness:
		case p.Machine == st.Machine || sshlogin.IsAddress(p.Peer.Address):
		case p.Peer.Public != "":
			return fmt.Sprintf("%s does not answer at %s; if resonate status there shows another public address, "+
				"run here: resonate machines address %[1]s HOST:PORT; a dynamic DNS name avoids that",
				p.Machine, p.Peer.Public)
		case p.Peer.OnlyLocal && !slices.Contains(names, p.Machine):
			names = append(names, p.Machine)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	where := strings.Join(names[:min(len(names), awayShown)], " or ")
	name := "NAME"
	if len(names) == 1 {
		name = where
	}
	return "if this machine is away from home, run on " + where + ": " + portmap.Command +
		"; then run here, with the address that it prints: resonate machines address " + name + " ADDRESS"
}
