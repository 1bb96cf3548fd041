package fusefs

// A Marker is a View that shows the files that other machines have locked as read-only.
type Marker interface {
	// MarkLocked replaces the list of what other machines have locked: single paths, and directories with all that is
	// below them. The directory "" is the folder.
	MarkLocked(paths, trees []string)
}

// A Renamer is a Folder whose locks follow renames.
type Renamer interface {
	// Renamed is called after a program has renamed something, and before it gets the answer.
	Renamed(from, to string)
}
