package replica

import (
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/replica/internal/core/state/lost"
)

// This file ends the wait for a missing content without a peer: the content is on this disk, or the user has put
// another file in its place.

// offerContent retries the versions that lack the content of a file which has just been read.
func (r *Replica) offerContent(file string, content merkle.Hash, blocks merkle.BlockList) {
	for path := range r.fetcher.Paths(content) {
		in := r.at(path).first()
		if !in.awaitsSource() || in.theirs.Content != content || r.undoes(in) {
			continue
		}
		if !in.reported && len(r.otherMembers()) > 0 { // it is retried soon, or when a peer connects
			continue
		}
		if path != file {
			in.want.Local, in.want.Blocks = file, blocks
		}
		in.endPause()
		r.resume(path)
	}
}

// reviewLost retries the missing version of a path for which this node makes the version v. A new file in the place of
// a lost one gives that up. Not in a repository or database, where other changes would be given up with it.
func (r *Replica) reviewLost(v newVersion) {
	listed, ok := r.search.lost.At(v.path)
	if !ok {
		return
	}
	if r.search.lost.StateOf(v.path, v.base) != "" { // v follows it
		r.search.lost.Resolve(v.path)
	}
	_, role := r.unitOf(v.path)
	isNewFile := v.entry.Live() && !v.base.Live() && v.entry.Version.Origin().Stamp == v.entry.Version.Stamp
	replaces := listed.State == lost.Lost && isNewFile && role == unit.Other
	if replaces {
		_ = r.search.lost.Accept(listed) // else the next run reports it again
	}
	if in := r.at(v.path).first(); in.awaitsSource() {
		if replaces && r.isLost(in) && in.theirs.Content != v.entry.Content {
			r.reportMissing(in)
		}
		in.endPause()
		r.resume(v.path)
	}
}
