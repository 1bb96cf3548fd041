package reconcile

import "resonate/merkle"

// MarkReplaced returns the new version e of a file with Version.Replaced set. agreed is the previous version, and other
// says that e is a different file, not an edit of it. An earlier replacement is passed on until every member has seen
// it.
func MarkReplaced(e, agreed *merkle.Entry, other bool, horizon merkle.Vector) *merkle.Entry {
	if e == nil || e.Kind != merkle.File || agreed == nil {
		return e
	}
	v := e.Version
	switch last := agreed.Version.Replaced; {
	case other || agreed.Kind != merkle.File:
		v.Replaced = merkle.Component{Node: v.Author, Stamp: v.Stamp}
	case horizon.Of(last.Node) < last.Stamp:
		v.Replaced = last
	default:
		return e
	}
	return e.WithVersion(v)
}

// EditsInPlace reports whether the version e is the same file as agreed, with different content.
func EditsInPlace(agreed, e *merkle.Entry) bool {
	last := e.Version.Replaced
	return agreed.Live() && agreed.Kind == merkle.File && e.Kind == merkle.File && agreed.Version.Vector.Of(last.Node) >= last.Stamp
}
