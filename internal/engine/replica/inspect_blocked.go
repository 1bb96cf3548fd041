package replica

import (
	"errors"
	"fmt"
	"path/filepath"

	"resonate/internal/folder"
)

// This file finds the problems that block the sync.
//
// Equal trees do not prove that two folders are equal. An unreadable file is in no tree, a broken ignore file leaves
// out the wrong files, and a peer's version may be impossible to apply. While such a problem exists, status does not
// say "in sync", and wait does not return. Things that are never synced, such as sockets and mount points, block
// nothing.

// errRulesUnread is the error of a peer's version that has to wait for a rule file.
var errRulesUnread = errors.New("its ignore rules cannot be read")

// lostAndFound is the directory that fsck keeps at the root of a file system. Only root can read it, and it holds no
// user's files, so it does not block the sync.
const lostAndFound = "lost+found"

// blockedAt returns the first problem that blocks the sync at or below at, or nil.
func (ip *inspector) blockedAt(at string) error {
	return ip.firstBlocked(func(path string) bool { return ip.blocksSync(path, at) })
}

// blockedOutbound returns the first problem that may keep a change of this folder out of the tree, or nil.
func (ip *inspector) blockedOutbound() error {
	return ip.firstBlocked(func(path string) bool {
		onlyInbound := (ip.at(path).is(inbound) || ip.isWaiting(path)) && !ip.unreadable(path) && !ip.at(path).is(badRules)
		return !onlyInbound && ip.blocksSync(path, "")
	})
}

func (ip *inspector) firstBlocked(counts func(path string) bool) error {
	var first string
	for path := range ip.paths.with(troubled) {
		if (first == "" || ip.precedes(path, first)) && counts(path) {
			first = path
		}
	}
	if first == "" {
		return nil
	}
	if ip.backlog.lacksRoom(first) {
		return ip.backlog.diskFull(first)
	}
	p := ip.problems.First(first)
	remedy := p.Remedy
	if ip.problems.FirstOwner(first) == readOwner {
		remedy += ", or ignore it"
	}
	return fmt.Errorf("%s: %s (%s)", first, p.Cause, remedy)
}

// precedes reports whether the problem at path a is shown before that at b. Rule files and a full disk come first,
// because they cause other problems. A metered connection comes last, because it is no failure. Otherwise the paths
// decide.
func (ip *inspector) precedes(a, b string) bool {
	if ruleA, ruleB := ip.at(a).is(badRules), ip.at(b).is(badRules); ruleA != ruleB {
		return ruleA
	}
	if fullA, fullB := ip.backlog.lacksRoom(a), ip.backlog.lacksRoom(b); fullA != fullB {
		return fullA
	}
	if meteredA, meteredB := ip.backlog.isMetered(a), ip.backlog.isMetered(b); meteredA != meteredB {
		return meteredB
	}
	return a < b
}

// blocksSync reports whether the problem of path blocks the sync at or below at.
func (ip *inspector) blocksSync(path, at string) bool {
	overlaps := func(scope string) bool { return folder.Below(at)(scope) || folder.Below(scope)(at) }
	switch p := ip.at(path); {
	case filepath.IsAbs(path): // the file with this machine's own ignore patterns
		return true
	case p.is(badRules):
		return overlaps(dirOf(path))
	case ip.scanner.hasClash(path):
		return overlaps(dirOf(path))
	case p.is(inbound), ip.isWaiting(path):
		return overlaps(path) && !ip.wasOnlyRead(path)
	case !ip.unreadable(path) && !ip.inUse(path) || !overlaps(path):
		return false
	case path == lostAndFound:
		return false
	case path == at && !ip.tree.Get(path).Live(): // the wait command reports at once that this path is not synced
		return false
	}
	// An unreadable path has no record. So its problem can outlast a move of its directory, or a new rule above it.
	_, err := ip.root.Lstat(path)
	return !folder.Absent(err) && !ip.rules.Ignored(path, false)
}
