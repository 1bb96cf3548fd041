package replica

import (
	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file ends the wait for a missing content without a peer: the content is on this disk, or the user has put
// another file in its place.

// offerContent retries the versions that lack the content of a file which has just been read.
func (bl *backlog) offerContent(file string, content merkle.Hash, blocks merkle.BlockList) {
	for path := range bl.fetcher.Paths(content) {
		in := bl.at(path).first()
		if !in.awaitsSource() || in.theirs.Content != content || bl.paths.undoes(in) {
			continue
		}
		if !in.reported && len(bl.otherMembers()) > 0 { // it is retried soon, or when a peer connects
			continue
		}
		if path != file {
			in.want.Local, in.want.Blocks = file, blocks
		}
		in.endPause()
		bl.resume(path)
	}
}

// reviewLost retries the missing version of a path for which this node makes the version v. A new file in the place of
// a lost one gives that up. Not in a repository or database, where other changes would be given up with it.
func (bl *backlog) reviewLost(v newVersion) {
	listed, ok := bl.search.lost.At(v.path)
	if !ok {
		return
	}
	if bl.search.lost.StateOf(v.path, v.base) != "" { // v follows it
		bl.search.lost.Resolve(v.path)
	}
	_, role := bl.unitOf(v.path)
	isNewFile := v.entry.Live() && !v.base.Live() && v.entry.Version.Origin().Stamp == v.entry.Version.Stamp
	replaces := listed.State == replication.Lost && isNewFile && role == appfiles.Other
	if replaces {
		_ = bl.search.lost.Accept(listed) // else the next run reports it again
	}
	if in := bl.at(v.path).first(); in.awaitsSource() {
		if replaces && bl.isLost(in) && in.theirs.Content != v.entry.Content {
			bl.reportMissing(in)
		}
		in.endPause()
		bl.resume(v.path)
	}
}
