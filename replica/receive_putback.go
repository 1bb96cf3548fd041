package replica

import (
	"cmp"
	"errors"
	"slices"

	"resonate/index"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/replica/internal/core/state/lost"
	"resonate/syncproto"
	"resonate/transfer"
)

// This file ends the wait for a missing content without a peer: the content is on this disk, or the user has put
// another file in its place.

// offerContent retries the versions that lack the content of a file which has just been read.
func (r *Replica) offerContent(file string, content merkle.Hash, blocks merkle.BlockList) {
	for _, path := range r.arriving[content] {
		in := r.at(path).first()
		if !in.awaitsSource() || in.theirs.Content != content || r.undoes(in) {
			continue
		}
		if !in.reported && len(r.otherMembers()) > 0 { // it is retried soon, or when a peer connects
			continue
		}
		if path != file {
			in.kept, in.blocks = file, blocks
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

// searchOwnDisk is called when no member is left to ask for a content. It takes the content from the folder or the
// history, or reports it as lost.
func (r *Replica) searchOwnDisk(in *incoming) {
	e := in.theirs
	in.phase = phaseSearching
	r.loop.Go(func() {
		file, blocks := r.search.history.Find(r.ctx, r.folder, e.Size, e.Content)
		r.loop.Post(func() {
			in.phase = phaseQueued
			if file == "" {
				file, blocks = cmp.Or(in.kept, r.soughtFile(e.Content)), in.blocks
			}
			switch {
			case r.ctx.Err() != nil, !slices.Contains(r.at(in.path).incoming, in):
			case file != "":
				r.copyContent(in, file, blocks)
			case r.isLost(in):
				r.reportMissing(in)
			}
			r.resume(in.path)
		})
	})
}

// copyContent is fetch with a file on this disk as the only source. blocks may be nil.
func (r *Replica) copyContent(in *incoming, file string, blocks merkle.BlockList) {
	job := r.newJob(in, r.folder.TempName())
	if job.Blocks = blocks; blocks == nil {
		job.Blocks = r.catalog.BlocksOf(file, in.theirs.Content)
	}
	job.Ended = func(disk index.Disk, err error) {
		if errors.Is(err, transfer.ErrNoSource) { // the file has changed, and the next search follows after a pause
			err = syncproto.ErrGone
		}
		r.fetched(in, job, disk, err)
	}
	job.MakeLong(nil, transfer.Own{Twin: file, Kept: r.parts.Take(in.path, in.theirs.Content)}, false)
	in.phase, in.job, in.kept = phaseFetching, job, file
	in.endPause()
	r.loop.Go(func() { r.receiver.CopyLocal(job) })
}
