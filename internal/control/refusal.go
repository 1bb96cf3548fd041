package control

import "strings"

// ReportsRemoval reports whether the peer refuses this node because that was removed from the folder. A node that was
// away at its removal learns of it only so.
func (p Peer) ReportsRemoval() bool {
	return strings.Contains(p.Error, "reports that this node was forgotten")
}

// IsDetached reports whether no machine will sync with this node any more: it was removed from the folder, or it is a
// guest, and all members have left.
func (s Status) IsDetached() bool { return s.State == "forgotten" || s.ReadOnly && s.NoMembers }
