package reconcile

import (
	"bytes"
	"time"
)

// A FolderID names a shared folder.
type FolderID [16]byte

// A Folder is the identity of a node's folder, as sent to peers.
type Folder struct {
	ID     FolderID
	Shared bool      // the ID is final: the folder was shared under it
	Since  time.Time // when it was first shared
}

// joinWindow is how long after they were first shared two folders may still be joined, under the smaller ID. So several
// pairs that start at once, and find each other a moment later, become one folder.
const joinWindow = 2 * time.Minute

// JoinFolders returns the ID under which two folders become one. Both sides get the same result. Of two unshared
// folders the smaller ID wins, and a shared one wins over an unshared one. Two shared folders are refused (ok is
// false), unless both were shared only just now.
func JoinFolders(a, b Folder, now time.Time) (id FolderID, ok bool) {
	smaller := a.ID
	if bytes.Compare(b.ID[:], a.ID[:]) < 0 {
		smaller = b.ID
	}
	switch {
	case a.ID == b.ID, a.Shared && !b.Shared:
		return a.ID, true
	case b.Shared && !a.Shared:
		return b.ID, true
	case !a.Shared:
		return smaller, true
	}
	return smaller, now.Sub(a.Since) < joinWindow && now.Sub(b.Since) < joinWindow
}
