package replica

import (
	"slices"

	"resonate/internal/folder"
	"resonate/internal/network/members"
)

// A guest may read the folder but not change it, so it runs as a receive-only node whatever its Options say. This file
// has what Open needs for that. The members enforce the restriction: see guests.go in package session.

// isGuest reports whether the stored set of members makes a folder's node a guest.
func isGuest(f *folder.Folder) bool {
	set, err := (&members.File{Path: folder.MembersPath(f.State)}).Load(f.Identity.Private())
	return err == nil && set.IsGuest(set.Key().ID()) // Open reports the error
}

// disown removes from a guest's tree the versions that only the guest has made, such as those from before it joined.
// The scan then finds their files as new, and holds them. If they stayed in the tree, their absence on the members
// would count as a deletion.
func disown(r *Replica) {
	var own []string
	for path, e := range r.tree.All("") {
		if v := e.Version.Vector; len(v) == 1 && v[0].Node == r.self {
			own = append(own, path)
		}
	}
	for _, path := range slices.Backward(own) { // a directory after its contents
		r.links.Synced.Remove(path, r.tree.Get(path))
		r.catalog.PutEntry(path, nil)
		r.catalog.SetRecord(path, nil)
		r.catalog.MarkDirty(path)
	}
}
