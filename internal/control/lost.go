package control

import "errors"

// ErrContentLost means that waiting cannot help, because no member has the content of a file.
var ErrContentLost = errors.New("its content is lost: no member has it")

// A LostFile is a version whose content a node cannot get.
type LostFile struct {
	Path    string   `json:"path"`
	Size    int64    `json:"size"`
	State   string   `json:"state"`              // "lost", "unavailable" or "accepted"
	MayHave []string `json:"may_have,omitempty"` // the members that have not answered that they lack it

	NoEarlier bool `json:"no_earlier,omitempty"` // no earlier version is known, so giving it up deletes the file
}
