package reconcile

import (
	"bytes"
	"time"
)

// A FolderID names a shared folder.
type FolderID [16]byte

// gitPrefix is the number of zero bytes at the start of the ID of a folder in which .gitignore files count by default.
// The ID carries that property because each machine gets it with the folder, whether from a peer or from a store. The
// IDs of earlier releases are random throughout, so they are larger, and lose in JoinFolders.
const gitPrefix = 4

// WithGitDefault returns an ID in which .gitignore files count by default. It is made from a random one.
func (id FolderID) WithGitDefault() (marked FolderID) {
	copy(marked[gitPrefix:], id[:])
	return marked
}

// HasGitDefault reports whether an ID was made by WithGitDefault.
func (id FolderID) HasGitDefault() bool { return [gitPrefix]byte(id[:]) == [gitPrefix]byte{} }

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
