package appfiles

// A Rank is the place of a change among those of its unit. If they are made in this order, a repository is usable after
// each of them.
type Rank uint8

// The ranks.
const (
	Unordered     Rank = iota // it waits for nothing, and nothing waits for it
	WriteData                 // a new object, or a version of a database
	WritePointer              // also of a journal
	DeletePointer             // a loose ref may have moved to packed-refs, and a journal into its database
	DeleteData                // nothing names it any more, or a pack has it
)

// Rank returns the rank of a change that writes or deletes a file with the role r.
func (r Role) Rank(deletes bool) Rank {
	switch {
	case r == Other:
		return Unordered
	case r == Data && deletes:
		return DeleteData
	case r == Data:
		return WriteData
	case deletes:
		return DeletePointer
	}
	return WritePointer
}

// Follows reports whether a change of this rank may have to wait for others.
func (r Rank) Follows() bool { return r > WriteData }

// MayFollow reports whether path has the name of a pointer or a journal. No shortcut may take it past its data.
func MayFollow(path string) bool {
	_, role := Of(path, ByName)
	return role.Rank(false).Follows()
}
