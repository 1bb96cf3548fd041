package replica

import (
	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file lets a user repair a missing content without a peer, by putting the file back or by creating another in its
// place. backlog_sources.go tells how a content comes to be missing.

// offerContent is called when the local file at the path file has been hashed. It retries the incoming versions that
// have found no peer with the same content, and lets them copy it from file.
func (bl *backlog) offerContent(file string, content merkle.Hash, blocks merkle.BlockList) {
	for path := range bl.fetcher.Paths(content) {
		in := bl.at(path).first()
		if !in.awaitsSource() || in.theirs.Content != content || bl.paths.undoes(in) {
			continue
		}
		// A version that is not reported yet is retried soon anyway, or when a peer connects.
		if !in.reported && len(bl.otherMembers()) > 0 {
			continue
		}
		if path != file {
			in.want.Local, in.want.Blocks = file, blocks
		}
		in.endPause()
		bl.resume(path)
	}
}

// reviewLost is called for each version v that this node makes. If a content is listed as missing at that path, it
// retries the version that waits for the content.
//
// A new file in the place of a lost one counts as the user's decision to give the lost one up. That does not apply in a
// repository or database, where other changes would be given up with it.
func (bl *backlog) reviewLost(v newVersion) {
	listed, ok := bl.search.lost.At(v.path)
	if !ok {
		return
	}
	// v is a successor of the listed version.
	if bl.search.lost.StateOf(v.path, v.base) != "" {
		bl.search.lost.Resolve(v.path)
	}
	_, role := bl.unitOf(v.path)
	isNewFile := v.entry.Live() && !v.base.Live() && v.entry.Version.Origin().Stamp == v.entry.Version.Stamp
	replaces := listed.State == replication.Lost && isNewFile && role == appfiles.Other
	if replaces {
		// If the decision cannot be saved, the next run reports the loss again.
		_ = bl.search.lost.Accept(listed)
	}
	if in := bl.at(v.path).first(); in.awaitsSource() {
		if replaces && bl.isLost(in) && in.theirs.Content != v.entry.Content {
			bl.reportMissing(in)
		}
		in.endPause()
		bl.resume(v.path)
	}
}
