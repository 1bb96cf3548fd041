package reconcile

import "resonate/merkle"

// MarkReplaced returns the new version e of a file with its field Replaced. agreed is the version before, and other says
// that e is of another file than that. An earlier replacement is passed on until every member has seen it.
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

// EditsInPlace reports whether the version e is the same file as agreed, with another content.
func EditsInPlace(agreed, e *merkle.Entry) bool {
	last := e.Version.Replaced
	return agreed.Live() && agreed.Kind == merkle.File && e.Kind == merkle.File && agreed.Version.Vector.Of(last.Node) >= last.Stamp
}
