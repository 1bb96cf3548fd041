package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"resonate/folder"
)

// Equal trees do not prove equal folders. What cannot be read is in no tree, a rule file that cannot be used leaves out
// the wrong files, and a peer's version may be unable to come in. Such a problem blocks the sync: status does not say
// "in sync", and wait does not return. What is left out by design, such as a socket or a mount, blocks nothing.

// errRulesUnread is the error of a peer's version that has to wait for a rule file.
var errRulesUnread = errors.New("its ignore rules cannot be read")

// lostAndFound is at the root of a file system. Only root can read it, and no user owns it.
const lostAndFound = "lost+found"

// blockedAt returns the first problem that blocks the sync at or below at, or nil.
func (r *Replica) blockedAt(at string) error {
	return r.firstBlocked(func(path string) bool { return r.blocksSync(path, at) })
}

// blockedOutbound returns the first problem that may keep a change of this folder out of the tree, or nil.
func (r *Replica) blockedOutbound() error {
	return r.firstBlocked(func(path string) bool {
		onlyInbound := (r.at(path).is(inbound) || r.isWaiting(path)) && !r.unreadable(path) && !r.at(path).is(badRules)
		return !onlyInbound && r.blocksSync(path, "")
	})
}

func (r *Replica) firstBlocked(counts func(path string) bool) error {
	var first string
	for path := range r.paths.with(troubled) {
		if (first == "" || r.precedes(path, first)) && counts(path) {
			first = path
		}
	}
	if first == "" {
		return nil
	}
	if r.lacksRoom(first) {
		return r.diskFull(first)
	}
	p := r.problems.First(first)
	remedy := p.Remedy
	if r.problems.FirstOwner(first) == readOwner {
		remedy += ", or ignore it"
	}
	return fmt.Errorf("%s: %s (%s)", first, p.Cause, remedy)
}

// precedes orders problems by path. Rule files and a full disk come first, because they cause other problems.
func (r *Replica) precedes(a, b string) bool {
	if ruleA, ruleB := r.at(a).is(badRules), r.at(b).is(badRules); ruleA != ruleB {
		return ruleA
	}
	if fullA, fullB := r.lacksRoom(a), r.lacksRoom(b); fullA != fullB {
		return fullA
	}
	return a < b
}

// blocksSync reports whether the problem of path blocks the sync at or below at.
func (r *Replica) blocksSync(path, at string) bool {
	overlaps := func(scope string) bool { return folder.Below(at)(scope) || folder.Below(scope)(at) }
	switch p := r.at(path); {
	case filepath.IsAbs(path): // this machine's own patterns
		return true
	case p.is(badRules):
		return overlaps(dirOf(path))
	case r.hasClash(path):
		return overlaps(dirOf(path))
	case p.is(inbound), r.isWaiting(path):
		return overlaps(path)
	case !r.unreadable(path) && !r.inUse(path) || !overlaps(path):
		return false
	case path == lostAndFound:
		return false
	case path == at && !r.tree.Get(path).Live(): // the wait command reports at once that this path is not synced
		return false
	}
	// An unreadable path has no record. So its problem can outlast a move of its directory, or a new rule above it.
	_, err := r.root.Lstat(path)
	return !folder.Absent(err) && !r.rules.Ignored(path, false)
}
