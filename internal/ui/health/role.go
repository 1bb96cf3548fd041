package health

import "resonate/internal/control"

// A Role has the words for this machine's part in a folder.
type Role struct {
	Label   string `json:"label,omitempty"` // "" for a member that sends and receives
	Sharing string `json:"sharing"`         // precedes the names of the other machines
	// Limit is a sentence that says why changes made here reach no other machine, or "".
	Limit string `json:"limit,omitempty"`
}

func roleOf(st control.Status) Role {
	switch {
	case st.IsDetached():
		return Role{"", "no longer shared with", "The folder is no longer shared with this machine."}
	case st.ReadOnly:
		return Role{"read-only: this machine is a guest", "shared by", "The folder is shared with you read-only."}
	case st.Mode == "receive":
		return Role{"receive only", "shared with", "This machine is receive-only."}
	case st.Mode == "send":
		return Role{"send only", "shared with", ""}
	}
	return Role{Sharing: "shared with"}
}
