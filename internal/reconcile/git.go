package reconcile

import (
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// The files of a git repository depend on each other. These rules leave Merge as it is: they only choose which versions
// a node makes, so nodes of all releases converge.

// Refreshed returns the new version e of a git index that stages the same as synced, and differs only in the inodes and
// times that it caches. Like a change of metadata, it names the content of synced as its own, and it has no token. So
// Merge lets any real change win against it, without a conflict copy.
func Refreshed(e, synced *merkle.Entry) *merkle.Entry {
	v := e.Version
	v.Content, v.Token = synced.Version.Origin(), merkle.Token{}
	return e.WithVersion(v)
}

// GitFile is gitrepo.Locate, but takes a conflict copy for its original.
func GitFile(path string) (gitrepo.File, bool) {
	f, ok := gitrepo.Locate(path)
	if !ok {
		return f, false
	}
	if c, isCopy := ParseCopy(path); isCopy {
		return gitrepo.Locate(c.Path)
	}
	return f, true
}

// A Sender is the peer that has announced a version, as far as it matters for the other files of a git repository.
type Sender struct {
	Author merkle.NodeID // of the version
	Peer   merkle.NodeID
	Seen   merkle.Vector // by the peer

	// Earlier covers the changes that this node had before its session with the peer. Their authors may have lost them
	// since, with a restored backup.
	Earlier merkle.Vector
}

// Missed reports whether the announced version may have been made without the content of e, which is at another path.
// If the peer had both, it has dealt with that already.
func (s Sender) Missed(e *merkle.Entry) bool {
	if !e.Live() || e.IsDir() {
		return false
	}
	origin := e.Version.Origin()
	justMade := (origin.Node == s.Author || origin.Node == s.Peer) && origin.Stamp > s.Earlier.Of(origin.Node)
	return !justMade && s.Seen.Of(origin.Node) < origin.Stamp
}

// IsGitData reports whether commits in a git repository may need the file at path. A conflict copy is not needed.
func IsGitData(path string) bool {
	f, _ := gitrepo.Locate(path)
	if !f.Essential() {
		return false
	}
	_, isCopy := ParseCopy(path)
	return !isCopy
}

// DeletesGitData reports whether theirs deletes such a file. Only then does Next need LocalState.GitNeeds.
func DeletesGitData(path string, mine, theirs *merkle.Entry) bool {
	return mine.Live() && !mine.IsDir() && !theirs.Live() && IsGitData(path) && theirs.Version.Vector.Covers(mine.Version.Vector)
}

// policy returns the policy for the path. Neither a merge by lines nor the time can decide between git's own files.
func (f *Facts) policy() Policy {
	role := gitrepo.RoleOf(f.Path)
	if IsDesktopFile(f.Path) && f.Node.Policy == KeepMerged {
		return KeepCopy // which makes none: see Plan
	}
	if role == gitrepo.Other || role.Mergeable() && f.Node.Policy == KeepMerged {
		return f.Node.Policy
	}
	return KeepCopy
}

// gitNeedsNoCopy reports whether two conflicting versions of a path are as good as each other to git.
func gitNeedsNoCopy(path string, a, b *merkle.Entry) bool {
	role := gitrepo.RoleOf(path)
	refreshes := role == gitrepo.Index && a.Version.Origin() == b.Version.Origin()
	return a.Kind == merkle.File && b.Kind == merkle.File && (refreshes || role.Replaceable())
}

// IndexYields reports whether a git index has to give its name to its conflict copy other, because committer has made
// the commit that HEAD names. That is so if the index is another node's, and the copy has seen the last index of
// committer. The vector of the index cannot tell what that has seen, since it includes the copy's.
func IndexYields(index, other *merkle.Entry, committer merkle.NodeID) bool {
	if !index.Live() || index.Kind != merkle.File || other.Kind != merkle.File || merkle.SameContent(index, other) {
		return false
	}
	seen := other.Version.Vector.Of(committer)
	return index.Version.Origin().Node != committer && seen > 0 && seen >= index.Version.Vector.Of(committer)
}
