package replication

import (
	"maps"
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// This file lists the versions whose content a node cannot get, and those of them that its user has given up with
// "resonate lost accept". The list is stored, because a folder that is synced by passes has no peers while the user
// decides.

// A LostState says what is known of a version's content. The words are part of the file's format.
type LostState string

// The states.
const (
	Unavailable LostState = "unavailable" // no connected peer supplies it
	Lost        LostState = "lost"        // every member has answered that it does not have it
	Accepted    LostState = "accepted"    // the user has given it up
	resolved    LostState = "resolved"    // the path has left the list
)

// A LostVersion is a version whose content this node cannot get from any peer.
type LostVersion struct {
	Path  string
	Size  int64
	State LostState
	hash  string // the hash of its entry
}

// A LostList is the stored list of the versions whose contents this node cannot get. It belongs to the replica's loop.
type LostList struct {
	state    string
	versions map[string]LostVersion
}

// LoadLost reads, from a state directory, the list of the versions whose contents this node cannot get.
func LoadLost(state string) (*LostList, error) {
	l := &LostList{state: state, versions: make(map[string]LostVersion)}
	var v LostVersion
	return l, statefile.Lost.Scan(state, func() { l.put(v) }, &v.Path, &v.hash, &v.Size, &v.State)
}

func (l *LostList) put(v LostVersion) {
	if l.versions[v.Path] = v; v.State == resolved {
		delete(l.versions, v.Path)
	}
}

// change updates the item of v.Path in memory, and then in the list's file. It does not sync the file to disk: what a
// crash undoes is reported again.
func (l *LostList) change(v LostVersion) error {
	if l.put(v); len(l.versions) == 0 {
		return statefile.Lost.Remove(l.state)
	}
	return statefile.Lost.Append(l.state, statefile.Lost.AppendLine(nil, v.Path, v.hash, v.Size, v.State))
}

func hashOf(e *merkle.Entry) string {
	hash := e.Hash()
	return string(hash[:])
}

// StateOf returns the state of the version e of a path, or "" if it is not listed.
func (l *LostList) StateOf(path string, e *merkle.Entry) LostState {
	if v, ok := l.versions[path]; ok && e != nil && v.hash == hashOf(e) {
		return v.State
	}
	return ""
}

// IsLost reports whether the version e of a path is lost, or counts as lost because the user has given it up.
func (l *LostList) IsLost(path string, e *merkle.Entry) bool {
	s := l.StateOf(path, e)
	return s == Lost || s == Accepted
}

// At returns the listed version of a path.
func (l *LostList) At(path string) (v LostVersion, ok bool) {
	v, ok = l.versions[path]
	return v, ok
}

// Note records that the content of the version e of a path is unavailable or lost, as s says. A version that the user
// has given up keeps that state.
func (l *LostList) Note(path string, e *merkle.Entry, s LostState) {
	if old := l.StateOf(path, e); old != s && old != Accepted {
		_ = l.change(LostVersion{Path: path, Size: e.Size, State: s, hash: hashOf(e)}) // the next run finds it again
	}
}

// Accept notes that the user gives up a listed version.
func (l *LostList) Accept(v LostVersion) error {
	v.State = Accepted
	return l.change(v)
}

// Resolve takes a path off the list.
func (l *LostList) Resolve(path string) {
	if v, ok := l.versions[path]; ok {
		v.State = resolved
		_ = l.change(v) // if this fails, the next run resolves it
	}
}

// All returns the list, sorted by path.
func (l *LostList) All() (list []LostVersion) {
	for _, path := range slices.Sorted(maps.Keys(l.versions)) {
		list = append(list, l.versions[path])
	}
	return list
}
